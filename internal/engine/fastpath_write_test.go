package engine

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestStringFastPathsMatchMutators compares an engine that writes strings through the fast path, where possible,
// with one that always uses a Tx.
func TestStringFastPathsMatchMutators(t *testing.T) {
	testenv.Sequential(t)
	ctx, r := t.Context(), rand.New(rand.NewPCG(1, 2))
	quick, plain := newEngine(t, Options{}), newEngine(t, Options{})
	quickly := 0
	for range testenv.Short(100_000, 20_000) {
		k := KeyOf([]byte("key" + strconv.Itoa(r.IntN(50)))).In(r.IntN(2))
		value := []byte(strings.Repeat("x", r.IntN(40)))
		if r.IntN(2) == 0 {
			value = strconv.AppendInt(nil, r.Int64N(1<<62)>>r.IntN(62)-r.Int64N(1000), 10)
		}
		deadline := int64(0)
		if r.IntN(10) == 0 {
			deadline = never - 1
		}
		put := func(e *Engine) {
			tx := e.BeginKey(k)
			require.NoError(t, tx.PutString(k, value, deadline))
			tx.Commit()
		}
		if r.IntN(20) == 0 {
			for _, e := range []*Engine{quick, plain} {
				tx := e.BeginKey(k)
				_, err := tx.Delete(k)
				require.NoError(t, err)
				tx.Commit()
			}
		}
		add := r.IntN(2) == 0
		if add {
			old := read(t, plain, k)
			by := r.Int64N(2000) - 1000
			if n, _, ok := quick.IncrByFast(ctx, &k, by, 0); ok {
				was, err := strconv.ParseInt(cmp.Or(old, "0"), 10, 64)
				require.NoError(t, err)
				require.Equal(t, was+by, n)
				value, deadline = strconv.AppendInt(nil, n, 10), 0
				if ent := plain.stripe(k.Hash).lookup(k); ent != nil {
					deadline = ent.Deadline()
				}
				quickly++
				put(plain)
				continue
			}
		}
		put(plain)
		if deadline == 0 && !add && handled(quick.SetFast(ctx, &k, value, 0, 0)) {
			quickly++
		} else {
			put(quick)
		}
	}
	require.Equal(t, plain.Position(), quick.Position())
	a, err := plain.Digest(ctx)
	require.NoError(t, err)
	b, err := quick.Digest(ctx)
	require.NoError(t, err)
	require.Equal(t, a, b)
	checkAccounts(t, quick)
	if !invariants.Enabled { // that build always uses a Tx
		require.Greater(t, quickly, testenv.Short(10_000, 2000))
	}
}

// handled returns the second result of a fast path.
func handled(_ CommitPoint, ok bool) bool { return ok }

func read(t testing.TB, e *Engine, k Key) string {
	tx := e.BeginKey(k)
	defer tx.Commit()
	ent, err := tx.LookupNoEffects(k)
	require.NoError(t, err)
	if ent == nil {
		return ""
	}
	return string(ent.Bytes())
}

// fullJournal is a Journal that would delay a write.
type fullJournal struct{ Journal }

func (fullJournal) MustWait(CommitPoint) bool { return true }

// TestFastPathDisabledByObservers covers each observer and restriction that forces writes to use a Tx.
func TestFastPathDisabledByObservers(t *testing.T) {
	if invariants.Enabled {
		t.Skip("the invariants tag disables the write fast path")
	}
	k, h, value := KeyOf([]byte("key")), KeyOf([]byte("hash")), []byte("12345")
	for name, prepare := range map[string]func(e *Engine) (undo func()){
		"a full journal": func(e *Engine) func() {
			e.Attach(fullJournal{e.Tap(func(Record) {})})
			return func() { e.Attach(nil) }
		},
		"a listener": func(e *Engine) func() {
			stop, err := e.Listen(t.Context(), nil, func([]Event) {})
			require.NoError(t, err)
			return stop
		},
		"a snapshot": func(e *Engine) func() {
			c, err := e.TrySnapshot()
			require.NoError(t, err)
			return c.Close
		},
		"a lease": func(e *Engine) func() {
			l, _ := e.Lease(t.Context())
			require.NoError(t, l.Begin([]Key{k, h}, false))
			return func() {
				require.NoError(t, errOf(l.Rollback()))
				l.End()
			}
		},
		"paused writes": func(e *Engine) func() {
			release, err := e.PauseWrites(t.Context())
			require.NoError(t, err)
			return release
		},
		"a disk error": func(e *Engine) func() {
			e.SetDiskError(ErrDisk)
			return func() { e.SetDiskError(nil) }
		},
		"no free memory": func(e *Engine) func() {
			e.Configure(func(c *Config) { c.MaxMemory = 1 })
			return func() { e.Configure(func(c *Config) { c.MaxMemory = 0 }) }
		},
		"a watcher": func(e *Engine) func() {
			w := new(Watch)
			require.NoError(t, e.Watch(t.Context(), w, k))
			require.NoError(t, e.Watch(t.Context(), w, h))
			return func() { e.Unwatch(w) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			e := newEngine(t, Options{Stripes: 1})
			tx := e.BeginKey(k)
			require.NoError(t, tx.PutString(k, value, 0))
			_, err := tx.HashPut(h, value, value)
			require.NoError(t, err)
			tx.Commit()
			require.True(t, handled(e.SetFast(t.Context(), &k, value, 0, 0)))
			undo := prepare(e)
			require.False(t, handled(e.SetFast(t.Context(), &k, value, 0, 0)))
			require.False(t, handled(e.SetManyFast(t.Context(), []Pair{{k, value}}, 0)))
			_, _, ok := e.IncrByFast(t.Context(), &k, 1, 0)
			require.False(t, ok)
			_, coll := e.AcquireWrite(t.Context(), &h, Hash, event.HSet, false, 0)
			require.Nil(t, coll)
			undo()
			require.True(t, handled(e.SetFast(t.Context(), &k, value, 0, 0)))
			require.True(t, handled(e.SetManyFast(t.Context(), []Pair{{k, value}}, 0)))
			c, coll := e.AcquireWrite(t.Context(), &h, Hash, event.HSet, false, 0)
			require.NotNil(t, coll)
			c.Release()
		})
	}
}

// TestFastPathStaysEnabled covers common configurations in which writes need no Tx.
func TestFastPathStaysEnabled(t *testing.T) {
	if invariants.Enabled {
		t.Skip("the invariants tag disables the write fast path")
	}
	ctx, k, value := t.Context(), key("key"), []byte("12345")
	listen := func(e *Engine, pattern string, names ...event.Name) {
		f := filterByName(func(n event.Name) bool { return slices.Contains(names, n) })
		f.Pattern = []byte(pattern)
		require.NoError(t, errOf(e.Listen(ctx, f, func([]Event) {})))
	}
	for name, prepare := range map[string]func(e *Engine){
		"a journal":                   func(e *Engine) { e.Attach(e.Tap(func(Record) {})) },
		"a TTL":                       func(e *Engine) { putUntil(t, e, "key", never-1) },
		"a listener for other events": func(e *Engine) { listen(e, "*", event.Expired, event.Del, event.HSet) },
		"a listener for other keys":   func(e *Engine) { listen(e, "other:*", event.Set, event.Expire, event.IncrBy) },
		"notifications of expirations": func(e *Engine) {
			e.Configure(func(c *Config) { c.Notify, _ = event.ParseClasses("Ex") })
		},
		"a watcher of another key in the stripe": func(e *Engine) {
			require.NoError(t, e.Watch(ctx, new(Watch), keyIn(e, int(e.stripe(k.Hash).index))))
		},
		"a lease on another key in the stripe": func(e *Engine) {
			l, _ := e.Lease(ctx)
			require.NoError(t, l.Begin([]Key{{Hash: k.Hash + 1}}, false))
		},
	} {
		t.Run(name, func(t *testing.T) {
			e := newEngine(t, Options{})
			put(t, e, "key")
			prepare(e)
			require.True(t, handled(e.SetFast(ctx, &k, value, 60_000, 0)))
			_, _, ok := e.IncrByFast(ctx, &k, 1, 0)
			require.True(t, ok)
			require.True(t, handled(e.SetManyFast(ctx, []Pair{{k, value}}, 0)))
		})
	}
}

// TestCollectionFastPathsMatchMutators compares an engine that writes hashes through the fast path, where possible,
// with one that always uses a Tx.
func TestCollectionFastPathsMatchMutators(t *testing.T) {
	testenv.Sequential(t)
	ctx, r := t.Context(), rand.New(rand.NewPCG(1, 2))
	quick, plain := newEngine(t, Options{}), newEngine(t, Options{})
	quickly := 0
	for range 50_000 {
		k := KeyOf([]byte("key" + strconv.Itoa(r.IntN(20)))).In(r.IntN(2))
		field, value := []byte(strconv.Itoa(r.IntN(8))), []byte(strings.Repeat("x", r.IntN(80)))
		remove := r.IntN(2) == 0
		change := func(e *Engine) {
			tx := e.BeginKey(k)
			defer tx.Commit()
			if remove {
				_, err := tx.HashDelete(k, field)
				require.NoError(t, err)
				return
			}
			_, err := tx.HashPut(k, field, value)
			require.NoError(t, err)
		}
		change(plain)
		c, coll := quick.AcquireWrite(ctx, &k, Hash, event.HSet, !remove, 0)
		if coll == nil {
			change(quick)
			continue
		}
		quickly++
		if h := coll.(*hash.Hash); !remove {
			h.Put(field, value, quick.Config().Limits.Hash)
			c.Record(&k, effect.HashPut, nil, field, value)
		} else if h.Delete(field) {
			c.Record(&k, effect.HashDelete, nil, field)
		}
		c.Release()
	}
	require.Equal(t, plain.Position(), quick.Position())
	require.Equal(t, plain.Memory(), quick.Memory())
	a, err := plain.Digest(ctx)
	require.NoError(t, err)
	b, err := quick.Digest(ctx)
	require.NoError(t, err)
	require.Equal(t, a, b)
	checkAccounts(t, quick)
	if !invariants.Enabled {
		require.Greater(t, quickly, 10_000)
	}
}

func TestDeleteFastReleasesMemory(t *testing.T) {
	testenv.Sequential(t)
	if invariants.Enabled {
		t.Skip("the invariants tag disables the write fast path")
	}
	const n = 20_000
	e := New(Options{Stripes: 1})
	defer e.Close()
	tx := e.BeginKey(KeyOf([]byte("the first key makes the database")))
	require.NoError(t, tx.PutString(KeyOf([]byte("the first key makes the database")), nil, 0))
	tx.Commit()
	keys := make([]Key, n)
	for i := range keys {
		keys[i] = KeyOf(fmt.Appendf(nil, "key:%012d", i))
		require.True(t, handled(e.SetFast(t.Context(), &keys[i], []byte("value"), 0, 0)))
	}
	full := e.stripes[0].spaces[0].keys.heap.Reserved()
	for i := range keys[:n-10] {
		was, _, ok := e.DeleteFast(t.Context(), &keys[i])
		require.True(t, was && ok)
	}
	was, _, ok := e.DeleteFast(t.Context(), &keys[0])
	require.True(t, ok && !was)
	require.Equal(t, 11, e.stripes[0].spaces[0].keys.len())
	require.Less(t, e.stripes[0].spaces[0].keys.heap.Reserved(), full/100)
}

// TestAcquireBytes checks which strings can be edited without a Tx, and that such an edit invalidates optimistic
// reads.
func TestAcquireBytes(t *testing.T) {
	if invariants.Enabled {
		t.Skip("the invariants tag disables the write fast path")
	}
	for _, n := range []int{1, maxPackedValue + 1} {
		e, k := newEngine(t, Options{}), KeyOf([]byte("key"))
		edits := func(as form, deadline int64) bool {
			tx := e.BeginKey(k)
			require.NoError(t, tx.putString(k, make([]byte, n), deadline, as))
			tx.Commit()
			at, version, _ := e.beginRead(0, k.Hash)
			c, b := e.AcquireBytes(t.Context(), &k, event.SetBit, 0, func([]byte) bool { return true })
			ok := b != nil
			if ok {
				c.WriteString(&k, b, 0, []byte{1})
				c.Release()
			}
			require.Equal(t, ok && n == 1, at.version.Load() != version)
			require.Equal(t, ok, strings.HasPrefix(read(t, e, k), "\x01"))
			return ok
		}
		require.True(t, edits(formRaw, 0))
		require.False(t, edits(formAuto, 0), "the fast path must not edit a string whose encoding would change")
		require.True(t, edits(formRaw, never-1))
		e.PauseExpiry()
		require.False(t, edits(formRaw, 1), "the fast path must not edit an expired string")
	}
}

// TestSetManyFast compares an engine that uses SetManyFast, where possible, with one that always uses a Tx.
func TestSetManyFast(t *testing.T) {
	testenv.Sequential(t)
	ctx, r := t.Context(), rand.New(rand.NewPCG(1, 2))
	quick, plain := newEngine(t, Options{Stripes: 8}), newEngine(t, Options{Stripes: 8})
	quickly := 0
	for range testenv.Short(20_000, 4000) {
		pairs := make([]Pair, 1+r.IntN(MaxPrefetch+1))
		for i := range pairs {
			pairs[i] = Pair{key("%d", r.IntN(100)).In(r.IntN(2)), []byte(strings.Repeat("x", r.IntN(40)))}
		}
		deadline := int64(0)
		if r.IntN(20) == 0 {
			deadline = never - 1
		}
		put := func(e *Engine) {
			var keys []Key
			for _, p := range pairs {
				keys = append(keys, p.Key)
			}
			tx := e.Begin(Plan{Keys: keys})
			defer tx.Commit()
			for i, p := range pairs {
				require.NoError(t, tx.PutString(p.Key, p.Value, deadline))
				if deadline != 0 && i%2 == 0 {
					_, err := tx.Delete(p.Key)
					require.NoError(t, err)
				}
			}
		}
		put(plain)
		if deadline == 0 && handled(quick.SetManyFast(ctx, pairs, 0)) {
			quickly++
		} else {
			put(quick)
		}
	}
	require.Equal(t, plain.Position(), quick.Position())
	require.Equal(t, plain.Memory(), quick.Memory())
	a, err := plain.Digest(ctx)
	require.NoError(t, err)
	b, err := quick.Digest(ctx)
	require.NoError(t, err)
	require.Equal(t, a, b)
	checkAccounts(t, quick)
	if !invariants.Enabled {
		require.Greater(t, quickly, testenv.Short(5000, 1000))
	}
}

func TestCancelDeletesOnlyNewCollection(t *testing.T) {
	if invariants.Enabled {
		t.Skip("the invariants tag disables the write fast path")
	}
	for kind, name := range map[Kind]event.Name{List: event.RPush, Set: event.SAdd, Hash: event.HSet} {
		e, k := newEngine(t, Options{}), key("k")
		change(t, e, func(tx *Tx) error {
			_, err := tx.HashUpdate(k, []byte("f"), []byte("v"))
			return err
		})
		guard, coll := e.AcquireWrite(t.Context(), &k, Hash, event.HSet, true, 0)
		require.NotNil(t, coll)
		guard.Cancel()
		require.EqualValues(t, 1, e.Len(0))

		_, _, ok := e.DeleteFast(t.Context(), &k)
		require.True(t, ok)
		guard, coll = e.AcquireWrite(t.Context(), &k, kind, name, true, 0)
		require.NotNil(t, coll, kind)
		guard.Cancel()
		require.Zero(t, e.Len(0), kind)
		counted, accounted := e.Recount()
		require.Equal(t, counted, accounted, kind)
	}
}
