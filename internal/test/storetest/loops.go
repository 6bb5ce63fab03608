package storetest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// loopLength is the length of the collections, which take several batches.
const loopLength = 600

// The keys of the loops, which have the same hash tag.
const (
	loopKey  = "{k}"
	spareKey = "{k}spare"
	roundKey = "{k}round"
)

// A loopTest is one loop whose body writes at random.
type loopTest struct {
	*testing.T
	random *rand.Rand
	ctx    context.Context
	db     store.DB     // of the loop
	writer *store.Store // of its body; nil if the loop is in a transaction
}

// CheckLoops runs loops over lists, sorted sets and tables on reader, whose bodies write at random through writer. Every
// third round runs in a transaction instead. The stores must have the same data, but reader may lag.
func CheckLoops(t *testing.T, reader, writer *store.Store, rounds int) {
	for name, prepare := range map[string]func(*testing.T, *store.Store) func(loopTest){
		"list": prepareListLoop, "sorted set": prepareZSetLoop, "table": prepareTableLoop,
	} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			r := testenv.Rand(t, 0)
			for round := range rounds {
				require.NoError(t, writer.Flush(ctx))
				run := prepare(t, writer)
				awaitWrites(t, reader, writer)
				if round%3 != 0 {
					run(loopTest{t, r, ctx, reader, writer})
					continue
				}
				require.NoError(t, reader.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
					run(loopTest{t, r, ctx, tx, nil})
					return nil
				}))
			}
		})
	}
}

// awaitWrites waits until reader has the writes that writer has made to the keys of the loops.
func awaitWrites(t *testing.T, reader, writer *store.Store) {
	mark := rand.Int64()
	require.NoError(t, types.NewString[int64](writer, roundKey).Set(t.Context(), mark))
	require.Eventually(t, func() bool {
		return value(types.NewString[int64](reader, roundKey).Get(t.Context())) == mark
	}, testenv.HangTimeout, time.Millisecond)
}

// A loopWrite changes a collection. It returns the elements that it has removed.
type loopWrite func(ctx context.Context, db store.DB, current int) (removed []int)

// check runs a loop whose body calls a few kinds of writes. The loop must yield the elements from 0 to loopLength-1 in
// the given direction, each once, except that it may omit removed ones. It may also yield added ones, which are greater.
// If ordered is false, any order will do.
func (l loopTest) check(all iter.Seq2[int, error], backward, ordered bool, writes []loopWrite) {
	l.random.Shuffle(len(writes), func(i, j int) { writes[i], writes[j] = writes[j], writes[i] })
	writes = writes[:1+l.random.IntN(3)]
	rarity := []int{1, 10, 150}[l.random.IntN(3)]

	removed := map[int]bool{}
	var yielded []int
	steps := 0
	for v, err := range all {
		require.NoError(l, err)
		steps++
		require.Less(l, steps, 10*loopLength, "the loop must end")
		if v >= loopLength {
			continue
		}
		yielded = append(yielded, v)
		if l.random.IntN(rarity) == 0 {
			for _, gone := range l.write(writes, v) {
				removed[gone] = true
			}
		}
	}

	if backward {
		slices.Reverse(yielded)
	}
	if !ordered {
		slices.Sort(yielded)
	}
	var want []int
	for v := range loopLength {
		if !removed[v] || slices.Contains(yielded, v) {
			want = append(want, v)
		}
	}
	require.Equal(l, want, yielded)
}

// write calls one of writes directly, or two in a transaction that it may roll back.
func (l loopTest) write(writes []loopWrite, current int) (removed []int) {
	pick := func() loopWrite { return writes[l.random.IntN(len(writes))] }
	if l.writer == nil {
		return pick()(l.ctx, l.db, current)
	}
	if l.random.IntN(4) != 0 {
		return pick()(l.ctx, l.writer, current)
	}
	outcome := []error{nil, errRollback}[l.random.IntN(2)]
	err := l.writer.Update(l.ctx, func(ctx context.Context, tx *store.Tx) error {
		removed = append(pick()(ctx, tx, current), pick()(ctx, tx, current)...)
		return outcome
	}, loopKey, spareKey)
	require.Equal(l, outcome, err)
	if err != nil {
		return nil
	}
	return removed
}

func (l loopTest) existing() int { return l.random.IntN(loopLength) }
func (l loopTest) fresh() int    { return loopLength + l.random.IntN(1<<30) }

// ifExists ignores the error of a write to a collection that has become empty.
func (l loopTest) ifExists(err error) {
	if !errors.Is(err, store.ErrNoSuchKey) {
		require.NoError(l, err)
	}
}

// renamed runs change on spareKey, to which it renames the collection meanwhile.
func (l loopTest) renamed(ctx context.Context, db store.DB, change func()) {
	keyspace := db.(interface {
		Rename(ctx context.Context, src, dst string) error
	})
	l.ifExists(keyspace.Rename(ctx, loopKey, spareKey))
	change()
	l.ifExists(keyspace.Rename(ctx, spareKey, loopKey))
}

func mapSeq[T any](all iter.Seq2[T, error], convert func(T) int) iter.Seq2[int, error] {
	return func(yield func(int, error) bool) {
		for v, err := range all {
			if !yield(convert(v), err) {
				return
			}
		}
	}
}

func prepareListLoop(t *testing.T, s *store.Store) func(loopTest) {
	push := script.New[int](`return redis.call('LPUSH', KEYS[1], ARGV[1])`)
	ctx := t.Context()
	elements := make([]int, loopLength)
	for i := range elements {
		elements[i] = i
	}
	must(types.NewList[int](s, loopKey).PushBack(ctx, elements...))

	return func(l loopTest) {
		// edit adapts a write that removes nothing, or only the elements that the list lacks afterward.
		edit := func(change func(ctx context.Context, db store.DB, list types.List[int], current int)) loopWrite {
			return func(ctx context.Context, db store.DB, current int) []int {
				list := types.NewList[int](db, loopKey)
				before := must(list.Range(ctx, 0, -1))
				change(ctx, db, list, current)
				after := must(list.Range(ctx, 0, -1))
				slices.Sort(after)
				return slices.DeleteFunc(before, func(v int) bool {
					_, found := slices.BinarySearch(after, v)
					return found
				})
			}
		}
		type (
			ctxT = context.Context
			list = types.List[int]
		)
		ends := []types.End{types.Front, types.Back}
		writes := []loopWrite{
			edit(func(ctx ctxT, _ store.DB, x list, v int) { must(x.Remove(ctx, 1, v)) }),
			edit(func(ctx ctxT, _ store.DB, x list, _ int) { must(x.Remove(ctx, 0, l.existing())) }),
			edit(func(ctx ctxT, _ store.DB, x list, _ int) { must(x.PushFront(ctx, l.fresh())) }),
			edit(func(ctx ctxT, _ store.DB, x list, _ int) { must(x.PushBack(ctx, l.fresh(), l.fresh())) }),
			edit(func(ctx ctxT, _ store.DB, x list, _ int) { value(x.PopFront(ctx)) }),
			edit(func(ctx ctxT, _ store.DB, x list, _ int) { must(x.PopBackN(ctx, 2)) }),
			edit(func(ctx ctxT, _ store.DB, x list, _ int) { value(x.InsertAfter(ctx, l.existing(), l.fresh())) }),
			edit(func(ctx ctxT, _ store.DB, x list, _ int) { require.NoError(l, x.Trim(ctx, 1, -2)) }),
			edit(func(ctx ctxT, _ store.DB, x list, _ int) {
				value(x.Move(ctx, x, ends[l.random.IntN(2)], ends[l.random.IntN(2)]))
			}),
			edit(func(ctx ctxT, _ store.DB, x list, _ int) { // several elements in one call
				copied := l.fresh()
				for range 3 {
					value(x.InsertBefore(ctx, l.existing(), copied))
				}
				must(x.Remove(ctx, 0, copied))
			}),
			edit(func(ctx ctxT, _ store.DB, x list, _ int) {
				if n := must(x.Len(ctx)); n > 0 {
					require.NoError(l, x.Set(ctx, l.random.Int64N(2*n)-n, l.fresh()))
				}
			}),
			edit(func(ctx ctxT, db store.DB, _ list, _ int) { must(push.Run(ctx, db, []string{loopKey}, l.fresh())) }),
			edit(func(ctx ctxT, db store.DB, _ list, _ int) {
				l.renamed(ctx, db, func() { value(types.NewList[int](db, spareKey).PopFront(ctx)) })
			}),
			edit(func(ctx ctxT, _ store.DB, x list, _ int) {
				all := must(x.Range(ctx, 0, -1))
				slices.Reverse(all)
				must(x.Delete(ctx))
				must(x.PushBack(ctx, all...))
			}),
		}
		if x := types.NewList[int](l.db, loopKey); l.random.IntN(2) == 0 {
			l.check(x.All(l.ctx), false, true, writes)
		} else {
			l.check(x.Backward(l.ctx), true, true, writes)
		}
	}
}

func prepareZSetLoop(t *testing.T, s *store.Store) func(loopTest) {
	rescore := script.New[int](`return redis.call('ZADD', KEYS[1], 'XX', ARGV[1], ARGV[2])`)
	ctx := t.Context()
	members := make([]types.Scored[int], loopLength)
	for i := range members {
		members[i] = types.Scored[int]{Member: i, Score: float64(i)}
	}
	must(types.NewZSet[int](s, loopKey).AddMany(ctx, members...))

	return func(l loopTest) {
		type ctxT = context.Context
		set := func(db store.DB) types.ZSet[int] { return types.NewZSet[int](db, loopKey) }
		by := func() float64 { return float64(l.existing() - loopLength/2) }
		keeping := func(change func(ctx ctxT, db store.DB, current int)) loopWrite {
			return func(ctx ctxT, db store.DB, current int) []int {
				change(ctx, db, current)
				return nil
			}
		}
		writes := []loopWrite{
			keeping(func(ctx ctxT, db store.DB, v int) { must(set(db).Incr(ctx, v, by())) }),
			keeping(func(ctx ctxT, db store.DB, _ int) { must(set(db).Incr(ctx, l.existing(), by())) }),
			keeping(func(ctx ctxT, db store.DB, _ int) { must(set(db).Add(ctx, l.existing(), by())) }),
			keeping(func(ctx ctxT, db store.DB, _ int) { must(set(db).Add(ctx, l.fresh(), by())) }),
			keeping(func(ctx ctxT, db store.DB, _ int) { must(rescore.Run(ctx, db, []string{loopKey}, by(), l.existing())) }),
			keeping(func(ctx ctxT, db store.DB, _ int) {
				must(set(db).StoreUnion(ctx, types.CombineOptions{Weights: []float64{-1}}, set(db)))
			}),
			keeping(func(ctx ctxT, db store.DB, _ int) {
				l.renamed(ctx, db, func() { must(types.NewZSet[int](db, spareKey).Incr(ctx, l.existing(), by())) })
			}),
			keeping(func(ctx ctxT, db store.DB, _ int) { // more members come and go than the set has
				for range 3 {
					v := l.fresh()
					must(set(db).Add(ctx, v, by()))
					must(set(db).Remove(ctx, v))
				}
			}),
			func(ctx ctxT, db store.DB, _ int) []int {
				v := l.existing()
				must(set(db).Remove(ctx, v))
				must(set(db).Add(ctx, v, by()))
				return []int{v}
			},
			func(ctx ctxT, db store.DB, _ int) []int { return []int{value(set(db).PopMax(ctx)).Member} },
		}
		member := func(m types.Scored[int]) int {
			require.True(l, m.Member >= loopLength || m.Score == float64(m.Member), "%v must have its first score", m)
			return m.Member
		}
		if l.random.IntN(2) == 0 {
			l.check(mapSeq(set(l.db).All(l.ctx), member), false, true, writes)
		} else {
			l.check(mapSeq(set(l.db).Backward(l.ctx), member), true, true, writes)
		}
	}
}

func prepareTableLoop(t *testing.T, s *store.Store) func(loopTest) {
	type task struct {
		Due         int
		Uncommitted bool
	}
	byDue := table.NewIndex("due", func(v task) int { return v.Due })
	ctx := t.Context()
	tasks := must(table.OpenWith[int](ctx, s, "tasks", table.Options[task]{Prefix: loopKey}, byDue))
	rows := make([]types.Pair[int, task], loopLength)
	for i := range rows {
		rows[i] = types.Pair[int, task]{Key: i, Value: task{Due: i}}
	}
	require.NoError(t, tasks.InsertMany(ctx, rows...))

	return func(l loopTest) {
		type ctxT = context.Context
		postpone := func(ctx ctxT, db store.DB, id int) []int {
			l.ifExists(tasks.In(db).Update(ctx, id, func(v *task) error {
				v.Due = l.existing()
				return nil
			}))
			return nil
		}
		writes := []loopWrite{
			postpone,
			func(ctx ctxT, db store.DB, _ int) []int { return postpone(ctx, db, l.existing()) },
			func(ctx ctxT, db store.DB, _ int) []int { // a version that is never committed
				id := l.existing()
				old, found, err := tasks.In(db).Get(ctx, id)
				require.NoError(l, err)
				if _, inTx := db.(*store.Tx); found && inTx {
					require.NoError(l, tasks.In(db).Set(ctx, id, task{old.Due, true}))
					require.NoError(l, tasks.In(db).Set(ctx, id, task{Due: l.existing()}))
				}
				return nil
			},
			func(ctx ctxT, db store.DB, _ int) []int {
				require.NoError(l, tasks.In(db).Set(ctx, l.fresh(), task{Due: l.existing()}))
				return nil
			},
			func(ctx ctxT, db store.DB, _ int) []int {
				id := l.existing()
				must(tasks.In(db).Remove(ctx, id))
				return []int{id}
			},
		}

		query := byDue.From(0)
		var dues []int
		backward := l.random.IntN(2) == 0
		if backward {
			query = query.Reverse()
		}
		l.check(mapSeq(tasks.In(l.db).Range(l.ctx, query), func(p types.Pair[int, task]) int {
			require.False(l, p.Value.Uncommitted)
			dues = append(dues, p.Value.Due)
			return p.Key
		}), backward, false, writes)
		if backward {
			slices.Reverse(dues)
		}
		require.True(l, slices.IsSorted(dues), fmt.Sprint(dues))
	}
}
