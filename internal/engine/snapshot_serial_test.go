package engine

import (
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// TestSnapshotMatchesSerialReplay takes hundreds of snapshots (thousands with -long) during multi-key transactions.
// Each is exported, loaded and compared with a serial replay of the journal up to its position.
func TestSnapshotMatchesSerialReplay(t *testing.T) {
	testenv.Slow(t)
	cuts, seed := testenv.Long(300, testenv.Short(100, 15)), testenv.Seed(t)
	if *longFlag {
		cuts = 5000
	}
	options := Options{Stripes: 8, Databases: 3, Seed: 1}
	e, log := newEngine(t, options), new(recorder)
	e.Configure(func(c *Config) { c.Limits = smallLimits })
	change(t, e, func(tx *Tx) error { attach(tx, log); return nil })
	var over atomic.Bool
	var comparing sync.RWMutex // pauses the writers
	var writers sync.WaitGroup
	for g := range uint64(2) {
		writers.Go(func() {
			w := writer{rand.New(rand.NewPCG(seed+g, 81)), 0}
			for !over.Load() {
				comparing.RLock()
				transact(t, e, w)
				comparing.RUnlock()
			}
		})
	}
	defer writers.Wait()
	defer over.Store(true)

	options.Replica = true // keys expire only through the journal
	f := newEngine(t, options)
	f.Configure(func(c *Config) { c.Limits = smallLimits })
	last, different := int64(0), 0
	for range cuts {
		c, err := e.TrySnapshot()
		require.NoError(t, err)
		parts := exportSnapshot(t, c)
		c.Close()
		func() {
			comparing.Lock()
			defer comparing.Unlock()
			requireSerial(t, f, log.take(c.Position), parts)
		}()
		require.Equal(t, c.Position, f.Position())
		if c.Position != last {
			different++
		}
		last = c.Position
	}
	require.Greater(t, different, cuts/2, "expected most snapshots to be at different positions")
}

// requireSerial replays records into f and checks that f then equals an engine loaded from parts.
func requireSerial(t *testing.T, f *Engine, records []Record, parts [][][]byte) {
	serial := f.Recover()
	for _, rec := range records {
		require.NoError(t, serial.Replay(rec))
	}
	require.NoError(t, serial.End(nil))
	n := New(Options{Stripes: 4, Databases: 3, Replica: true})
	defer n.Close()
	r := n.Recover()
	for _, chunks := range parts {
		for _, chunk := range chunks {
			require.NoError(t, r.Load(chunk))
		}
	}
	require.NoError(t, r.End(nil))
	if digest(t, f) != digest(t, n) {
		require.Equal(t, f.dumpAll(), n.dumpAll(), "at position %d", f.Position())
		require.Fail(t, "digests differ, but the content does not")
	}
}

// take removes and returns the records up to and including position.
func (l *recorder) take(position int64) (records []Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for n < len(l.records) && l.records[n].Seq <= position {
		n++
	}
	records = l.records[:n:n]
	l.records = l.records[n:]
	return records
}

// transact runs a random multi-key transaction and sometimes rolls it back.
func transact(t *testing.T, e *Engine, w writer) {
	w.now = e.Now()
	tx := e.Begin(Plan{Keys: []Key{w.key(), w.key(), w.key()}, Undo: true})
	err := w.mutateSome(tx)
	for errors.Is(err, ErrRestart) {
		tx = tx.Restart()
		err = w.mutateSome(tx)
	}
	if err != nil {
		t.Error(err)
	}
	if w.IntN(4) == 0 {
		tx.Rollback()
	} else {
		tx.Commit()
	}
}
