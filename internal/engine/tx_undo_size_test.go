package engine

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/internal/test/testenv"
)

func errOf[T any](_ T, err error) error { return err }

// TestRollbackOfLongTransactions changes three keys many times, so that they are saved, copied and renamed onto
// each other.
func TestRollbackOfLongTransactions(t *testing.T) {
	testenv.Sequential(t)
	clock := newFakeClock()
	w := writer{rand.New(rand.NewPCG(5, 5)), clock.ms()}
	e, log := newEngine(t, Options{Clock: clock, Stripes: 2}), new(recorder)
	e.Configure(func(c *Config) { c.Limits = smallLimits })
	e.Attach(e.Tap(log.sink))
	long := func() []byte { return bytes.Repeat([]byte{byte(w.IntN(256))}, maxPackedValue+w.IntN(100)) }
	name := func() Key { return key("key%d", w.IntN(3)) }
	step := func(tx *Tx) error {
		switch w.IntN(60) {
		case 0:
			return tx.PutString(name(), long(), w.deadline())
		case 1, 2:
			return errOf(tx.WriteString(name(), w.IntN(3000), long()))
		case 3, 4:
			return errOf(tx.Rename(name(), name()))
		case 5:
			return w.mutate(tx)
		}
		const replacing = 8 // the first mutators replace or delete the key
		return mutators[replacing+w.IntN(len(mutators)-replacing)](w, tx, name())
	}
	for range testenv.Short(600, 100) {
		before, dump := e.details(), e.Dump()
		tx := e.Begin(Plan{AllKeys: true, Undo: true})
		tx.retained = trackUndoFrom - w.IntN(2000)
		for range w.IntN(200) {
			if err := step(tx); !errors.Is(err, ErrWrongType) {
				require.NoError(t, err)
			}
		}
		if w.IntN(3) == 0 {
			tx.Commit()
		} else {
			tx.Rollback()
			require.Equal(t, dump, e.Dump())
			require.Equal(t, before, e.details())
		}
		checkAccounts(t, e)
	}
	checkReplay(t, e, log, clock)
}

// TestUndoOfLoopsIsBounded repeats a change that does not make the key grow.
func TestUndoOfLoopsIsBounded(t *testing.T) {
	k, other, f, big := key("k"), key("other"), []byte("f"), make([]byte, 2000)
	for name, step := range map[string]func(tx *Tx, i int) error{
		"SET":      func(tx *Tx, _ int) error { return tx.PutString(k, big, 0) },
		"INCR":     func(tx *Tx, i int) error { return tx.PutString(k, fmt.Append(nil, i), 0) },
		"SETRANGE": func(tx *Tx, i int) error { return errOf(tx.WriteString(k, i%2, big)) },
		"HSET":     func(tx *Tx, _ int) error { return errOf(tx.HashPut(k, f, big)) },
		"SADD":     func(tx *Tx, _ int) error { return errOf(tx.SetAdd(k, big)) },
		"ZADD":     func(tx *Tx, i int) error { return zput(tx, k, big, float64(i)) },
		"DEL SET":  func(tx *Tx, _ int) error { return errors.Join(errOf(tx.Delete(k)), tx.PutString(k, big, 0)) },
		"SET RENAME": func(tx *Tx, _ int) error {
			return errors.Join(tx.PutString(other, big, 0), errOf(tx.Rename(other, k)))
		},
		"LPUSH LTRIM": func(tx *Tx, _ int) error {
			return errors.Join(errOf(tx.ListPush(k, false, big)), tx.ListTrim(k, 0, 0))
		},
		"XADD XTRIM": func(tx *Tx, i int) error {
			id := stream.ID{Ms: uint64(i)}
			return errors.Join(tx.StreamAdd(k, stream.ID{Ms: id.Ms + 1}, f, big), tx.StreamTrim(k, id))
		},
	} {
		t.Run(name, func(t *testing.T) {
			e := newEngine(t, Options{Stripes: 1})
			change(t, e, func(tx *Tx) error { return step(tx, 0) })
			require.NoError(t, e.Watch(t.Context(), new(Watch), k))
			dump := e.Dump()
			tx := e.Begin(Plan{AllKeys: true, Undo: true})
			var err error
			for i := 1; i < 3000 && err == nil; i++ {
				err = step(tx, i)
			}
			records, size := len(tx.undo), tx.UndoBytes()
			tx.Rollback()
			require.NoError(t, err)
			require.Less(t, records, 2*trackUndoFrom/undoRecordSize)
			require.Less(t, size, 2*trackUndoFrom)
			require.Equal(t, dump, e.Dump())
		})
	}
}

// TestUndoBytesMatchesHeap compares UndoBytes with the heap growth for changes that leave the data size unchanged.
func TestUndoBytesMatchesHeap(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	const n = 5000
	small, big := []byte("value"), make([]byte, maxPackedValue+1)
	for name, step := range map[string]func(tx *Tx, i int) error{
		"short strings": func(tx *Tx, i int) error { return tx.PutString(key("k%d", i), small, 0) },
		"long strings":  func(tx *Tx, i int) error { return tx.PutString(key("k%d", i), big, 0) },
		"hashes":        func(tx *Tx, i int) error { return errOf(tx.HashPut(key("k%d", i), small, small)) },
		"sorted sets":   func(tx *Tx, i int) error { return zput(tx, key("k%d", i), small, 1) },
		"messages":      func(tx *Tx, _ int) error { tx.Publish(pubsub.Message{Channel: small, Payload: big}); return nil },
	} {
		for _, observed := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/observed=%t", name, observed), func(t *testing.T) {
				e := newEngine(t, Options{Stripes: 1})
				all := func(tx *Tx) (err error) {
					for i := 0; i < n && err == nil; i++ {
						err = step(tx, i)
					}
					return err
				}
				change(t, e, all)
				if observed {
					e.Attach(e.Tap(func(Record) {}))
					require.NoError(t, errOf(e.Listen(t.Context(), nil, func([]Event) {})))
				}

				// Unpacked collections are accounted as data.
				before := heapInUse() - e.Memory()
				tx := e.Begin(Plan{AllKeys: true, Undo: true})
				err := all(tx)
				ratio := float64(tx.UndoBytes()) / float64(heapInUse()-e.Memory()-before)
				tx.Rollback()
				require.NoError(t, err)
				require.InDelta(t, 1.1, ratio, 0.5)
				require.Zero(t, tx.UndoBytes())
			})
		}
	}
}
