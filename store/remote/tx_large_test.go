package remote_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/storetest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

// large holds a handle of each type.
type large struct {
	hash   types.Hash[string, int]
	set    types.Set[string]
	zset   types.ZSet[string]
	list   types.List[string]
	other  types.List[string]
	text   types.String[string]
	bits   types.Bitmap
	stream types.Stream[string]
}

func largeIn(db store.DB) large {
	return large{
		types.NewHash[string, int](db, "hash"), types.NewSet[string](db, "set"), types.NewZSet[string](db, "zset"),
		types.NewList[string](db, "list"), types.NewList[string](db, "other"), types.NewString[string](db, "text"),
		types.NewBitmap(db, "text"), types.NewStream[string](db, "stream"),
	}
}

// fill gives each key n elements. The first 50 entries of the stream are pending for consumer c of group g.
func (l large) fill(t testing.TB, n int) {
	ctx := t.Context()
	names, pairs, scored := make([]string, n), make([]types.Pair[string, int], n), make([]types.Scored[string], n)
	for i := range n {
		names[i] = strconv.Itoa(i) + "-element"
		pairs[i], scored[i] = types.Pair[string, int]{Key: names[i], Value: i}, types.Scored[string]{Member: names[i], Score: float64(i / 3)}
		require.NoError(t, l.stream.AddAs(ctx, types.EntryID{Ms: uint64(i + 1)}, names[i]))
	}
	must(l.hash.SetMany(ctx, pairs...))
	must(l.set.Add(ctx, names...))
	must(l.zset.AddMany(ctx, scored...))
	must(l.list.PushBack(ctx, names...))
	must(l.other.PushBack(ctx, names...))
	require.NoError(t, l.text.Set(ctx, fmt.Sprint(names)))
	must(l.stream.Group("g").Create(ctx, types.EntryID{}))
	for m, err := range l.stream.Group("g").Messages(ctx, "c") {
		if must(m, err).ID.Ms == 50 {
			break
		}
	}
}

// touch makes one random call that concerns a few elements, and returns its results.
func (l large) touch(ctx context.Context, r *rand.Rand, n int) string {
	i, few := r.Int64N(int64(n+5)), 1+r.Int64N(4)
	if r.IntN(2) == 0 { // most calls should hit elements that earlier calls changed
		i %= 12
	}
	name, id, score := fmt.Sprint(i, "-element"), types.EntryID{Ms: uint64(i)}, float64(i/3+few-2)
	scores, group := types.ByScore(types.Excl(score-1), types.Incl(score+1)), l.stream.Group("g")
	show := fmt.Sprintln
	calls := []func() string{
		func() string { return show(l.hash.Set(ctx, name, int(few))) },
		func() string { return show(l.hash.Add(ctx, name, few)) },
		func() string { return show(l.hash.Get(ctx, name)) },
		func() string { return show(l.hash.Remove(ctx, name, name)) },
		func() string { return show(l.hash.Len(ctx)) },
		func() string { return show(l.set.Add(ctx, name)) },
		func() string { return show(l.set.Remove(ctx, name)) },
		func() string { return show(l.set.Contains(ctx, name)) },
		func() string { return show(l.set.Len(ctx)) },
		func() string { return show(l.zset.Add(ctx, name, score)) },
		func() string { return show(l.zset.Incr(ctx, name, float64(r.IntN(n/3)))) },
		func() string { return show(l.zset.Remove(ctx, name)) },
		func() string { return show(l.zset.RankScore(ctx, name)) },
		func() string { return show(l.zset.RevRank(ctx, name)) },
		func() string { return show(l.zset.Range(ctx, types.ByRank(i, i+few))) },
		func() string { return show(l.zset.Range(ctx, types.ByRank(i, i+few).Reverse())) },
		func() string { return show(l.zset.Range(ctx, scores.Limit(1, few))) },
		func() string { return show(l.zset.Range(ctx, scores.Reverse().Limit(1, few))) },
		func() string { return show(l.zset.Count(ctx, scores)) },
		func() string {
			return show(l.zset.RemoveRange(ctx, types.ByScore(types.Incl(score), types.Incl(score))))
		},
		func() string { return show(l.zset.RemoveRange(ctx, types.ByRank(i, i))) },
		func() string { return show(l.zset.PopMinN(ctx, few)) },
		func() string { return show(l.zset.WaitPopMax(ctx)) },
		func() string { return show(l.list.PushFront(ctx, name, "x")) },
		func() string { return show(l.list.PushBack(ctx, name, "y")) },
		func() string { return show(l.list.PopBackN(ctx, few)) },
		func() string { return show(l.list.WaitPopFront(ctx)) },
		func() string { return show(l.list.Set(ctx, i, "z")) },
		func() string { return show(l.list.Index(ctx, -i)) },
		func() string { return show(l.list.Range(ctx, i, i+few)) },
		func() string { return show(l.list.Trim(ctx, few%2, -few)) },
		func() string { return show(l.other.Move(ctx, l.list, types.Front, types.Back)) },
		func() string { return show(l.bits.SetBit(ctx, i, few > 2)) },
		func() string { return show(l.bits.Bit(ctx, i)) },
		func() string { return show(l.bits.Int(i, 13).Add(ctx, few)) },
		func() string { return show(l.text.AppendBytes(ctx, []byte(name))) },
		func() string { return show(l.text.ReadBytes(ctx, -few-20, -few)) },
		func() string { return show(l.text.Expire(ctx, time.Hour)) },
		func() string { return show(l.stream.AddAs(ctx, types.EntryID{Ms: uint64(n) + uint64(i)}, name)) },
		func() string { return show(l.stream.Remove(ctx, id, id)) },
		func() string { return show(l.stream.Len(ctx)) },
		func() string { return show(l.stream.Range(ctx, id, types.LastID, few)) },
		func() string { return show(firstOf(l.stream.Backward(ctx))) },
		func() string { return show(group.Ack(ctx, id)) },
		func() string { return show(len(must(group.Pending(ctx, id, types.LastID, 40)))) },
	}
	which := r.IntN(len(calls))
	return fmt.Sprint("call ", which, " of ", i, " ", few, ": ", calls[which]())
}

// countReads makes a store whose options are o count the bytes that it receives.
func countReads(o *remote.Options) *atomic.Int64 {
	n := new(atomic.Int64)
	o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		return readCounter{c, n}, err
	}
	return n
}

type readCounter struct {
	net.Conn
	n *atomic.Int64
}

func (c readCounter) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.n.Add(int64(n))
	return n, err
}

// TestUpdateTouchesElementsOfLargeKeys forbids the download of any key, and compares with a local store.
func TestUpdateTouchesElementsOfLargeKeys(t *testing.T) {
	testenv.Sequential(t)
	testenv.Slow(t)
	t.Parallel()
	const n = 1500
	here, far := local(t), open(t, remote.Options{MaxTxKeySize: 4096}, oracle.StartRedis(t))
	largeIn(here).fill(t, n)
	largeIn(far).fill(t, n)
	seeds := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	for range testenv.Short(30, 10) {
		from := seeds.Uint64()
		run := func(s *store.Store) (lines []string) {
			require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				lines = nil
				for r, l := rand.New(rand.NewPCG(from, 0)), largeIn(tx); len(lines) < 200; {
					lines = append(lines, l.touch(ctx, r, n))
				}
				return nil
			}))
			return lines
		}
		require.Equal(t, run(here), run(far))
	}
	require.Equal(t, storetest.Contents(t, here), storetest.Contents(t, far))
}

func TestUpdateReceivesFewBytes(t *testing.T) {
	testenv.Sequential(t)
	testenv.Slow(t)
	t.Parallel()
	var o remote.Options
	received := countReads(&o)
	s := open(t, o, oracle.StartRedis(t))
	n := testenv.Short(20000, 2000) // each key is several times as large as the limit below
	largeIn(s).fill(t, n)
	m := must(firstOf(largeIn(s).stream.Group("g").Messages(t.Context(), "c")))
	for name, fn := range map[string]func(context.Context, *store.Tx, large){
		"ack": func(ctx context.Context, tx *store.Tx, _ large) {
			require.True(t, must(m.In(tx).Keep(ctx)) && must(m.In(tx).Ack(ctx)))
		},
		"add":  func(ctx context.Context, _ *store.Tx, l large) { must(l.stream.AddCapped(ctx, 30000, "x")) },
		"hash": func(ctx context.Context, _ *store.Tx, l large) { must(l.hash.Add(ctx, "7-element", 1)) },
		"pop": func(ctx context.Context, _ *store.Tx, l large) {
			popped := append(must(l.set.PopN(ctx, 2)), value(l.set.Pop(ctx)))
			require.Equal(t, []bool{false, false, false}, must(l.set.ContainsEach(ctx, popped...)))
			require.EqualValues(t, n-3, must(l.set.Len(ctx)))
		},
		"messages": func(ctx context.Context, _ *store.Tx, l large) {
			next := must(firstOf(l.stream.Group("g").Messages(ctx, "other")))
			require.True(t, next.ID.Ms == 51 && must(next.Ack(ctx)))
		},
		"store": func(ctx context.Context, tx *store.Tx, l large) {
			require.Zero(t, must(l.zset.StoreUnion(ctx, types.CombineOptions{}, types.NewZSet[string](tx, "none"))))
		},
		"rename": func(ctx context.Context, tx *store.Tx, l large) {
			must(l.other.PushFront(ctx, "first"))
			require.NoError(t, tx.Rename(ctx, "other", "list"))
			require.Equal(t, []string{"first", "0-element"}, must(l.list.PopFrontN(ctx, 2)))
		},
	} {
		before := received.Load()
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			fn(ctx, tx, largeIn(tx))
			return nil
		}))
		t.Logf("%s: %d bytes", name, received.Load()-before)
		require.Less(t, received.Load()-before, int64(5000), name)
	}
	require.EqualValues(t, n-3, must(largeIn(s).set.Len(t.Context())))
	require.EqualValues(t, n-1, must(largeIn(s).list.Len(t.Context())))
}

func TestUpdateNamesKeyThatIsTooLarge(t *testing.T) {
	t.Parallel()
	s := open(t, remote.Options{MaxTxKeySize: 10000}, oracle.StartRedis(t))
	largeIn(s).fill(t, 3000)
	err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		h := largeIn(tx).hash
		require.Len(t, must(h.Entries(ctx)), 3000, "a large key must be readable until the transaction writes it")
		must(h.Set(ctx, "new", 1))
		_, err := h.Entries(ctx)
		return err
	})
	require.ErrorIs(t, err, remote.ErrTooLarge)
	require.ErrorContains(t, err, `hash "hash"`)
	require.ErrorContains(t, err, "MaxTxKeySize")
	require.False(t, must(largeIn(s).hash.Has(t.Context(), "new")))
}

// TestMessagesInUpdateSameAsLocal runs random consumer loops in transactions. Idle times are either zero or an hour.
func TestMessagesInUpdateSameAsLocal(t *testing.T) {
	testenv.Sequential(t)
	testenv.Slow(t)
	t.Parallel()
	hereClock, farClock := redistest.NewClock(time.Time{}), redistest.NewClock(time.Time{})
	here := store.New(store.Options{Clock: hereClock})
	defer func() { require.NoError(t, here.Close()) }()
	server := redistest.New(t, redistest.Options{Store: store.Options{Clock: farClock}})
	far := open(t, remote.Options{Dial: server.Dial}, server.Addr())
	largeIn(here).fill(t, 400)
	largeIn(far).fill(t, 400)
	seeds := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	for i := range testenv.Short(150, 50) {
		from := seeds.Uint64()
		run := func(s *store.Store) (lines []string) {
			require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				lines = consume(ctx, rand.New(rand.NewPCG(from, 0)), largeIn(tx).stream)
				return nil
			}))
			return append(lines, storetest.ValueOf(t.Context(), s, "stream"))
		}
		require.Equal(t, run(here), run(far), "transaction %d", i)
		if i%10 == 0 {
			hereClock.Advance(time.Hour)
			farClock.Advance(time.Hour)
		}
	}
}

// consume receives a few messages in one or two loops, and handles each in a random way.
func consume(ctx context.Context, r *rand.Rand, stream types.Stream[string]) (lines []string) {
	for range 1 + r.IntN(2) {
		g := stream.Group("g")
		if r.IntN(2) == 0 {
			g = g.Retry(time.Minute, r.Int64N(4))
		}
		for m, err := range g.Messages(ctx, fmt.Sprint("consumer", r.IntN(8))) {
			if lines = append(lines, fmt.Sprintln(m.Entry, err)); err != nil {
				break
			}
			switch r.IntN(12) {
			case 0:
				lines = append(lines, fmt.Sprintln(stream.Remove(ctx, m.ID)))
			case 1:
				lines = append(lines, fmt.Sprintln(g.Pending(ctx, m.ID, m.ID, 1)))
			case 2, 3, 4:
				lines = append(lines, fmt.Sprintln(m.Keep(ctx)))
			case 5, 6, 7, 8, 9:
				lines = append(lines, fmt.Sprintln(m.Ack(ctx)), fmt.Sprintln(m.Keep(ctx)))
			}
			if r.IntN(4) == 0 {
				break
			}
		}
	}
	return lines
}
