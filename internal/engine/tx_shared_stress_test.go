package engine

import (
	"context"
	"math/rand/v2"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/test/testenv"
)

// register is a key whose elements all hold the number of the last write. It has one writer, so a reader knows
// which numbers it may see.
type register struct {
	key         Key
	kind        Kind
	begun, done atomic.Int64
}

const registerParts = 5

// write stores the next number in the register, in one transaction.
func (g *register) write(e *Engine, now int64) error {
	n := g.begun.Add(1)
	b := strconv.AppendInt(nil, n, 10)
	tx := e.BeginKey(g.key)
	defer g.done.Store(n)
	defer tx.Commit()
	if g.kind == String {
		return tx.PutString(g.key, b, now+n%3) // expires almost immediately
	}
	if _, err := tx.Delete(g.key); err != nil {
		return err
	}
	for i := range registerParts {
		part := append(strconv.AppendInt(nil, int64(i), 10), '.')
		if err := g.add(tx, append(part, b...), b); err != nil {
			return err
		}
	}
	if g.kind == Hash && n%2 == 0 {
		return tx.HashDeadline(g.key, now+n%3, append([]byte("0."), b...))
	}
	return nil
}

func (g *register) add(tx *Tx, part, number []byte) (err error) {
	switch g.kind {
	case List:
		_, err = tx.ListPush(g.key, true, number)
	case Set:
		_, err = tx.SetAdd(g.key, part)
	case ZSet:
		score, _ := strconv.ParseFloat(string(number), 64)
		err = zput(tx, g.key, part, score)
	case Hash:
		_, err = tx.HashPut(g.key, part, number)
	}
	return err
}

// read returns the register's number and how many elements hold it, or 0 if the key does not exist.
func (g *register) read(tx *Tx) (number int64, parts int, err error) {
	ent, err := tx.LookupAs(g.key, g.kind)
	if ent == nil || err != nil {
		return 0, 0, err
	}
	see := func(b []byte) bool {
		n, _ := strconv.ParseInt(string(b), 10, 64)
		if number == 0 {
			number = n
		}
		if n == number {
			parts++
		}
		return true
	}
	switch g.kind {
	case String:
		see(ent.Bytes())
	case List:
		ent.List().Each(0, true, see)
	case Set:
		ent.Set().Each(func(m []byte) bool { return see(m[2:]) })
	case ZSet:
		ent.ZSet().Each(0, true, func(m zset.Entry) bool { return see(m.Member[2:]) })
	case Hash:
		h, err := tx.LiveHash(ent)
		if err != nil || !h.Exists() {
			return 0, 0, err
		}
		h.Each(func(_, v []byte) bool { return see(v) })
	}
	return number, parts, nil
}

// check reads the register, under a shared lock if possible, and verifies the result against the writes. It returns
// the number of lookups counted.
func (g *register) check(t *testing.T, e *Engine) (lookups int64) {
	least := g.done.Load()
	tx, err := e.ReadKeyCtx(context.Background(), g.key)
	require.NoError(t, err)
	n, parts, err := g.read(tx)
	for lookups = 1; err == ErrRestart; lookups++ {
		if tx.shared != nil {
			lookups-- // a restarted shared lookup is not counted
		}
		tx = tx.Restart()
		n, parts, err = g.read(tx)
	}
	assert.NoError(t, err)
	tx.Commit()
	if n == 0 {
		return lookups // expired, evicted, or deleted
	}
	assert.GreaterOrEqual(t, n, least, "a read must see every write that finished before it began")
	assert.LessOrEqual(t, n, g.begun.Load())
	switch whole := parts == registerParts; g.kind {
	case String:
	case Hash:
		assert.True(t, whole || parts == registerParts-1 && n%2 == 0, "partial read: got %d fields of version %d", parts, n)
	default:
		assert.True(t, whole, "partial read: got %d parts of version %d", parts, n)
	}
	return lookups
}

// TestSharedReadStress runs shared readers on all types while the keys are written, expired, evicted, snapshotted,
// forked and tracked. No reader may see a partial or stale write.
func TestSharedReadStress(t *testing.T) {
	seed, limit := testenv.Seed(t), 20_000
	e := newEngine(t, Options{Stripes: 2})
	e.Configure(func(c *Config) { c.Policy, c.MaxMemory = AllKeysLFU, 4000 })
	var registers []*register
	for i := range 10 {
		registers = append(registers, &register{key: key("r%d", i), kind: []Kind{String, List, Set, ZSet, Hash}[i%5]})
	}
	for _, x := range registers {
		require.NoError(t, x.write(e, e.Now()))
	}
	var over atomic.Bool
	var lookups, shared atomic.Int64
	var readers, others sync.WaitGroup
	for g := range 2 {
		r := rand.New(rand.NewPCG(seed, uint64(g)))
		others.Go(func() { // a writer
			for !over.Load() {
				assert.NoError(t, registers[2*r.IntN(len(registers)/2)+g].write(e, e.Now()))
				assert.NoError(t, e.Evict())
				for range r.IntN(20) {
					runtime.Gosched()
				}
			}
		})
	}
	others.Go(func() { // snapshots and forks
		for !over.Load() {
			c, err := e.TrySnapshot()
			assert.NoError(t, err)
			exportSnapshot(t, c)
			c.Close()
			e.Fork(e.Clock()).Close()
		}
	})
	others.Go(func() { // a tracker
		x := &Tracker{Invalidate: func([]string, bool, bool) {}}
		all := e.Begin(Plan{AllKeys: true})
		all.Track(x, TrackMode{On: true})
		all.Commit()
		for k := 0; !over.Load(); k++ {
			tx := e.BeginKey(registers[k%10].key)
			tx.TrackKeys(x, []Key{registers[k%10].key})
			tx.Commit()
			e.TrimTracked(3, nil)
		}
	})
	for g := range 4 {
		r := rand.New(rand.NewPCG(seed, uint64(4+g)))
		readers.Go(func() {
			for range limit / 4 {
				x := registers[r.IntN(len(registers))]
				lookups.Add(x.check(t, e))
				if e.stripe(x.key.Hash).gate.IsOpen() {
					shared.Add(1)
				} else if r.IntN(8) == 0 {
					e.stripe(x.key.Hash).openNow()
				}
			}
		})
	}
	readers.Wait()
	over.Store(true)
	others.Wait()
	s := e.Stats()
	require.Equal(t, lookups.Load(), s.Hits+s.Misses, "each lookup must be counted once")
	require.Greater(t, shared.Load(), int64(limit/20), "expected more reads to take the shared lock")
	require.Positive(t, s.Hits)
	e.Configure(func(c *Config) { c.MaxMemory = 0 })
	checkAccounts(t, e)
}
