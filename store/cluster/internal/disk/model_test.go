package disk

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
)

// model is the expected state of all shards.
type model map[int]Shard

func modelOf(c Contents) model {
	m := model{}
	for id, s := range c.Shards {
		m[id] = canonical(*s)
	}
	return m
}

// canonical returns a copy of s that reflect.DeepEqual can compare. It has no nil fields in place of zeros, and none
// of the state that the protobuf runtime caches in a message.
func canonical(s Shard) Shard {
	meta := s.Snapshot.Meta
	s.Snapshot.Meta = metadata(meta.GetIndex(), meta.GetTerm(), meta.GetConfState().GetVoters()...)
	var entries []*pb.Entry
	for _, e := range s.Entries {
		entries = append(entries, &pb.Entry{
			Type: new(e.GetType()), Term: new(e.GetTerm()), Index: new(e.GetIndex()), Data: e.GetData(),
		})
	}
	s.Entries = entries
	return s
}

func metadata(index, term uint64, voters ...uint64) *pb.SnapshotMetadata {
	return &pb.SnapshotMetadata{Index: new(index), Term: new(term), ConfState: &pb.ConfState{Voters: voters}}
}

// with returns the state after u.
func (m model) with(u Update) model {
	s := m[u.Shard]
	if u.Reset {
		s = Shard{Member: u.Member, Epoch: u.Epoch}
	}
	if u.Snapshot != nil && (u.Reset || u.Snapshot.Meta.GetIndex() > s.Snapshot.Meta.GetIndex()) {
		s.Snapshot = *u.Snapshot
	}
	var kept []*pb.Entry
	for i, e := range slices.Concat(s.Entries, u.Entries) {
		replaced := i < len(s.Entries) && len(u.Entries) > 0 && e.GetIndex() >= u.Entries[0].GetIndex()
		if !replaced && e.GetIndex() > s.Snapshot.Meta.GetIndex() {
			kept = append(kept, e)
		}
	}
	s.State, s.Entries = u.State, kept
	m = maps.Clone(m)
	m[u.Shard] = canonical(s)
	return m
}

// A simulation applies random updates to a directory and to a model.
type simulation struct {
	t     *testing.T
	rng   *rand.Rand
	fault vfstest.Fault
	calls []string // all operations so far
	mem   *vfstest.Mem
	dir   *Dir

	pending []Update
	next    model   // the state after pending
	allowed []model // the acknowledged state, and those of all attempts since
}

func newSimulation(t *testing.T, seed uint64) *simulation {
	return &simulation{t: t, rng: rand.New(rand.NewPCG(seed, 0)), mem: vfstest.NewMem(), allowed: []model{{}}}
}

func (s *simulation) run(steps int) {
	s.open()
	for range steps {
		s.write()
		switch s.rng.IntN(24) {
		case 0:
			s.mem = s.mem.Crash(s.rng)
		case 1:
			s.mem = s.mem.Kill()
		case 2:
			_ = s.dir.Close()
			s.mem = s.mem.Kill()
		case 3, 4:
			_ = s.dir.Seal()
			continue
		case 5, 6, 7:
			_ = s.dir.Purge()
			continue
		default:
			continue
		}
		s.open()
	}
	s.checkCrash()
	s.fault = vfstest.Fail(nil)
	require.NoError(s.t, s.dir.Write(s.pending))
	s.allowed = []model{s.next}
	s.checkCrash()
}

func (s *simulation) open() {
	for {
		faults := vfstest.NewFaults(s.mem)
		faults.Inject(func(c vfstest.Call) error {
			s.calls = append(s.calls, c.String())
			c.N = len(s.calls)
			return s.fault(c)
		})
		d, c, err := Open(s.t.Context(), faults, small)
		if err == nil && c.Identity == nil {
			err = d.SetIdentity([]byte("node"))
		}
		if err == nil {
			s.dir, s.pending, s.next = d, nil, s.check(c)
			return
		}
		require.ErrorIs(s.t, err, syscall.EIO)
		s.mem = s.mem.Kill()
	}
}

func (s *simulation) check(c Contents) model {
	got := modelOf(c)
	if !slices.ContainsFunc(s.allowed, func(m model) bool { return reflect.DeepEqual(m, got) }) {
		require.Equal(s.t, s.allowed[0], got)
	}
	return got
}

// checkCrash checks the outcome of a power failure at this moment.
func (s *simulation) checkCrash() {
	d, c := open(s.t, s.mem.Clone().Crash(s.rng))
	for _, shard := range s.check(c) {
		if file := shard.Snapshot.File; file != "" {
			require.Equal(s.t, fmt.Sprint(shard.Snapshot.Meta.GetIndex()), readSnapshot(s.t, d, file))
		}
	}
}

func (s *simulation) write() {
	for range 1 + s.rng.IntN(3) {
		u := s.randomUpdate()
		s.pending, s.next = append(s.pending, u), s.next.with(u)
	}
	s.allowed = append(s.allowed, s.next)
	if err := s.dir.Write(s.pending); err != nil {
		require.ErrorIs(s.t, err, syscall.EIO)
		return
	}
	s.pending, s.allowed = nil, []model{s.next}
}

// randomUpdate returns a valid update, most often for shard 0, so that the other shards have old entries.
func (s *simulation) randomUpdate() Update {
	r := s.rng
	u := Update{Shard: max(0, r.IntN(16)-13), State: State{Term: r.Uint64(), Vote: r.Uint64(), Commit: r.Uint64N(9)}}
	old, exists := s.next[u.Shard]
	if !exists || r.IntN(20) == 0 {
		u.Reset, u.Member, u.Epoch = true, r.Uint64(), r.Uint64()
	}
	if r.IntN(3) == 0 {
		index := old.Snapshot.Meta.GetIndex() + r.Uint64N(uint64(len(old.Entries))+2)
		u.Snapshot, _ = save(s.dir, index)
	}
	old = s.next.with(u)[u.Shard]
	last := old.Snapshot.Meta.GetIndex() + uint64(len(old.Entries))
	first := last + 1 - r.Uint64N(min(last+1, 3))
	for i := range r.Uint64N(4) {
		data := bytes.Repeat([]byte{byte(r.Int())}, 1+r.IntN(max(1, 100-100*u.Shard)))
		u.Entries = append(u.Entries, &pb.Entry{Index: new(first + i), Term: new(r.Uint64N(99)), Data: data})
	}
	return u
}

// save saves a snapshot whose data is its index.
func save(d *Dir, index uint64) (*Snapshot, error) {
	file, err := d.SaveSnapshot(func(w io.Writer) error {
		_, err := fmt.Fprint(w, index)
		return err
	})
	if err != nil {
		return nil, err
	}
	return &Snapshot{metadata(index, 1, 7), file}, nil
}

func TestCrashAtAnyPointAmidFailures(t *testing.T) {
	testenv.Sequential(t)
	seed := testenv.Seed(t)
	for i := range testenv.Short(testenv.Long[uint64](64, 8), 4) {
		s := newSimulation(t, seed+i)
		s.fault = func(c vfstest.Call) error {
			switch c.Op {
			case vfstest.OpOpen, vfstest.OpSize, vfstest.OpRead, vfstest.OpReadAt, vfstest.OpClose:
				return nil // replay calls these in its own goroutine
			}
			if s.checkCrash(); s.rng.Uint64N(20) < i%4 {
				return &vfstest.ShortError{Bytes: c.Bytes / 2, Err: syscall.EIO}
			}
			return nil
		}
		s.run(testenv.Short(60, 20))
	}
}

func TestFailureOfEachOperation(t *testing.T) {
	testenv.Sequential(t)
	seed := testenv.Seed(t)
	for n := 1; ; n++ {
		s := newSimulation(t, seed)
		s.fault = vfstest.FailAt(n, syscall.EIO)
		if s.run(testenv.Short(30, 10)); len(s.calls) < n {
			break
		}
	}
}

func TestOperationsAreDeterministic(t *testing.T) {
	var calls [2][]string
	var manifests [2]string
	for i := range calls {
		synctest.Test(t, func(t *testing.T) {
			s := newSimulation(t, 1)
			s.fault = vfstest.Fail(nil)
			s.run(300)
			calls[i], manifests[i] = s.calls, readFiles(t, s.mem)[manifestName]
		})
	}
	require.Equal(t, calls[0], calls[1])
	require.Equal(t, manifests[0], manifests[1])
}
