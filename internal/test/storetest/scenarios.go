package storetest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

// A Scenario makes a sequence of related calls and records their results with note.
type Scenario func(ctx context.Context, s *store.Store, note func(...any))

// CompareScenarios checks that fixed scenarios have the same results on both stores.
func CompareScenarios(t *testing.T, here, far *store.Store) {
	for name, story := range scenarios {
		require.Equal(t, RunScenario(t, story, here), RunScenario(t, story, far), name)
	}
}

// RunScenario flushes s, runs f on it, and returns the results that f recorded.
func RunScenario(t *testing.T, f Scenario, s *store.Store) (notes []string) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.NoError(t, s.Flush(ctx))
	f(ctx, s, func(results ...any) {
		for i, r := range results {
			if err, ok := r.(error); ok {
				results[i] = kindOf(err)
			}
		}
		notes = append(notes, fmt.Sprintln(results...))
	})
	return notes
}

func collect[T any](all iter.Seq2[T, error]) (list []T) {
	for v, err := range all {
		list = append(list, must(v, err))
	}
	return list
}

func firstOf[T any](all iter.Seq2[T, error]) (v T, err error) {
	for v, err = range all {
		break
	}
	return v, err
}

// NoteReleases passes a message between consumers in every way that counts a delivery.
func NoteReleases(ctx context.Context, g types.Group[int], note func(...any)) {
	next := func(g types.Group[int], consumer string) types.Message[int] {
		m := must(firstOf(g.Messages(ctx, consumer)))
		note(m.Entry, m.Tries)
		return m
	}
	m := next(g, "ada")
	note(must(m.Release(ctx)), must(m.Release(ctx)), must(m.Keep(ctx)), must(m.Ack(ctx)))
	next(g, "bob")
	next(g, "bob")
	m = next(g.Retry(time.Hour, 4), "bob")
	note(must(m.Release(ctx)), must(m.Ack(ctx)))
	for m, err := range g.Messages(ctx, "bob") {
		note(m.Entry, m.Tries, err)
		if m.Tries > 1 {
			break
		}
		note(m.Release(ctx))
	}
	note(g.Lag(ctx))
	for _, c := range must(g.Consumers(ctx)) {
		note(c.Name, c.Pending)
	}
}

var scenarios = map[string]Scenario{
	"deleting by pattern": DeleteMatching,
	"deleting by prefix":  deletePrefix,
	"long loops": func(ctx context.Context, s *store.Store, note func(...any)) {
		z := types.NewZSet[string](s, "z")
		h := types.NewHash[string, int](s, "h")
		l := types.NewList[int](s, "l")
		var pairs []types.Pair[string, int]
		for i := range 400 {
			pairs = append(pairs, types.Pair[string, int]{Key: fmt.Sprint("k", string(rune(i))), Value: i})
			must(z.Add(ctx, pairs[i].Key, float64(i/300)))
			must(l.PushBack(ctx, i))
		}
		note(h.SetMany(ctx, pairs...))
		note(types.SetMany(ctx, s, pairs...))
		keys := slices.Compact(slices.Sorted(slices.Values(collect(s.Scan(ctx, store.ScanOptions{Match: "k*"})))))
		note(types.GetMany[int](ctx, s, keys...))
		note(keys, must(s.Len(ctx)), len(must(s.Keys(ctx, "*"))), len(collect(h.ScanFields(ctx, ""))), len(collect(z.Scan(ctx, ""))))
		note(collect(z.All(ctx)), collect(z.Backward(ctx)), collect(l.Backward(ctx)))
		for m, err := range z.All(ctx) { // the iteration continues from a removed member
			note(z.Remove(ctx, must(m, err).Member))
		}
		note(z.AddMany(ctx, types.Scored[string]{Member: "a"}, types.Scored[string]{Member: "b"}))
		note(z.Range(ctx, types.ByMember(types.ExclMember("a"), types.InclMember("c"))))
	},
	"scans with a prefix": func(ctx context.Context, s *store.Store, note func(...any)) {
		prefixes := []string{"a", "a*", "a?", "a[b]", "a[", `a\`, "a\xff", "{a}", "{a*}"}
		for _, prefix := range prefixes {
			note(types.NewString[int](s, prefix+"1").Set(ctx, 1))
			note(types.NewList[int](s, prefix+"b2").PushBack(ctx, 2))
		}
		for _, prefix := range prefixes {
			for _, o := range []store.ScanOptions{{}, {Match: "*1"}, {Type: store.ListType}} {
				o.Prefix = prefix
				note(slices.Compact(slices.Sorted(slices.Values(collect(s.Scan(ctx, o))))))
			}
		}
	},
	"payloads and TTLs": func(ctx context.Context, s *store.Store, note func(...any)) {
		must(types.NewList[string](s, "from").PushBack(ctx, "a"))
		payload := value(s.DumpKey(ctx, "from"))
		note(s.RestoreKey(ctx, "to", payload, store.RestoreOptions{Deadline: later}))
		note(s.RestoreKey(ctx, "to", payload, store.RestoreOptions{}))
		note(s.RestoreKey(ctx, "bad", payload[1:], store.RestoreOptions{}))
		note(s.Expire(ctx, "to", time.Hour, store.IfLonger))
		note(s.Expire(ctx, "to", time.Hour, store.IfSooner, store.IfTTL))
	},
	"waiting": func(ctx context.Context, s *store.Store, note func(...any)) {
		l := types.NewList[string](s, "l")
		st := types.NewStream[string](s, "s")
		brief, cancel := context.WithTimeout(ctx, 30*time.Millisecond)
		defer cancel()
		note(l.WaitPopFront(brief))
		done := make(chan struct{})
		time.AfterFunc(10*time.Millisecond, func() {
			defer close(done)
			must(l.PushBack(ctx, "a"))
			must(0, st.AddAs(ctx, types.EntryID{Ms: 1}, "b"))
		})
		note(l.WaitPopFront(ctx))
		note(firstOf(st.Follow(ctx, types.EntryID{})))
		<-done
		brief, cancel = context.WithTimeout(ctx, 30*time.Millisecond)
		defer cancel()
		note(firstOf(st.Follow(brief, types.LastID)))
	},
	"groups": func(ctx context.Context, s *store.Store, note func(...any)) {
		st := types.NewStream[int](s, "s")
		g := st.Group("g")
		_, err := firstOf(g.Messages(ctx, "ada"))
		note(err)
		note(g.Create(ctx, types.EntryID{}))
		for i := range 3 {
			note(st.AddAs(ctx, types.EntryID{Ms: uint64(i + 1)}, i))
		}
		left := must(firstOf(g.Messages(ctx, "ada")))
		note(left.Keep(ctx))
		<-time.After(5 * time.Millisecond)
		taken := must(firstOf(g.Retry(time.Millisecond, 2).Messages(ctx, "bob")))
		next := must(firstOf(g.Retry(time.Millisecond, 2).Messages(ctx, "bob"))) // the first message has reached its delivery limit
		note(left.Tries, taken.Tries, left.Entry, taken.Entry, next.Entry, must(left.Keep(ctx)), must(left.Ack(ctx)), must(next.Ack(ctx)))
		for _, p := range must(g.Pending(ctx, types.EntryID{}, types.LastID, 0)) {
			note(p.ID, p.Consumer, p.Tries)
		}
	},
	"released messages": func(ctx context.Context, s *store.Store, note func(...any)) {
		st := types.NewStream[int](s, "s")
		g := st.Group("g")
		note(g.Create(ctx, types.EntryID{}))
		for i := range 12 {
			note(st.AddAs(ctx, types.EntryID{Ms: uint64(i + 1)}, i))
		}
		NoteReleases(ctx, g, note)
		note(st.TrimAcknowledged(ctx))
		note(st.Group("late").Create(ctx, types.EntryID{Ms: 9}))
		note(g.Rewind(ctx, types.LastID))
		note(g.DeleteConsumer(ctx, "bob"))
		note(st.TrimAcknowledged(ctx))
		note(st.Group("late").Lag(ctx))
	},
	"a long lag": func(ctx context.Context, s *store.Store, note func(...any)) {
		st := types.NewStream[int](s, "s")
		note(st.Group("g").Create(ctx, types.EntryID{}))
		note(script.New[int]("for i = 1, 3500 do redis.call('XADD', KEYS[1], i, 'value', i) end").Run(ctx, s, script.Keys(st)))
		note(must(firstOf(st.Group("g").Messages(ctx, "ada"))).Entry)
		note(st.Group("g").Lag(ctx))
		for _, after := range []uint64{200, 1500, 2400} { // the server does not know the lag of these
			note(nil, st.Group("g").Rewind(ctx, types.EntryID{Ms: after}))
			note(st.Group("g").Lag(ctx))
		}
		trimmed := st.Group("trimmed")
		note(trimmed.Create(ctx, types.EntryID{}))
		note(must(firstOf(trimmed.Messages(ctx, "ada"))).Entry)
		note(st.Trim(ctx, 2000))
		for _, consumer := range []string{"bob", "cy", "di"} {
			note(must(firstOf(trimmed.Messages(ctx, consumer))).Entry)
			note(trimmed.Lag(ctx))
		}
	},
	"many keys with a TTL": func(ctx context.Context, s *store.Store, note func(...any)) {
		keys := []string{"{a}1", "b", "{a}2", "c"}
		var pairs []types.Pair[string, []int]
		for i, key := range keys {
			pairs = append(pairs, types.Pair[string, []int]{Key: key, Value: []int{i}})
		}
		for _, e := range []types.Expiry{types.After(0), types.At(later), types.KeepTTL(), {}} {
			note(types.SetManyWith(ctx, s, types.JSON[[]int]{}, e, pairs...))
			note(types.GetManyWith(ctx, s, types.JSON[[]int]{}, keys...))
			for _, key := range keys {
				note(s.ExpireTime(ctx, key))
			}
		}
	},
	"messages": func(ctx context.Context, s *store.Store, note func(...any)) {
		topic := types.NewTopic[int](s, "news")
		heard := topic.Subscribe(ctx)
		note(topic.Subscribers(ctx))
		note(topic.Publish(ctx, 7))
		note(firstOf(heard))
		all := types.NewTopics[int](s, "s*").Subscribe(ctx)
		must(types.NewTopic[int](s, "sports").Publish(ctx, 8))
		note(firstOf(all))
	},
	"scripts": func(ctx context.Context, s *store.Store, note func(...any)) {
		add := script.New[[]int]("return {redis.call('INCRBY', KEYS[1], ARGV[1]), 5}")
		must(types.NewList[string](s, "l").PushBack(ctx, "a"))
		for _, key := range []string{"n", "n", "l"} {
			note(add.Run(ctx, s, []string{key}, 3))
		}
		var e *script.Error
		_, err := script.New[int]("return redis.error_reply('MINE no')").Run(ctx, s, nil)
		note(errors.As(err, &e) && e.Code == "MINE" && e.Text == "no")
	},
	"watching": func(ctx context.Context, s *store.Store, note func(...any)) {
		stock := types.NewCounter(s, "{a}stock")
		log := types.NewList[int64](s, "{a}log")
		topic := types.NewTopic[int64](s, "sold")
		note(stock.SetWith(ctx, 1, types.SetOptions{Expiry: types.At(later)}))
		note(log.PushBack(ctx, 8, 9))
		heard := topic.Subscribe(ctx)
		sell := func(ctx context.Context, tx *store.Tx) error {
			left, _ := stock.In(tx).Decr(ctx)
			_, _, _ = log.In(tx).InsertAfter(ctx, 8, left) // this key is not watched
			_, _ = topic.In(tx).Publish(ctx, left)
			if left < 0 {
				return store.ErrCount
			}
			return nil
		}
		for _, disturbed := range []bool{true, false, false, false} {
			w := must(s.Watch(ctx, stock.Key()))
			if disturbed {
				must(stock.Incr(ctx))
			}
			note(w.Changed(), w.Update(ctx, sell), w.Update(ctx, sell))
			w.Close()
			note(value(stock.Get(ctx)), must(log.Range(ctx, 0, -1)), value(s.ExpireTime(ctx, stock.Key())))
		}
		note(firstOf(heard))
	},
}
