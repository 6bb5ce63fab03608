package engine

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/dstest"
	"github.com/residedb/reside/internal/test/testenv"
)

func TestRandomEntryIsUniform(t *testing.T) {
	e := newEngine(t, Options{Seed: 7})
	const n = 300
	for i := range n {
		put(t, e, string(key("k%d", i).B))
	}
	counts := map[string]int{}
	tx := e.Begin(Plan{AllKeys: true})
	defer tx.Commit()
	for range 100 * n {
		ent, err := tx.RandomEntry(0)
		require.NoError(t, err)
		counts[string(ent.Key())]++
	}
	dstest.Uniform(t, counts, n)
}

// TestScanGuarantee checks that a scan returns every key that exists throughout, while other keys are added and
// deleted and the tables resize.
func TestScanGuarantee(t *testing.T) {
	testenv.Sequential(t)
	for seed := range uint64(6) {
		r := rand.New(rand.NewPCG(seed, 0))
		e := newEngine(t, Options{Stripes: 4})
		stay := map[string]bool{}
		for i := range 200 {
			name := string(key("stay%d", i).B)
			stay[name] = true
			put(t, e, name)
		}
		size, goal := 0, 0
		for cursor, first := uint64(0), true; first || cursor != 0; first = false {
			tx := e.Begin(Plan{})
			next, err := tx.Scan(0, cursor, 3, every, func(ent *Entry) { delete(stay, string(ent.Key())) })
			tx.Commit()
			require.NoError(t, err)
			cursor = next
			if r.IntN(8) == 0 {
				goal = r.IntN(2000)
			}
			size = resize(t, e, size, goal, 60)
		}
		require.Empty(t, stay, "seed %d", seed)
	}
}

// resize adds or deletes up to limit temporary keys to move their number from size toward goal. It returns the new
// number.
func resize(t testing.TB, e *Engine, size, goal, limit int) int {
	change(t, e, func(tx *Tx) (err error) {
		for ; limit > 0 && size != goal && err == nil; limit-- {
			if size < goal {
				err = tx.PutString(key("pass%d", size), nil, 0)
				size++
			} else {
				size--
				_, err = tx.Delete(key("pass%d", size))
			}
		}
		return err
	})
	return size
}

func TestScanHidesExpiredKeys(t *testing.T) {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock, Replica: true})
	put(t, e, "a")
	putUntil(t, e, "b", clock.ms()-1)
	var seen []string
	for cursor, first := uint64(0), true; first || cursor != 0; first = false {
		tx := e.Begin(Plan{})
		cursor, _ = tx.Scan(0, cursor, 3, every, func(ent *Entry) { seen = append(seen, string(ent.Key())) })
		tx.Commit()
	}
	require.Equal(t, []string{"a"}, seen)
}

func every([]byte) bool { return true }

// TestScanDeletesExpiredKeys checks that Scan deletes the expired keys that match its filter, and no others.
func TestScanDeletesExpiredKeys(t *testing.T) {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock, Stripes: 1})
	change(t, e, func(tx *Tx) error {
		tx.SetActiveExpire(false)
		return nil
	})
	for i := range 100 {
		putUntil(t, e, string(key("a%d", i).B), clock.ms()-1)
	}
	putUntil(t, e, "b", clock.ms()-1)
	put(t, e, "stays")
	scan := func(fits func([]byte) bool) {
		for cursor, first := uint64(0), true; first || cursor != 0; first = false {
			tx := e.Begin(Plan{})
			cursor, _ = tx.Scan(0, cursor, 3, fits, func(*Entry) {})
			tx.Commit()
		}
	}
	scan(func(key []byte) bool { return key[0] == 'a' })
	require.EqualValues(t, 2, e.Len(0))
	require.EqualValues(t, 100, e.Stats().Expired)
	scan(every)
	require.EqualValues(t, 1, e.Len(0))
}
