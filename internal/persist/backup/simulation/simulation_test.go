package simulation

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

var runs = flag.Int("runs", 0, "the number of runs of TestSimulation")

// TestSimulation runs stores on several machines against one bucket, for weeks of virtual time. It kills them, cuts
// their power and their network, loses their disks, and starts rivals and stale copies. The episodes in episodes_test.go
// add wrong clocks, copied directories, corrupt and missing objects, a full bucket, brief runs and deployments.
//
// Each write creates a state, whose parent is the state that it has changed. Machines that diverge thus grow a tree.
// The backup must always hold one state of that tree completely, move only away from the root, include every state
// that was confirmed, and yield the right ancestor for each moment of the retention window.
func TestSimulation(t *testing.T) {
	n := *runs
	if n == 0 {
		n = testenv.Long(400, testenv.Short(12, testenv.Race(1, 2)))
	}
	total := map[string]int{}
	for run := range n {
		t.Run(fmt.Sprintf("run=%d", run), func(t *testing.T) {
			rng := testenv.Rand(t, run)
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, rng)
				w.run(120)
				total["run"]++
				for event, count := range w.events {
					total[event] += count
				}
			})
		})
	}
	t.Log(total)

	if total["run"] >= 100 {
		events := []string{
			"restore", "takeover", "locked", "conflict", "fenced", "gap", "past", "deleted", "spared", "deployed", "visited",
			"restarted", "wrong clock", "ambiguous", "earlier snapshot", "blamed", "repaired", "freed", "brief",
		}
		for _, event := range events {
			require.Positive(t, total[event], "the simulation should reach the event %q", event)
		}
	}
}

const (
	retention = 7 * day
	stateKey  = "state" // holds the index of the state
)

// A state is the data after a write.
type state struct {
	index        int
	parent       *state
	data         map[string]string
	began, ended time.Time // of the write
	position     int64
}

// includes reports whether other is s or one of its ancestors.
func (s *state) includes(other *state) bool {
	for s != nil && s.index > other.index {
		s = s.parent
	}
	return s == other
}

// A machine is a disk and the process that may be running on it.
type machine struct {
	disk  *vfstest.Mem
	conn  *conn
	store *store.Store // nil if no process is running
	state *state       // of the store
	clock wrongClock

	takesOver bool // the store has TakeOver
}

type world struct {
	t   *testing.T
	rng *rand.Rand

	cloud    *cloud
	machines []*machine
	stale    *vfstest.Mem // an earlier copy of a disk, or nil
	states   []*state
	newest   *state // the state that the backup was last seen with
	dying    sync.WaitGroup

	mayHaveGaps    bool // the run uses small disks, Restore, and stores without a backup
	mayLoseObjects bool // objects of past moments are deleted
	hadWrongClock  bool
	diskSize       int64 // 0 for no limit
	started        time.Time
	events         map[string]int
	steps          []string
}

func newWorld(t *testing.T, rng *rand.Rand) *world {
	root := &state{data: map[string]string{}}
	w := &world{t: t, rng: rng, cloud: newCloud(), states: []*state{root}, newest: root, events: map[string]int{}}
	w.started = time.Now()
	w.mayHaveGaps = rng.IntN(2) == 0
	w.mayLoseObjects = rng.IntN(4) == 0
	if w.mayHaveGaps {
		w.diskSize = 512 << 10
	}
	return w
}

func (w *world) run(steps int) {
	defer func() {
		for _, m := range w.machines {
			w.kill(m, m.disk.Kill)
		}
		w.dying.Wait()
		sleep(lateness)
		if w.t.Failed() {
			w.t.Log(strings.Join(w.steps, "\n"))
		}
	}()

	actions := []struct {
		name   string
		weight int
		do     func(*machine)
	}{
		{"write", 30, w.writeSome},
		{"sync", 8, w.sync},
		{"network", 10, w.changeNetwork},
		{"wait", 10, func(*machine) { sleep(time.Duration(w.rng.Int64N(int64(40 * time.Second)))) }},
		{"idle", 10, w.idle},
		{"rewrite", 4, func(m *machine) { _ = m.store.RewriteLog() }}, // one may be running
		{"close", 5, w.close},
		{"kill", 4, func(m *machine) { w.kill(m, m.disk.Kill) }},
		{"power", 4, func(m *machine) { w.kill(m, func() *vfstest.Mem { return m.disk.Crash(w.rng) }) }},
		{"lose", 3, w.lose},
		{"copy", 2, func(m *machine) { w.stale = m.disk.Clone().Kill() }},
		{"stale", 2, w.addStale},
		{"rival", 3, func(*machine) { w.start(w.add(vfstest.NewMem())) }},
		{"replace", 2, w.replace},
		{"past", 6, func(*machine) { w.checkPast() }},
		{"intrude", 5, w.asWriter(w.intrude)},
		{"deploy", 2, w.asWriter(w.deploy)},
		{"visit", 2, w.asWriter(w.visit)},
		{"crash", 2, w.asWriter(w.crash)},
		{"clock", 2, w.asWriter(w.jumpClock)},
		{"corrupt", 3, func(*machine) { w.corruptCopy() }},
		{"delete", 2, w.asWriter(w.deleteObject)},
		{"full", 2, w.asWriter(w.fillBucket)},
		{"brief", 1, w.asWriter(w.runBriefly)},
	}
	var choices []int
	for i, a := range actions {
		choices = append(choices, slices.Repeat([]int{i}, a.weight)...)
	}

	for range steps {
		m := w.pick()
		if m.store == nil {
			w.start(m)
		} else {
			a := actions[choices[w.rng.IntN(len(choices))]]
			w.note("%s on %p", a.name, m)
			a.do(m)
		}
		w.checkNewest()
	}
	w.checkRetention()
}

func (w *world) note(format string, args ...any) {
	w.steps = append(w.steps, fmt.Sprintf("%v: ", time.Since(w.started))+fmt.Sprintf(format, args...))
}

func (w *world) pick() *machine {
	if len(w.machines) == 0 {
		w.add(vfstest.NewMem())
	}
	return w.machines[w.rng.IntN(len(w.machines))]
}

func (w *world) add(disk *vfstest.Mem) *machine {
	if len(w.machines) == 3 {
		w.discard(w.machines[0])
	}
	m := &machine{disk: disk}
	w.machines = append(w.machines, m)
	return m
}

func (w *world) addStale(*machine) {
	if w.stale != nil {
		w.start(w.add(w.stale.Clone()))
	}
}

func (w *world) discard(m *machine) {
	w.kill(m, m.disk.Kill)
	w.machines = slices.DeleteFunc(w.machines, func(other *machine) bool { return other == m })
}

// kill ends the process on m without letting it finish anything. after returns the disk as the next process finds it.
func (w *world) kill(m *machine, after func() *vfstest.Mem) {
	if m.conn != nil {
		m.conn.always(refused)
	}
	m.disk = after()
	if s := m.store; s != nil {
		w.dying.Go(func() { _ = s.Close() }) // it only ends the goroutines
	}
	m.store = nil
}

func (w *world) options(m *machine) store.Options {
	o := options(m.conn)
	o.Clock = &m.clock
	o.Sync = []store.Sync{store.SyncEverySecond, store.SyncAlways, store.SyncNever}[w.rng.IntN(3)]
	o.NoMappedTail = w.rng.IntN(4) == 0
	o.GrowthBytes = 32 << 10
	o.Backup.Retention = retention
	return o
}

// start tries to open the store on m, and discards a machine that never can.
func (w *world) start(m *machine) {
	m.conn = w.cloud.connect()
	if w.rng.IntN(4) == 0 {
		w.changeNetwork(m)
	}
	isEmpty := !hasData(w.t, m.disk)
	o := w.options(m)
	m.takesOver = w.rng.IntN(2) == 0
	o.Backup.TakeOver = m.takesOver
	hasBackup := isEmpty || !w.mayHaveGaps || w.rng.IntN(10) > 0
	if !hasBackup {
		o.Backup.To = nil
	}
	before, _ := bucket.Verify(w.t.Context(), w.cloud)

	m.disk.SetLimit(w.diskSize)
	s, err := openIn(w.t.Context(), m.disk, o)
	w.note("start %p: empty %v, backup %v, take over %v: %v", m, isEmpty, hasBackup, o.Backup.TakeOver, err)
	switch {
	case errors.Is(err, persist.ErrLocked):
		require.Equal(w.t, !isEmpty, errors.Is(err, store.ErrBackupConflict))
		w.events["locked"]++
		w.discard(m)
		return
	case errors.Is(err, store.ErrBackupConflict):
		require.False(w.t, isEmpty, "only a directory with data can be in conflict")
		w.events["conflict"]++
		w.discard(m)
		return
	case err != nil:
		require.True(w.t, isEmpty, "a store with data must open during an outage: %v", err)
		require.NotErrorIs(w.t, err, persist.ErrCorrupt)
		return
	}

	m.store = s
	m.state = w.identify(contents(w.t, s))
	if isEmpty {
		require.True(w.t, m.state.includes(w.newest), "restored state %d, want %d", m.state.index, w.newest.index)
		w.events["restore"]++
		if !before.Closed && o.Backup.TakeOver {
			w.events["takeover"]++
		}
	}
	if !hasBackup {
		w.writeSome(m)
		require.NoError(w.t, s.Close())
		m.store = nil
	}
}

func hasData(t *testing.T, disk vfs.FS) bool {
	names, err := disk.List()
	require.NoError(t, err)
	return slices.ContainsFunc(names, func(name string) bool {
		return strings.HasSuffix(name, ".rlog") || strings.HasSuffix(name, ".rsnap")
	})
}

// identify returns the state that has exactly the given data.
func (w *world) identify(data map[string]string) *state {
	index, _ := strconv.Atoi(data[stateKey]) // the first state has no key
	s := w.states[index]
	require.True(w.t, maps.Equal(s.data, data), "the data should be that of state %d", index)
	return s
}

// newState returns a child of m's state that has the given data, apart from its index.
func (w *world) newState(m *machine, data map[string]string) *state {
	s := &state{index: len(w.states), parent: m.state, data: maps.Clone(data), began: time.Now()}
	s.data[stateKey] = strconv.Itoa(s.index)
	w.states = append(w.states, s)
	return s
}

// write changes two keys in one transaction. It discards a machine that is fenced, and then returns false.
func (w *world) write(m *machine) bool {
	next := w.newState(m, m.state.data)
	key := "key" + strconv.Itoa(w.rng.IntN(12))
	next.data[key] = noise(uint64(next.index), 1+w.rng.IntN(1<<w.rng.IntN(15)))
	err := m.store.Update(w.t.Context(), func(ctx context.Context, tx *store.Tx) error {
		if err := types.NewString[string](tx, key).Set(ctx, next.data[key]); err != nil {
			return err
		}
		return types.NewString[string](tx, stateKey).Set(ctx, next.data[stateKey])
	}, key, stateKey)
	if errors.Is(err, store.ErrBackupConflict) {
		w.events["fenced"]++
		w.checkDisplaced(m)
		w.discard(m)
		return false
	}

	require.NoError(w.t, err, "no outage may stop the writes or fill the disk")
	next.ended = time.Now()
	next.position = m.store.Position()
	m.state = next
	return true
}

func (w *world) writeSome(m *machine) {
	pause := time.Duration(w.rng.IntN(200)) * time.Millisecond
	for range 1 + w.rng.IntN(1<<w.rng.IntN(9)) {
		if !w.write(m) {
			return
		}
		time.Sleep(pause)
	}
}

// replace gives m the data of an earlier state with Restore, which the log does not record.
func (w *world) replace(m *machine) {
	if !w.mayHaveGaps {
		return
	}
	next := w.newState(m, w.states[w.rng.IntN(len(w.states))].data)
	source := store.New(options(nil))
	for key, value := range next.data {
		set(w.t, source, key, value)
	}
	var file bytes.Buffer
	_, err := source.Backup(w.t.Context(), &file)
	require.NoError(w.t, errors.Join(err, source.Close()))

	require.NoError(w.t, m.store.Restore(w.t.Context(), &file))
	next.ended = time.Now()
	next.position = m.store.Position()
	m.state = next
}

// confirmed checks that the backup includes the state of m.
func (w *world) confirmed(s *state) {
	w.checkNewest()
	require.True(w.t, w.newest.includes(s), "the backup has state %d, which lacks the confirmed %d", w.newest.index, s.index)
	w.events["confirmed"]++
}

func (w *world) sync(m *machine) {
	ctx, cancel := context.WithTimeout(w.t.Context(), 10*time.Second)
	defer cancel()
	if err := m.store.SyncBackup(ctx); err == nil {
		w.confirmed(m.state)
	}
}

func (w *world) close(m *machine) {
	began := time.Now()
	err := m.store.Close()
	m.store = nil

	// A request that hangs during an overdue snapshot has a timeout of its own.
	require.LessOrEqual(w.t, time.Since(began), time.Minute)
	if err != nil {
		require.ErrorIs(w.t, err, store.ErrBackupIncomplete)
		return
	}
	w.confirmed(m.state)
}

func (w *world) changeNetwork(m *machine) {
	rng := rand.New(rand.NewPCG(w.rng.Uint64(), 0))
	switch w.rng.IntN(6) {
	case 0:
		m.conn.always(refused)
	case 1:
		m.conn.always(ignored)
	case 2, 3:
		fates := []fate{served, served, served, refused, replyLost, arrivesLate}
		m.conn.inject(func(string, string) fate { return fates[rng.IntN(len(fates))] })
	default:
		m.conn.always(served)
	}
}

// heal repairs all networks, and waits until the stores have caught up.
func (w *world) heal() {
	for _, m := range w.machines {
		if m.store != nil {
			m.conn.always(served)
		}
	}
	sleep(2 * time.Minute)
}

// idle lets hours or days pass, in which no store without TakeOver may send a request.
func (w *world) idle(m *machine) {
	w.heal()
	status := m.store.PersistenceStatus().Backup
	if !errors.Is(status.Err, store.ErrBackupConflict) {
		require.Zero(w.t, status.Lag, "a reachable bucket should catch up: %v", status.Err)
		w.confirmed(m.state)
	}
	w.stopHeartbeats()
	before := m.conn.count()
	sleep(time.Duration(w.rng.Int64N(int64(4 * day))))
	require.Equal(w.t, before, m.conn.count(), "an idle store should send no requests")
}

// stopHeartbeats closes the stores that send heartbeats, which take too long to simulate for days.
func (w *world) stopHeartbeats() {
	for _, m := range w.machines {
		if m.store != nil && m.takesOver {
			w.close(m)
		}
	}
}

// lose destroys m while it is written and its bucket is reachable, which may lose two seconds.
func (w *world) lose(m *machine) {
	w.heal()
	if !w.write(m) {
		return
	}
	if err := m.store.SyncBackup(w.t.Context()); err != nil {
		require.ErrorIs(w.t, err, store.ErrBackupConflict)
		return
	}
	for range w.rng.IntN(100) {
		if !w.write(m) {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}

	old := m.state
	for old.parent != nil && time.Since(old.ended) < 2*time.Second {
		old = old.parent
	}
	w.discard(m)
	w.confirmed(old)
	w.events["lost"]++
}

// checkNewest checks that the backup holds a state, and has lost none that it had.
func (w *world) checkNewest() {
	data, err := contentsAt(w.t, w.cloud, store.Point{})
	if errors.Is(err, persist.ErrNoSnapshot) && w.newest.index == 0 {
		return
	}
	require.NoError(w.t, err)
	s := w.identify(data)
	require.True(w.t, s.includes(w.newest), "the backup went from state %d to %d", w.newest.index, s.index)
	w.newest = s
}

// checkPast verifies the backup, and opens some moments of the retention window.
func (w *world) checkPast() {
	report, err := bucket.Verify(w.t.Context(), w.cloud)
	if errors.Is(err, persist.ErrNoSnapshot) && w.newest.index == 0 {
		return
	}
	if w.mayLoseObjects && errors.Is(err, persist.ErrCorrupt) {
		require.ErrorContains(w.t, err, "is intact")
		err = nil
	}
	require.NoError(w.t, err)
	if !w.mayHaveGaps {
		require.Zero(w.t, report.Gaps)
	}
	w.checkNewest()

	var window []*state // newest first
	for s := w.newest; s.parent != nil; s = s.parent {
		window = append(window, s)
		if time.Since(s.ended) > retention {
			break
		}
	}
	if len(window) == 0 {
		return
	}
	for i := range 8 {
		target := window[w.rng.IntN(len(window))]
		if i == 0 {
			target = window[len(window)-1] // the data at the start of the window
		}
		at := target.ended.Add(time.Duration(w.rng.IntN(30)) * time.Millisecond)
		if start := time.Now().Add(-retention); at.Before(start) {
			at = start
		}
		w.checkTime(at)
		if got := w.openPast(store.Point{Position: target.position}); got != nil {
			require.Equal(w.t, target.index, got.index, "the state at position %d", target.position)
		}
	}
}

// checkTime checks the state that the backup has for a time.
func (w *world) checkTime(at time.Time) {
	got := w.openPast(store.Point{Time: at})
	if got == nil {
		return
	}

	// A record may have the time of an earlier one with which it was flushed.
	const flushDelay = 11 * time.Millisecond
	require.False(w.t, got.began.After(at.Add(flushDelay)), "state %d is later than the requested time", got.index)
	require.True(w.t, w.newest.includes(got), "state %d is not one of the backup", got.index)
	for s := w.newest; s != got; s = s.parent {
		require.False(w.t, s.ended.Before(at), "got state %d, but %d precedes the requested time", got.index, s.index)
	}
}

// openPast returns the state that the backup has at p, or nil if p is in a gap.
func (w *world) openPast(p store.Point) *state {
	data, err := contentsAt(w.t, w.cloud, p)
	if w.mayHaveGaps && errors.Is(err, persist.ErrGap) && strings.Contains(err.Error(), "has a gap") {
		w.events["gap"]++
		return nil
	}

	if w.mayLoseObjects && errors.Is(err, persist.ErrCorrupt) {
		return nil
	}
	if w.hadWrongClock && errors.Is(err, persist.ErrGap) && strings.Contains(err.Error(), "clock was wrong") {
		w.events["ambiguous"]++
		return nil
	}

	// The last data before the window may begin with a gap, and its position is then not retained.
	if w.mayHaveGaps && errors.Is(err, persist.ErrGap) && p.Position != 0 {
		return nil
	}
	require.NoError(w.t, err, "at %+v", p)
	w.events["past"]++
	return w.identify(data)
}

// checkRetention writes for longer than the retention, and checks that the older objects are deleted.
func (w *world) checkRetention() {
	for len(w.machines) > 0 {
		w.discard(w.machines[0])
	}
	sleep(lateness)
	m := w.add(vfstest.NewMem())
	m.conn = w.cloud.connect()
	require.NoError(w.t, open(w.t, m.disk, withTakeOver(w.options(m))).Close())
	w.reopen(m)
	before := w.cloud.names("")

	for range 4 * 12 {
		require.True(w.t, w.write(m))
		sleep(day / 4)
	}
	w.checkPast()

	// The window has a day to spare, the snapshot before it is up to a day older, and objects are deleted once a day.
	for _, name := range w.cloud.names("") {
		o, _ := w.cloud.get(name)
		isClaim := bytes.Contains(o.content, []byte("\xa4kind\xa5claim"))
		if time.Since(o.created) > retention+3*day+day/2 {
			require.True(w.t, isClaim || strings.HasPrefix(name, "heartbeats/"), "%s should have been deleted", name)
		}
	}
	for _, name := range before {
		if _, exists := w.cloud.get(name); !exists {
			w.events["deleted"]++
		}
	}
	w.events["days"] += int(time.Since(w.started) / day)
}
