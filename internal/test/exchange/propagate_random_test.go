package exchange

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestRandomHistories checks that real replicas match the source after random transactions that use every mutator.
func TestRandomHistories(t *testing.T) {
	testenv.Slow(t)
	replicas := startReplicas(t, allTargets)
	count := map[effect.Op]int{}
	for seed := range uint64(testenv.Long(8, 3)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			a := txGenerator{Rand: rand.New(rand.NewPCG(seed, 77)), newer: seed%4 == 0}
			s := newSource(t, replicas)
			if a.newer {
				s.replicas = newest(replicas)
			}
			a.eng = s.eng
			perComparison := testenv.Short(40, 100)
			for range 400 / perComparison {
				for range perComparison {
					a.transaction(t)
				}
				s.compare(t)
			}
			for op, n := range s.count {
				count[op] += n
			}
		})
	}
	t.Log(count)
	notPropagated := []effect.Op{effect.Build, effect.Extend, effect.SetReplInfo, effect.HashUpdate}
	for op := range effect.Op(255) {
		if strings.HasPrefix(op.String(), "Op(") || slices.Contains(notPropagated, op) {
			continue
		}
		if op.Level() == 1 { // package commands tests the later ones
			require.NotZero(t, count[op], "no history produced the effect %s", op)
		}
	}
}

// txGenerator generates random transactions. It uses few keys, in three databases, so that the changes interact.
type txGenerator struct {
	*rand.Rand
	eng   *engine.Engine
	newer bool // use features that older replicas lack
}

func (a *txGenerator) transaction(t testing.TB) {
	tx := a.eng.Begin(engine.Plan{AllKeys: true, Undo: true})
	for range 1 + a.IntN(3) {
		require.NoError(t, a.change(tx))
	}
	if a.IntN(10) == 0 {
		tx.Rollback()
	} else {
		tx.Commit()
	}
}

// word returns a random value from a small set, or occasionally binary data.
func (a *txGenerator) word() []byte {
	switch a.IntN(12) {
	case 0:
		return nil
	case 1:
		return []byte("_")
	case 2:
		return []byte{byte(a.Uint32()), '\r', '\n', 0xff}
	}
	return fmt.Appendf(nil, "%d", a.IntN(12))
}

func (a *txGenerator) words(most int) (all [][]byte) {
	for range 1 + a.IntN(most) {
		all = append(all, a.word())
	}
	return all
}

func (a *txGenerator) key(kind engine.Kind) engine.Key {
	return engine.KeyOf(fmt.Appendf(nil, "%d:%d", kind, a.IntN(3))).In(a.IntN(3))
}

// deadline returns zero or an expiration time in the distant future.
func (a *txGenerator) deadline(tx *engine.Tx) int64 {
	return []int64{0, tx.Now() + 100_000_000 + a.Int64N(1000)}[a.IntN(2)]
}

func (a *txGenerator) change(tx *engine.Tx) error {
	kind := engine.Kind(min(1+a.IntN(8), 6)) // streams take the longest to grow
	k := a.key(kind)
	if a.IntN(8) == 0 {
		return a.keyspace(tx, k, kind)
	}
	switch kind {
	case engine.String:
		return a.str(tx, k)
	case engine.List:
		return a.list(tx, k)
	case engine.Set:
		return a.set(tx, k)
	case engine.ZSet:
		return a.zset(tx, k)
	case engine.Hash:
		return a.hash(tx, k)
	}
	return a.stream(tx, k)
}

func (a *txGenerator) keyspace(tx *engine.Tx, k engine.Key, kind engine.Kind) (err error) {
	switch a.IntN(9) {
	case 0:
		_, err = tx.Delete(k)
	case 1, 2:
		_, err = tx.SetDeadline(k, a.deadline(tx))
	case 3, 4:
		_, err = tx.Rename(k, a.key(kind))
	case 5:
		if a.IntN(10) == 0 {
			_, err = tx.FlushDB(k.DB)
		}
	case 6:
		err = tx.SwapDB(k.DB, a.IntN(3))
	case 7:
		return a.copy(tx, k, a.key(kind), kind)
	case 8:
		if !a.newer {
			return nil
		}
		if a.IntN(2) == 0 {
			_, err = tx.DropLibrary("lib")
			return err
		}
		source := fmt.Appendf(nil, "#!lua name=lib\nredis.register_function('f',function() return %d end)", a.IntN(100))
		return tx.PutLibrary(&engine.Library{Name: "lib", Source: source})
	}
	return err
}

// copy replaces the key to with a new collection that is built from the elements of from.
func (a *txGenerator) copy(tx *engine.Tx, from, to engine.Key, kind engine.Kind) error {
	e, err := tx.LookupNoEffects(from)
	if err != nil || e == nil || kind == engine.String {
		return err
	}
	var parts [][]byte
	e.Each(func(of ...[]byte) {
		for _, p := range of {
			parts = append(parts, append([]byte(nil), p...))
		}
	})
	obj, err := tx.Assemble(kind, parts, 0)
	if err != nil {
		return err
	}
	return tx.Replace(to, kind, obj, a.deadline(tx))
}

func (a *txGenerator) str(tx *engine.Tx, k engine.Key) (err error) {
	if a.IntN(2) == 0 {
		return tx.PutString(k, a.word(), a.deadline(tx))
	}
	_, err = tx.WriteString(k, a.IntN(20), a.word())
	return err
}

// insert runs the equivalent of LINSERT, with the element at index i as the pivot.
func (a *txGenerator) insert(tx *engine.Tx, k engine.Key, i int) error {
	e, _ := tx.LookupNoEffects(k)
	pivot, first := bytes.Clone(e.List().Index(i)), 0
	for !bytes.Equal(e.List().Index(first), pivot) {
		first++
	}
	_, err := tx.ListInsert(k, first, a.IntN(2) == 0, pivot, a.word())
	return err
}

func (a *txGenerator) list(tx *engine.Tx, k engine.Key) (err error) {
	n := 0
	if e, _ := tx.LookupNoEffects(k); e != nil {
		n = e.List().Len()
	}
	switch what := a.IntN(9); {
	case n == 0 || what < 3:
		_, err = tx.ListPush(k, what%2 == 0, a.words(6)...)
	case what == 3:
		_, err = tx.ListPop(k, a.IntN(2) == 0, int64(1+a.IntN(3)))
	case what == 4:
		err = tx.ListSet(k, a.IntN(n), a.word())
	case what < 7:
		err = a.insert(tx, k, a.IntN(n))
	case what == 7:
		_, err = tx.ListRemove(k, a.IntN(7)-3, a.word())
	default:
		err = tx.ListTrim(k, a.IntN(min(n, 4)), n-1-a.IntN(min(n, 4)))
	}
	return err
}

func (a *txGenerator) set(tx *engine.Tx, k engine.Key) (err error) {
	if a.IntN(3) > 0 {
		_, err = tx.SetAdd(k, a.words(5)...)
	} else {
		_, err = tx.SetRemove(k, a.words(5)...)
	}
	return err
}

func (a *txGenerator) score() float64 {
	return []float64{0, 1, -1.5, math.Inf(1), math.Inf(-1), 1e300, 0.1, math.Pi, math.SmallestNonzeroFloat64, 1 << 53, a.NormFloat64()}[a.IntN(11)]
}

func (a *txGenerator) zset(tx *engine.Tx, k engine.Key) error {
	n := 0
	if e, _ := tx.LookupNoEffects(k); e != nil {
		n = e.ZSet().Len()
	}
	switch what := a.IntN(6); {
	case n == 0 || what < 4:
		left := 1 + a.IntN(5)
		return tx.ZSetPut(k, func(*zset.ZSet) ([]byte, float64, bool) {
			left--
			return a.word(), a.score(), left >= 0
		})
	case what == 4:
		_, err := tx.ZSetRemove(k, a.words(3)...)
		return err
	}
	first := a.IntN(n)
	return tx.ZSetRemoveRange(k, first, first+a.IntN(n-first))
}

func (a *txGenerator) hash(tx *engine.Tx, k engine.Key) (err error) {
	pairs := [][]byte{a.word(), a.word(), []byte("last"), a.word()}
	switch a.IntN(5) {
	case 0, 1:
		_, err = tx.HashPut(k, pairs...)
	case 2:
		_, err = tx.HashUpdate(k, pairs...)
	case 3:
		_, err = tx.HashDelete(k, a.words(3)...)
	default:
		if e, _ := tx.LookupNoEffects(k); a.newer && e != nil {
			if _, ok := e.Hash().Get([]byte("last")); ok {
				return tx.HashDeadline(k, a.deadline(tx), []byte("last"))
			}
		}
	}
	return err
}

func (a *txGenerator) id() stream.ID {
	return stream.ID{Ms: uint64(a.IntN(60)), Seq: uint64(a.IntN(3))}
}
