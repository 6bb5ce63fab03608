package loops

import (
	"context"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

// A longLoop is a collection of strings, with its loops.
type longLoop struct {
	add   func(v string) error
	loops map[string]iter.Seq2[string, error]
	write func(v string) error // runs beside the loops, and keeps the elements; the default is add
}

func stringsOf[E any](all iter.Seq2[E, error], text func(E) string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		all(func(e E, err error) bool { return yield(text(e), err) })
	}
}

var ctx = context.Background()

// must returns v, and panics if err is not nil.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func errorOf[T any](_ T, err error) error { return err }

var longLoops = map[string]func(*store.Store) longLoop{
	"list": func(s *store.Store) longLoop {
		l := types.NewList[string](s, "k")
		return longLoop{
			add:   func(v string) error { return errorOf(l.PushBack(ctx, v)) },
			loops: map[string]iter.Seq2[string, error]{"All": l.All(ctx), "Backward": l.Backward(ctx)},
			write: func(string) error {
				_, _, err := l.Move(ctx, l, types.Back, types.Front)
				return err
			},
		}
	},
	"sorted set": func(s *store.Store) longLoop {
		z := types.NewZSet[string](s, "k")
		member := func(m types.Scored[string]) string { return m.Member }
		return longLoop{
			add: func(v string) error { return errorOf(z.Add(ctx, v, 0)) },
			loops: map[string]iter.Seq2[string, error]{
				"All": stringsOf(z.All(ctx), member), "Backward": stringsOf(z.Backward(ctx), member),
				"Scan": stringsOf(z.Scan(ctx, ""), member),
			},
			write: func(v string) error { return errorOf(z.Incr(ctx, v, float64(v[2]%2)-0.5)) },
		}
	},
	"set": func(s *store.Store) longLoop {
		set := types.NewSet[string](s, "k")
		return longLoop{
			add:   func(v string) error { return errorOf(set.Add(ctx, v)) },
			loops: map[string]iter.Seq2[string, error]{"All": set.All(ctx)},
		}
	},
	"hash": func(s *store.Store) longLoop {
		h := types.NewHash[string, string](s, "k")
		return longLoop{
			add: func(v string) error { return errorOf(h.Set(ctx, v, "")) },
			loops: map[string]iter.Seq2[string, error]{
				"All":        stringsOf(h.All(ctx), func(p types.Pair[string, string]) string { return p.Key }),
				"ScanFields": h.ScanFields(ctx, ""),
			},
		}
	},
	"stream": func(s *store.Store) longLoop {
		x := types.NewStream[string](s, "k")
		value := func(e types.Entry[string]) string { return e.V }
		return longLoop{
			add: func(v string) error { return errorOf(x.Add(ctx, v)) },
			loops: map[string]iter.Seq2[string, error]{
				"After": stringsOf(x.After(ctx, types.EntryID{}), value), "Backward": stringsOf(x.Backward(ctx), value),
				"Follow": stringsOf(x.Follow(ctx, types.EntryID{}), value),
			},
			write: func(string) error {
				id, err := x.Add(ctx, "")
				return errorOf(x.Remove(ctx, must(id, err)))
			},
		}
	},
	"keys": func(s *store.Store) longLoop {
		return longLoop{
			add:   func(v string) error { return types.NewString[int](s, v).Set(ctx, 1) },
			loops: map[string]iter.Seq2[string, error]{"Scan": s.Scan(ctx, store.ScanOptions{})},
		}
	},
	"table": func(s *store.Store) longLoop {
		t := must(table.Open[string, string](ctx, s, "k"))
		value := func(p types.Pair[string, string]) string { return p.Value }
		return longLoop{
			add:   func(v string) error { return t.Set(ctx, v[:3], v) },
			loops: map[string]iter.Seq2[string, error]{"Range": stringsOf(t.Range(ctx, t.ByKey()), value)},
		}
	},
	"queue": func(s *store.Store) longLoop {
		q := queue.New[string](s, "k", queue.Options{})
		value := func(e queue.Entry[string]) string { return e.Value }
		return longLoop{
			add:   func(v string) error { return errorOf(q.Add(ctx, v)) },
			loops: map[string]iter.Seq2[string, error]{"Jobs": stringsOf(q.Jobs(ctx, queue.Ready), value)},
			write: func(string) error { return errorOf(q.Cancel(ctx, must(q.Add(ctx, "")))) },
		}
	},
}

// TestLoopsOverLongElements checks that a loop's batches are bounded in bytes, and that they neither end it early nor
// hide writes from it.
func TestLoopsOverLongElements(t *testing.T) {
	testenv.Slow(t)
	for name, open := range longLoops {
		t.Run(name, func(t *testing.T) {
			s := store.New(store.Options{})
			defer func() { require.NoError(t, s.Close()) }()
			checkLongLoop(t, open(s), 100, 1<<20, 16<<20)
		})
	}
}

// A remote loop does not know the size of its elements until the first reply.
func TestRemoteLoopsOverLongElements(t *testing.T) {
	testenv.Slow(t)
	for _, name := range []string{"list", "sorted set", "hash", "stream"} {
		t.Run(name, func(t *testing.T) {
			s := remote.New(remote.Options{Addresses: []string{redistest.New(t, redistest.Options{}).Addr()}})
			defer func() { require.NoError(t, s.Close()) }()
			checkLongLoop(t, longLoops[name](s), 200, 64<<10, 12<<20)
		})
	}
}

// checkLongLoop adds n elements of the given size to c. Each of its loops must yield them once, and must allocate less
// than limit for any one.
func checkLongLoop(t *testing.T, c longLoop, n, size int, limit int64) {
	padding := strings.Repeat(".", size-3)
	element := func(i int) string { return fmt.Sprintf("%03d", i) + padding }
	for i := range n {
		require.NoError(t, c.add(element(i)))
	}
	if c.write == nil {
		c.write = c.add
	}
	for name, all := range c.loops {
		next, stop := iter.Pull2(all)
		seen := map[int]bool{}
		for len(seen) < n {
			var v string
			var err error
			var ok bool
			require.Less(t, testenv.Allocated(func() { v, err, ok = next() }), limit, name)
			require.True(t, ok, "%s must not end after %d elements", name, len(seen))
			require.NoError(t, err, name)
			i := must(strconv.Atoi(v[:3]))
			require.True(t, len(v) == size && !seen[i], "%s must yield element %d once and complete", name, i)
			seen[i] = true

			if len(seen)%5 == 1 {
				require.NoError(t, c.write(element((i+37)%n)))
			}
		}
		if name != "Follow" {
			_, _, ok := next()
			require.False(t, ok, "%s must end", name)
		}
		stop()
	}
}
