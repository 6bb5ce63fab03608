package engine

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/ds/list"
	"github.com/residedb/reside/internal/ds/packed"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
	"github.com/residedb/reside/internal/test/testenv"
)

// isPacked reports whether k, which must exist, is a packed entry.
func isPacked(e *Engine, k Key) (packed bool) {
	s := e.stripe(k.Hash)
	s.inspect(func() { packed = s.lookup(k).packed() })
	return packed
}

// forEachPackable runs f for each type that can be packed, on an engine in which k is a collection of three elements.
// kind is an index into bigKinds.
func forEachPackable(t *testing.T, f func(t *testing.T, e *Engine, kind int, k Key)) {
	for kind := range bigKinds {
		t.Run(bigKinds[kind].name, func(t *testing.T) {
			e := newEngine(t, Options{Stripes: 1})
			k := key("small")
			fill(t, e, kind, k, 3)
			f(t, e, kind, k)
			checkAccounts(t, e)
		})
	}
}

func TestSmallCollectionIsOneBlock(t *testing.T) {
	forEachPackable(t, func(t *testing.T, e *Engine, _ int, k Key) {
		require.True(t, isPacked(e, k))
		require.Empty(t, slices.DeleteFunc(e.stripes[0].space(0).keys.objects, func(o *object) bool { return o == nil }))
		require.LessOrEqual(t, e.Memory(), int64(96))
	})
}

func TestTransactionPacksAtItsEnd(t *testing.T) {
	forEachPackable(t, func(t *testing.T, e *Engine, kind int, k Key) {
		change(t, e, func(tx *Tx) error { return errOf(tx.SetDeadline(k, never-1)) })
		before := digest(t, e)
		memory := e.Memory()
		write := func() *Tx {
			tx := e.Begin(Plan{Keys: []Key{k}, Undo: true})
			require.NoError(t, bigKinds[kind].write(tx, k, 1))
			return tx
		}

		tx := write()
		wasPacked := tx.held[0].lookup(k).packed()
		tx.Rollback()
		require.False(t, wasPacked)
		require.True(t, isPacked(e, k))
		require.Equal(t, before, digest(t, e))
		require.Equal(t, memory, e.Memory())

		write().Commit()
		require.True(t, isPacked(e, k))
		require.NotEqual(t, before, digest(t, e))
		require.Equal(t, never-1, e.stripes[0].lookup(k).Deadline())
	})
}

func TestReadsLeaveCollectionsPacked(t *testing.T) {
	forEachPackable(t, func(t *testing.T, e *Engine, _ int, k Key) {
		kind := e.stripes[0].lookup(k).Kind()
		for _, readOnly := range []bool{false, true} {
			read := func() {
				tx := e.Begin(Plan{AllKeys: true, ReadOnly: readOnly})
				defer tx.Commit()
				tx.BeginReadOp()
				ent, err := tx.LookupAs(k, kind)
				if err != nil || ent.Collection().Len() != 3 || !tx.held[0].lookup(k).packed() {
					t.Error("the lookup must return the elements without unpacking them")
				}
			}
			read()
			if testenv.Race(false, true) { // the race detector makes pools drop items
				require.Zero(t, testing.AllocsPerRun(10, read))
			}
		}
	})
}

func TestLookupOfWriteSeesItsChanges(t *testing.T) {
	forEachPackable(t, func(t *testing.T, e *Engine, kind int, k Key) {
		n := 0
		change(t, e, func(tx *Tx) error {
			tx.BeginReadOp()
			tx.EndOp()
			ent, _ := tx.LookupAs(k, tx.held[0].lookup(k).Kind())
			coll := ent.Collection()
			err := bigKinds[kind].write(tx, k, 1)
			n = coll.Len()
			return err
		})
		require.Equal(t, 4, n)
	})
}

// TestReadOfManyPackedCollections checks that a command's copies stay valid when their blocks are reused, as can happen
// while a large read has unlocked the stripes.
func TestReadOfManyPackedCollections(t *testing.T) {
	const n = 2 * maxTxCopies
	e := newEngine(t, Options{Stripes: 1})
	for i := range n {
		change(t, e, func(tx *Tx) error { return errOf(tx.ListPush(key("%02d", i), true, number(i))) })
	}

	tx := e.Begin(Plan{AllKeys: true, Undo: true, ReadOnly: true})
	var lists []*list.List
	for i := range n {
		ent, _ := tx.LookupAs(key("%02d", i), List)
		lists = append(lists, ent.List())
		clear(tx.held[0].lookup(key("%02d", i)).Bytes())
	}
	var got [][]byte
	for _, l := range lists {
		got = append(got, slices.Clone(l.Index(0)))
	}
	tx.Commit()
	require.Equal(t, numbers(0, n), got)
}

func TestCollectionsArePackedAfterLoadAndReplay(t *testing.T) {
	forEachPackable(t, func(t *testing.T, e *Engine, kind int, k Key) {
		snapshot := exported(t, e)
		require.True(t, isPacked(loaded(t, Options{}, snapshot), k))

		var log recorder
		change(t, e, func(tx *Tx) error {
			attach(tx, &log)
			return nil
		})
		for i := range 2 * compactEvery {
			fill(t, e, kind, key("%d", i), 3)
		}

		replayed := newEngine(t, Options{})
		replayed.SetPosition(log.records[0].Seq - 1)
		r := replayed.Recover()
		for _, rec := range log.records[:compactEvery+1] {
			require.NoError(t, r.Replay(rec))
		}
		waiting := len(r.tx.toPack)
		require.NoError(t, r.End(nil))
		require.Equal(t, 1, waiting, "a long log must not stay unpacked until its end")
		require.True(t, isPacked(replayed, key("%d", compactEvery)))
	})
}

func TestLoadPacksCollectionFromSeveralEffects(t *testing.T) {
	for _, length := range []int64{2, effect.Open} {
		chunk := slices.Concat(
			effectOf(effect.Build, numbersOf(int64(List), 0, 0, length), "a"),
			effectOf(effect.Extend, nil, "b"),
		)
		if length == effect.Open {
			chunk = append(chunk, effectOf(effect.Extend, nil)...)
		}
		e := loaded(t, Options{}, [][][]byte{{chunk}})
		require.True(t, isPacked(e, key("k")))
	}
}

func TestWriteDuringSnapshotPacks(t *testing.T) {
	forEachPackable(t, func(t *testing.T, e *Engine, kind int, k Key) {
		before := digest(t, e)
		c, err := e.TrySnapshot()
		require.NoError(t, err)
		defer c.Close()
		change(t, e, func(tx *Tx) error { return bigKinds[kind].write(tx, k, 1) })
		require.True(t, isPacked(e, k))
		require.Equal(t, before, digest(t, loaded(t, Options{}, exportSnapshot(t, c))))
	})
}

func TestForkCopiesPackedCollections(t *testing.T) {
	forEachPackable(t, func(t *testing.T, e *Engine, kind int, k Key) {
		before := digest(t, e)
		fork := e.Fork(newFakeClock())
		defer fork.Close()
		change(t, e, func(tx *Tx) error { return bigKinds[kind].write(tx, k, 1) })
		require.Equal(t, before, digest(t, fork))
		require.True(t, isPacked(fork, k))
	})
}

func TestNameDecidesWhetherCollectionIsPacked(t *testing.T) {
	forEachPackable(t, func(t *testing.T, e *Engine, _ int, k Key) {
		before := digest(t, e)
		for _, name := range []string{strings.Repeat("k", maxPackedKey+1), "table:{t}:records"} {
			other := key("%s", name)
			require.NoError(t, e.rename(k, other))
			require.False(t, isPacked(e, other))
			require.False(t, isPacked(loaded(t, Options{}, exported(t, e)), other))
			require.NoError(t, e.rename(other, k))
			require.True(t, isPacked(e, k))
		}
		require.Equal(t, before, digest(t, e))
	})
}

type ignoredEdits struct{}

func (ignoredEdits) Adjust(*Edit) func() { return nil }

func TestCollectionsThatStayObjects(t *testing.T) {
	k := key("hash")
	field := []byte("f")
	for name, keep := range map[string]func(tx *Tx) error{
		"field TTL":  func(tx *Tx) error { return tx.HashDeadline(k, never-1, field) },
		"hash table": func(tx *Tx) error { return errOf(tx.HashPut(k, field, make([]byte, 65))) },
		"too long":   func(tx *Tx) error { return errOf(tx.HashPut(k, numbers(0, packed.MaxLen/8)...)) },
		"member check": func(tx *Tx) error {
			ent := tx.Unpack(k)
			ent.EndCheck(ent.BeginCheck(), ElemType(new(byte)), true)
			return nil
		},
		"cursor": func(tx *Tx) error {
			tx.AddCursor(new(LoopCursor), &k, tx.Unpack(k).Collection(), ignoredEdits{})
			return nil
		},
	} {
		e := newEngine(t, Options{})
		change(t, e, func(tx *Tx) error { return errOf(tx.HashPut(k, field, field)) })
		change(t, e, keep)
		require.False(t, isPacked(e, k), name)
		checkAccounts(t, e)
	}
}

// TestFastWritesChangeTheLayout grows a list beyond a packed entry and empties it again, with the fast path alone.
func TestFastWritesChangeTheLayout(t *testing.T) {
	ctx := context.Background()
	e := newEngine(t, Options{Stripes: 1})
	put(t, e, "other") // the fast path needs a space
	k := key("list")
	write := func(change func(*list.List)) {
		guard, coll := e.AcquireWrite(ctx, &k, List, event.RPush, true, 0)
		require.NotNil(t, coll)
		change(coll.(*list.List))
		fits := coll.(*list.List).PackedLen() <= packed.MaxLen
		e.stripes[0].space(0).hot.lead = 0
		isEmpty := coll.Len() == 0
		guard.Record(&k, effect.ListPush, nil)
		guard.Release()

		require.Equal(t, !isEmpty, exists(t, e, k))
		require.True(t, isEmpty || fits == isPacked(e, k))
		checkAccounts(t, e)
	}

	const n = packed.MaxLen / 8
	for i := range n {
		write(func(l *list.List) { l.Push(true, number(i)) })
		if i == 1 {
			require.True(t, handledExpire(e.ExpireFast(ctx, &k, 1e9, 0, nil)))
		}
	}
	require.False(t, isPacked(e, k))
	require.NotZero(t, e.stripes[0].lookup(k).Deadline())

	var popped [][]byte
	for range n {
		write(func(l *list.List) { popped = append(popped, slices.Clone(l.Pop(false))) })
	}
	require.Equal(t, numbers(0, n), popped)
}

func handledExpire(found bool, _ CommitPoint, ok bool) bool { return found && ok }

// TestObjectDoesNotShareItsWorkingCopy checks a collection that leaves the packed layout without outgrowing the buffer.
func TestObjectDoesNotShareItsWorkingCopy(t *testing.T) {
	e := newEngine(t, Options{Stripes: 1})
	put(t, e, "other")
	putAll := func(k Key, value string) {
		guard, coll := e.AcquireWrite(context.Background(), &k, Hash, event.HSet, true, 0)
		for _, field := range numbers(0, 20) {
			coll.(*hash.Hash).Put(field, []byte(strings.Repeat(value, 50)), hash.DefaultLimits())
		}
		guard.Record(&k, effect.HashPut, nil)
		guard.Release()
	}
	putAll(key("a"), "a")
	putAll(key("b"), "b")

	require.False(t, isPacked(e, key("a")))
	value, _ := e.stripes[0].lookup(key("a")).Hash().Get(number(0))
	require.Equal(t, strings.Repeat("a", 50), string(value))
}

func TestStringPathsDeclinePackedCollections(t *testing.T) {
	forEachPackable(t, func(t *testing.T, e *Engine, _ int, k Key) {
		ctx := context.Background()
		for _, deadline := range []int64{0, never - 1} {
			change(t, e, func(tx *Tx) error { return errOf(tx.SetDeadline(k, deadline)) })
			_, _, _, seen := e.ReadOptimistic(ctx, 0, string(k.B), k.Hash)
			require.Equal(t, NeedsLock, seen)
			_, _, ok := e.AcquireString(ctx, &k, 0, true)
			require.False(t, ok)
			require.False(t, handled(e.SetFast(ctx, &k, nil, 0, 0)))
			require.False(t, handled(e.SetManyFast(ctx, []Pair{{Key: k}}, 0)))
		}

		// A string of the same length would fit into the block.
		value := strings.Repeat("x", len(e.stripes[0].lookup(k).Bytes()))
		change(t, e, func(tx *Tx) error { return tx.PutString(k, []byte(value), never-1) })
		require.Equal(t, String, e.stripes[0].lookup(k).Kind())
		require.Equal(t, value, read(t, e, k))
	})
}

func TestPackedEntryIsNoObject(t *testing.T) {
	e := newEngine(t, Options{Stripes: 1})
	put(t, e, "string")
	require.Panics(t, func() { e.stripes[0].lookup(key("string")).asObject() })
}

func TestTransactionForgetsDeletedCollections(t *testing.T) {
	e := newEngine(t, Options{})
	k := key("set")
	waiting := 0
	change(t, e, func(tx *Tx) error {
		for range 1000 {
			_, _ = tx.Delete(k)
			_, _ = tx.SetAdd(k, []byte("m"))
		}
		waiting = len(tx.toPack)
		return nil
	})
	require.Less(t, waiting, 10)
	require.True(t, isPacked(e, k))
}

func TestFlushedCollectionIsNotPacked(t *testing.T) {
	forEachPackable(t, func(t *testing.T, e *Engine, kind int, k Key) {
		change(t, e, func(tx *Tx) error {
			_ = bigKinds[kind].write(tx, k, 1)
			_, _ = tx.FlushDB(0)
			return tx.PutString(k, []byte("new"), 0)
		})
		require.Equal(t, "new", read(t, e, k))
	})
}

// TestHotKeyStaysAnObject writes to three keys in turn, with transactions or with the fast path.
func TestHotKeyStaysAnObject(t *testing.T) {
	field := []byte("f")
	for name, write := range map[string]func(*Engine, Key){
		"transaction": func(e *Engine, k Key) {
			change(t, e, func(tx *Tx) error { return errOf(tx.HashPut(k, field, field)) })
		},
		"fast path": func(e *Engine, k Key) {
			guard, coll := e.AcquireWrite(context.Background(), &k, Hash, event.HSet, true, 0)
			coll.(*hash.Hash).Put(field, field, hash.DefaultLimits())
			guard.Record(&k, effect.HashPut, nil)
			guard.Release()
		},
	} {
		e := newEngine(t, Options{Stripes: 1})
		put(t, e, "other")
		keys := []Key{key("a"), key("b"), key("c")}
		requirePacked := func(want ...bool) {
			t.Helper()
			require.Equal(t, want, []bool{isPacked(e, keys[0]), isPacked(e, keys[1]), isPacked(e, keys[2])}, name)
		}
		heat := func(k Key) {
			for range winningLead + 2 {
				write(e, k)
			}
		}

		for i := range 10 * winningLead {
			write(e, keys[i%len(keys)])
		}
		requirePacked(true, true, true)
		heat(keys[0])
		requirePacked(false, true, true)
		heat(keys[1])
		requirePacked(true, false, true)

		// The lease's undo log refers to the object.
		l, _ := e.Lease(t.Context())
		require.NoError(t, l.Begin(keys[1:2], false))
		tx, err := l.EnterKey(t.Context(), &keys[1])
		require.NoError(t, err)
		require.NoError(t, errOf(tx.HashPut(keys[1], []byte("new"), field)))
		l.Leave()
		if name == "fast path" { // change would wait for the lease
			heat(keys[2])
			requirePacked(true, false, true)
		}
		require.NoError(t, errOf(l.Rollback()))
		l.End()
		require.Equal(t, 1, e.stripes[0].lookup(keys[1]).Collection().Len())
		checkAccounts(t, e)
	}
}
