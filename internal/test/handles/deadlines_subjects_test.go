package handles

import (
	"context"
	"errors"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/limiter"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

// A record is stored in MessagePack. As a member, it makes a call that misses check a sample of the collection.
type record struct {
	Name string `redis:"name"`
	N    int64  `redis:"n"`
}

var record1, record2 = record{"a", 1}, record{"b", 2}

// commonValues returns the candidates for the arguments of all subjects. A type without any gets its zero value.
func commonValues() []any {
	return []any{
		true, 1, 0, int64(1), int64(2), 0.25, 0.5, "a", "b", []byte("bytes"), record1, record2,
		time.Hour, time.Now().Add(time.Hour), types.After(time.Hour),
		types.Front, types.Circle(1e6), types.ByScore(types.MinScore(), types.MaxScore()),
	}
}

func subjectOf[T any](variant string, create func(t *testing.T, s *store.Store) fixture) subject {
	return subject{reflect.TypeFor[T](), variant, create}
}

// handleSubject returns the subject for a handle. fill stores v in a key. The receiver holds the first of values, and a
// handle that is passed as an argument holds the second.
func handleSubject[H, V any](
	variant string, open func(store.DB, string) H, fill func(ctx context.Context, h H, v V) error, values ...V,
) subject {
	return subjectOf[H](variant, func(t *testing.T, s *store.Store) fixture {
		f := fixture{receiver: open(s, "key"), missing: open(s, "missing")}
		require.NoError(t, fill(t.Context(), open(s, "key"), values[0]))
		require.NoError(t, fill(t.Context(), open(s, "other"), values[1]))
		must(s.Expire(t.Context(), "key", 24*time.Hour))
		f.values = []any{values[0], values[1], open(s, "other")}
		return f
	})
}

func errorOf[T any](_ T, err error) error { return err }

func collections[T any](variant string, a, b T) []subject {
	fillList := func(ctx context.Context, l types.List[T], v T) error { return errorOf(l.PushBack(ctx, v, v, v)) }
	fillSet := func(ctx context.Context, s types.Set[T], v T) error { return errorOf(s.Add(ctx, v)) }
	fillZSet := func(ctx context.Context, z types.ZSet[T], v T) error { return errorOf(z.Add(ctx, v, 7)) }
	fillGeo := func(ctx context.Context, g types.Geo[T], v T) error {
		return errorOf(g.Add(ctx, types.Location[T]{Member: v}))
	}
	fillHash := func(ctx context.Context, h types.Hash[T, int64], field T) error {
		must(h.Set(ctx, field, 7))
		return errorOf(h.ExpireFields(ctx, 24*time.Hour, 0, field))
	}
	fillString := func(ctx context.Context, s types.String[T], v T) error { return s.Set(ctx, v) }
	return []subject{
		handleSubject(variant, types.NewList[T], fillList, a, b),
		handleSubject(variant, types.NewSet[T], fillSet, a, b),
		handleSubject(variant, types.NewZSet[T], fillZSet, a, b),
		handleSubject(variant, types.NewGeo[T], fillGeo, a, b),
		handleSubject(variant, types.NewHash[T, int64], fillHash, a, b),
		handleSubject(variant, types.NewString[T], fillString, a, b),
	}
}

func subjects() []subject {
	fillBitmap := func(ctx context.Context, b types.Bitmap, i int64) error { return errorOf(b.SetBit(ctx, i, true)) }
	openField := func(db store.DB, key string) types.BitField { return types.NewBitmap(db, key).Int(0, 8) }
	fillField := func(ctx context.Context, f types.BitField, n int64) error { return errorOf(f.Set(ctx, n)) }
	fillCounter := func(ctx context.Context, c types.Counter, n int64) error { return c.Set(ctx, n) }
	fillFilter := func(ctx context.Context, f types.BloomFilter[string], v string) error { return errorOf(f.Add(ctx, v)) }
	fillLog := func(ctx context.Context, h types.HyperLogLog[string], v string) error { return errorOf(h.Add(ctx, v)) }
	fillDocument := func(ctx context.Context, d types.Document[[]int], v []int) error { return d.Set(ctx, v) }

	all := append(collections("", "a", "b"), collections("of structs", record1, record2)...)
	return append(all,
		handleSubject("", types.NewBitmap, fillBitmap, 3, 4),
		handleSubject("", openField, fillField, 3, 4),
		handleSubject("", types.NewCounter, fillCounter, 3, 4),
		handleSubject("", types.NewBloomFilter[string], fillFilter, "a", "b"),
		handleSubject("", types.NewHyperLogLog[string], fillLog, "a", "b"),
		handleSubject("", types.NewDocument[[]int], fillDocument, []int{1}, []int{2}),
		subjectOf[*store.Store]("", storeFixture),
		subjectOf[types.Struct[record]]("", structFixture),
		subjectOf[types.Stream[string]]("", func(t *testing.T, s *store.Store) fixture {
			f, _ := streamFixture(t, s)
			return f
		}),
		subjectOf[types.Group[string]]("", func(t *testing.T, s *store.Store) fixture {
			f, _ := streamFixture(t, s)
			f.receiver = types.NewStream[string](s, "key").Group("group")
			f.missing = types.NewStream[string](s, "key").Group("missing")
			return f
		}),
		subjectOf[types.Message[string]]("", func(t *testing.T, s *store.Store) fixture {
			_, m := streamFixture(t, s)
			time.Sleep(time.Second) // so that Keep changes the idle time
			return fixture{receiver: m}
		}),
		subjectOf[*types.Cache[string, int64]]("", cacheFixture),
		subjectOf[*table.Table[int64, record]]("", tableFixture),
		subjectOf[*queue.Queue[string]]("", queueFixture),
		subjectOf[*limiter.Limiter]("", limiterFixture),
	)
}

func storeFixture(t *testing.T, s *store.Store) fixture {
	must(types.NewList[string](s, "key").PushBack(t.Context(), "2", "1"))
	must(s.Expire(t.Context(), "key", 24*time.Hour))
	payload, _, err := s.DumpKey(t.Context(), "key")
	require.NoError(t, err)
	return fixture{receiver: s, values: []any{"key", "missing", payload}}
}

func structFixture(t *testing.T, s *store.Store) fixture {
	h := types.NewStruct[record](s, "key")
	require.NoError(t, h.Set(t.Context(), record1))
	must(h.Expire(t.Context(), 24*time.Hour))
	return fixture{receiver: h, values: []any{"n"}}
}

// streamFixture returns a stream with three entries. Its group has acknowledged the first, and delivered the second,
// which streamFixture also returns, to the consumer "a".
func streamFixture(t *testing.T, s *store.Store) (fixture, types.Message[string]) {
	stream := types.NewStream[string](s, "key")
	var ids []types.EntryID
	for _, v := range []string{"first", "second", "third"} {
		ids = append(ids, must(stream.Add(t.Context(), v)))
	}
	must(stream.Expire(t.Context(), 24*time.Hour))
	must(stream.Group("group").Create(t.Context(), types.EntryID{}))

	var pending types.Message[string]
	for m, err := range stream.Group("group").Messages(t.Context(), "a") {
		require.NoError(t, err)
		pending = m
		if m.ID == ids[1] {
			break
		}
		must(m.Ack(t.Context()))
	}
	return fixture{receiver: stream, missing: types.NewStream[string](s, "missing"), values: []any{ids[1], ids[0]}}, pending
}

func cacheFixture(t *testing.T, s *store.Store) fixture {
	c := must(types.NewCache(s, types.CacheOptions[string, int64]{InvalidationTopic: "topic"}))
	require.NoError(t, c.Set(t.Context(), "a", 7, 0))
	data := func() any {
		ttl, _, err := c.TTL(t.Context(), "a")
		require.NoError(t, err)
		return []any{must(c.GetMany(t.Context(), "a", "b")), ttl > 0}
	}
	return fixture{receiver: c, values: []any{types.ComputeSet}, data: data}
}

var byName = table.NewIndex("name", func(r record) string { return r.Name })

func tableFixture(t *testing.T, s *store.Store) fixture {
	records := must(table.Open[int64](t.Context(), s, "records", byName))
	require.NoError(t, records.Set(t.Context(), 1, record1))

	// The digest would include the counter of IDs, in which a failed Add may leave a gap.
	data := func() any {
		_, expires, err := records.TTL(t.Context(), 1)
		require.NoError(t, err)
		return []any{must(records.Values(t.Context(), byName)), expires}
	}
	rows := []any{types.Pair[int64, record]{Key: 2, Value: record2}, types.Pair[int64, record]{Key: 3, Value: record2}}
	return fixture{receiver: records, values: append(rows, byName), data: data}
}

// queueFixture returns a queue with a dead letter and a waiting job.
func queueFixture(t *testing.T, s *store.Store) fixture {
	q := queue.New[string](s, "jobs", queue.Options{OnError: func(error) {}})
	dead := must(q.Add(t.Context(), "dead"))
	bury(t, q)
	waiting := must(q.Add(t.Context(), "waiting"))
	return fixture{receiver: q, values: []any{waiting, dead, queue.Ready}, data: countsOf(t, q)}
}

// bury makes dead letters of the ready jobs of q.
func bury(t *testing.T, q *queue.Queue[string]) {
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		synctest.Wait()
		cancel()
	}()
	fail := func(context.Context, queue.Job[string]) error { return queue.Permanent(errors.New("failed")) }
	require.NoError(t, q.Run(ctx, 1, fail))
}

func countsOf(t *testing.T, q *queue.Queue[string]) func() any {
	return func() any {
		stats := must(q.Stats(t.Context()))
		return []any{stats.Ready, stats.Delayed, stats.Dead, stats.Paused}
	}
}

func limiterFixture(t *testing.T, s *store.Store) fixture {
	l := must(limiter.New(s, "limit:", limiter.Limit{Rate: 1, Per: time.Hour, Burst: 5}))
	return fixture{receiver: l, data: func() any { return must(l.AllowN(t.Context(), "a", 0)).Remaining }}
}
