package engine

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/ds/dstest"
	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/ds/list"
	"github.com/residedb/reside/internal/ds/set"
	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/test/testenv"
)

// smallLimits makes collections outgrow their packed encodings quickly.
var smallLimits = Limits{
	List: list.Limits{Size: 4},
	Set:  set.Limits{Intset: 4, Packed: 3, MaxSize: 12},
	ZSet: zset.Limits{Packed: 3, MaxSize: 12},
	Hash: hash.Limits{Packed: 3, MaxSize: 12},
}

// writer makes random changes, through every mutator.
type writer struct {
	*rand.Rand
	now int64
}

func (w writer) key() Key { return key("key%d", w.IntN(12)).In(w.IntN(2)) }

func (w writer) word() []byte {
	if w.IntN(20) == 0 {
		return make([]byte, w.IntN(200))
	}
	return fmt.Appendf(nil, "%[1]*[2]d", 1+w.IntN(2), w.IntN(14))
}

func (w writer) words(each int) (list [][]byte) {
	for range each * (1 + w.IntN(3)) {
		list = append(list, w.word())
	}
	return list
}

func (w writer) deadline() int64 {
	if w.IntN(2) == 0 {
		return 0
	}
	return w.now + 1 + w.Int64N(50)
}

// index returns a random index into the list at k and the number of elements from that index on. It reports false
// if k is not a list.
func (w writer) index(tx *Tx, k Key) (i, room int, ok bool) {
	e, err := tx.LookupNoEffects(k)
	if err != nil || e == nil || e.Kind() != List {
		return 0, 0, false
	}
	i = w.IntN(e.List().Len())
	return i, e.List().Len() - i, true
}

// object returns a random collection and its kind.
func (w writer) object(tx *Tx) (Kind, Collection) {
	kind := List + Kind(w.IntN(4))
	parts := w.words([]int{1, 1, 2, 3}[kind-List])
	for i := range parts {
		if kind == ZSet && i%2 == 1 || kind == Hash && i%3 == 2 {
			parts[i] = make([]byte, 8)
			parts[i][7] = byte(w.IntN(3))
			if kind == Hash && w.IntN(2) == 0 {
				parts[i] = []byte{0, 0, 1, 0, 0, 0, 0, 0}
			}
		}
	}
	coll, err := tx.Assemble(kind, parts, int64(w.IntN(2)))
	if err != nil { // duplicate element
		return w.object(tx)
	}
	return kind, coll
}

// build stores words at k using BuildString.
func (w writer) build(tx *Tx, k Key, words []byte) error {
	return tx.BuildString(k, len(words), func(piece []byte, at int) { copy(piece, words[at:]) })
}

// mutators holds one random change for each mutator.
var mutators = []func(w writer, tx *Tx, k Key) error{
	func(w writer, tx *Tx, k Key) error { return tx.PutString(k, w.word(), w.deadline()) },
	func(w writer, tx *Tx, k Key) error { return tx.PutText(k, w.word(), w.deadline()) },
	func(w writer, tx *Tx, k Key) error {
		_, err := tx.WriteString(k, w.IntN(30), w.word())
		return err
	},
	func(w writer, tx *Tx, k Key) error { return w.build(tx, k, w.word()) },
	func(w writer, tx *Tx, k Key) error { _, err := tx.Delete(k); return err },
	func(w writer, tx *Tx, k Key) error { _, err := tx.SetDeadline(k, w.deadline()); return err },
	func(w writer, tx *Tx, k Key) error { _, err := tx.Rename(k, w.key()); return err },
	func(w writer, tx *Tx, k Key) error {
		kind, coll := w.object(tx)
		return tx.Replace(k, kind, coll, w.deadline())
	},
	func(w writer, tx *Tx, k Key) error {
		_, err := tx.ListPush(k, w.IntN(2) == 0, w.words(1)...)
		return err
	},
	func(w writer, tx *Tx, k Key) error {
		_, n, ok := w.index(tx, k)
		if !ok {
			return nil
		}
		_, err := tx.ListPop(k, w.IntN(2) == 0, int64(n))
		return err
	},
	func(w writer, tx *Tx, k Key) error {
		i, _, ok := w.index(tx, k)
		if !ok {
			return nil
		}
		return tx.ListSet(k, i, w.word())
	},
	func(w writer, tx *Tx, k Key) error {
		i, _, ok := w.index(tx, k)
		if !ok {
			return nil
		}
		_, err := tx.listInsert(k, i, w.word())
		return err
	},
	func(w writer, tx *Tx, k Key) error { _, err := tx.ListRemove(k, w.IntN(5)-2, w.word()); return err },
	func(w writer, tx *Tx, k Key) error {
		i, room, ok := w.index(tx, k)
		if !ok {
			return nil
		}
		return tx.ListTrim(k, i, i+w.IntN(room+1)-1)
	},
	func(w writer, tx *Tx, k Key) error { _, err := tx.SetAdd(k, w.words(1)...); return err },
	func(w writer, tx *Tx, k Key) error { _, err := tx.SetRemove(k, w.words(1)...); return err },
	func(w writer, tx *Tx, k Key) error { return zput(tx, k, w.word(), float64(w.IntN(4))) },
	func(w writer, tx *Tx, k Key) error { _, err := tx.ZSetRemove(k, w.words(1)...); return err },
	func(w writer, tx *Tx, k Key) error {
		e, err := tx.LookupNoEffects(k)
		if err != nil || e == nil || e.Kind() != ZSet {
			return err
		}
		first := w.IntN(e.ZSet().Len())
		return tx.ZSetRemoveRange(k, first, first+w.IntN(e.ZSet().Len()-first))
	},
	func(w writer, tx *Tx, k Key) error { _, err := tx.HashPut(k, w.words(2)...); return err },
	func(w writer, tx *Tx, k Key) error { _, err := tx.HashUpdate(k, w.words(2)...); return err },
	func(w writer, tx *Tx, k Key) error { _, err := tx.HashDelete(k, w.words(1)...); return err },
	func(w writer, tx *Tx, k Key) error {
		e, err := tx.LookupNoEffects(k)
		if err != nil || e == nil || e.Kind() != Hash {
			return err
		}
		f, _ := e.Hash().At(dstest.RandomSlot(w.Rand, e.Hash()))
		return tx.HashDeadline(k, w.deadline(), f)
	},
	func(w writer, tx *Tx, k Key) error {
		e, err := tx.LookupNoEffects(k)
		if err == nil && e != nil && e.Kind() == Hash {
			if _, err := tx.LiveHash(e); err != nil {
				return err
			}
		}
		return err
	},
}

// mutateGlobal makes a random change to a whole database or to the libraries.
func (w writer) mutateGlobal(tx *Tx) (err error) {
	switch name := string('a' + rune(w.IntN(3))); w.IntN(4) {
	case 0:
		err = tx.SwapDB(0, 1)
	case 1:
		_, err = tx.FlushDB(w.IntN(2))
	case 2:
		err = tx.PutLibrary(&Library{name, w.word()})
	case 3:
		_, err = tx.DropLibrary(name)
	}
	return err
}

// mutate makes one random change. It ignores ErrWrongType.
func (w writer) mutate(tx *Tx) (err error) {
	if tx.keepUndo && w.IntN(8) == 0 {
		tx.retained += trackUndoFrom // behave as a long transaction from here on
	}
	if w.IntN(60) == 0 {
		err = w.mutateGlobal(tx)
	} else {
		err = mutators[w.IntN(len(mutators))](w, tx, w.key())
	}
	if errors.Is(err, ErrWrongType) {
		return nil
	}
	return err
}

// details returns the state that Dump omits: each value's encoding and next expiration time, and the libraries.
func (e *Engine) details() map[string]string {
	tx := e.beginAll(false)
	defer tx.Commit()
	all := map[string]string{}
	for _, l := range e.Libraries() {
		all["library "+l.Name] = string(l.Source)
	}
	for db := range 2 {
		for i := range e.stripes {
			if sp := e.stripes[i].space(db); sp != nil {
				for ent := range sp.keys.all() {
					all[ent.dump(db)] = fmt.Sprintf("%s due %d", ent.Encoding(), ent.dueAt())
				}
			}
		}
	}
	return all
}

// TestRollback checks that rolling back random changes restores all values, encodings and TTLs.
func TestRollback(t *testing.T) {
	testenv.Sequential(t)
	clock := newFakeClock()
	r := rand.New(rand.NewPCG(11, 11))
	e, log := newEngine(t, Options{Clock: clock, Stripes: 8}), new(recorder)
	e.Configure(func(c *Config) { c.Limits = smallLimits })
	e.Attach(e.Tap(log.sink))
	for range testenv.Short(2000, 400) {
		w := writer{r, clock.ms()}
		keep := r.IntN(2) == 0
		before, dump, records := e.details(), e.Dump(), len(log.records)
		tx := e.Begin(Plan{AllKeys: true, Undo: true})
		for range 1 + r.IntN(12) {
			require.NoError(t, w.mutate(tx))
		}
		if keep {
			tx.Commit()
		} else {
			tx.Rollback()
			require.Equal(t, dump, e.Dump())
			require.Equal(t, before, e.details())
			require.Len(t, log.records, records, "a rollback must not publish a record")
		}
		checkAccounts(t, e)
		if r.IntN(8) == 0 {
			clock.advance(7 * 1e6)
		}
	}
	checkReplay(t, e, log, clock)
}

func checkReplay(t *testing.T, e *Engine, log *recorder, clock clocks.Clock) {
	for i, r := range log.records {
		require.EqualValues(t, i+1, r.Seq, "sequence numbers must be consecutive")
	}
	for _, replica := range []bool{false, true} {
		c := newEngine(t, Options{Clock: clock, Replica: replica})
		c.Configure(func(c *Config) { c.Limits = smallLimits })
		for i, r := range log.records {
			require.NoError(t, c.Apply(r), "record %d", i)
		}
		require.Equal(t, e.Dump(), c.Dump())
		require.Equal(t, e.details(), c.details())
		require.Equal(t, e.Position(), c.Position())
		checkAccounts(t, c)
	}
}

// TestUndoRecordsEndWithTheirTransaction checks that the undo records of a transaction that changed nothing are not
// applied by the next one.
func TestUndoRecordsEndWithTheirTransaction(t *testing.T) {
	e := newEngine(t, Options{})
	k := key("k")
	change(t, e, func(tx *Tx) error { _, err := tx.SetAdd(k, []byte("m")); return err })
	tx := e.Begin(Plan{Keys: []Key{k}, Undo: true})
	_, err := tx.SetAdd(k, []byte("m"))
	require.NoError(t, err)
	tx.Commit()
	require.EqualValues(t, 1, e.Position(), "a transaction that changes nothing must not advance the position")
	change(t, e, func(tx *Tx) error { _, err := tx.Delete(k); return err })
	tx = e.Begin(Plan{Keys: []Key{k}, Undo: true})
	tx.Rollback()
	require.Zero(t, e.Memory())
}

// TestRestartUndoes checks that Restart undoes the changes of a transaction that failed to lock another stripe.
func TestRestartUndoes(t *testing.T) {
	e := newEngine(t, Options{})
	high, low := keyIn(e, 40), keyIn(e, 3)
	other := e.BeginKey(low)
	tx := e.Begin(Plan{Keys: []Key{high}, Undo: true})
	require.NoError(t, tx.PutString(high, []byte("v"), 0))
	require.ErrorIs(t, tx.PutString(low, []byte("v"), 0), ErrRestart,
		"a busy lower stripe must cause a restart, not a wait")
	again := make(chan *Tx)
	go func() { again <- tx.Restart() }()
	other.Commit()
	tx = <-again
	require.Zero(t, e.Len(0), "Restart must undo the earlier writes")
	require.NoError(t, tx.PutString(high, []byte("v"), 0))
	require.NoError(t, tx.PutString(low, []byte("v"), 0))
	tx.Commit()
	require.EqualValues(t, 2, e.Len(0))
	checkAccounts(t, e)
}

// keyIn returns a key that hashes to the given stripe.
func keyIn(e *Engine, stripe int) Key {
	for i := 0; ; i++ {
		if k := key("k%d", i); int(e.stripe(k.Hash).index) == stripe {
			return k
		}
	}
}

// TestNeedAllRestartsOnce checks that after NeedAll fails, a single Restart locks all stripes.
func TestNeedAllRestartsOnce(t *testing.T) {
	e := newEngine(t, Options{})
	var others []*Tx
	for _, i := range []int{2, 5, 9} {
		others = append(others, e.BeginKey(keyIn(e, i)))
	}
	tx := e.BeginKey(keyIn(e, 20))
	require.ErrorIs(t, tx.NeedAll(), ErrRestart)
	again := make(chan *Tx)
	go func() { again <- tx.Restart() }()
	for _, o := range others {
		o.Commit()
	}
	tx = <-again
	require.True(t, tx.all)
	require.Len(t, tx.held, len(e.stripes))
	tx.Commit()
}

// TestUndoOfLongStringSavesOnlyEdits checks that undo saves the overwritten bytes, not the whole string, and that
// rolled-back bytes past the end do not reappear.
func TestUndoOfLongStringSavesOnlyEdits(t *testing.T) {
	e := newEngine(t, Options{Stripes: 1})
	k, was := key("k"), bytes.Repeat([]byte("was "), 1<<20/4)
	change(t, e, func(tx *Tx) error { return tx.PutString(k, was, 0) })
	change(t, e, func(tx *Tx) error { _, err := tx.WriteString(k, len(was), []byte("+")); return err }) // now it has spare capacity
	was = append(was, '+')
	write := func(tx *Tx, offset int, b string) {
		t.Helper()
		_, err := tx.WriteString(k, offset, []byte(b))
		require.NoError(t, err)
	}
	tx, before := e.Begin(Plan{Keys: []Key{k}, Undo: true}), allocated()
	for i := range 100 {
		write(tx, i/2, "is")
	}
	write(tx, len(was)-1, "longer")
	write(tx, len(was)+1, "and longer")
	copied := allocated() - before
	tx.Rollback()
	require.Less(t, copied, uint64(len(was)))
	holds := func(want []byte) {
		t.Helper()
		ent, err := e.BeginKey(k).LookupNoEffects(k)
		same := err == nil && bytes.Equal(want, ent.Bytes())
		e.stripe(k.Hash).tx.Commit()
		require.True(t, same)
	}
	holds(was)
	change(t, e, func(tx *Tx) error { write(tx, len(was)+5, "x"); return nil })
	holds(append(was, "\x00\x00\x00\x00\x00x"...))
}

func TestLargeTransactionReleasesBuffers(t *testing.T) {
	testenv.Sequential(t)
	e := newEngine(t, Options{Stripes: 1})
	e.Attach(e.Tap(func(Record) {}))
	k := key("k")
	tx := e.Begin(Plan{Keys: []Key{k}, Undo: true})
	require.NoError(t, tx.PutString(k, make([]byte, 10<<20), 0))
	for range 100_000 {
		_, err := tx.SetDeadline(k, 1<<50)
		require.NoError(t, err)
	}
	tx.Commit()
	require.Zero(t, cap(e.stripes[0].tx.log))
	require.Zero(t, cap(e.stripes[0].tx.undo))
}
