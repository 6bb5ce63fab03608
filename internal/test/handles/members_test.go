package handles

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// The engine remembers which type has encoded a collection's elements, so that a miss needs no check. These tests change
// collections in ways that outdate that record.

// A newTicket decodes an oldTicket, but has another encoding.
type (
	oldTicket struct{ ID int }
	newTicket struct{ ID, Seat int }
)

// anywhere calls f with the store, or in a transaction that commits, or in one that is rolled back.
func anywhere(t *testing.T, r *rand.Rand, s *store.Store, f func(context.Context, store.DB)) {
	outcome := r.IntN(4)
	if outcome < 2 {
		f(t.Context(), s)
		return
	}
	err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		f(ctx, tx)
		if outcome == 2 {
			return errRollBack
		}
		return nil
	}, "a", "b")
	if !errors.Is(err, errRollBack) {
		require.NoError(t, err)
	}
}

// editList makes a random change to the list "a" or "b". Its errors are those of empty lists and of searches.
func editList[T any](ctx context.Context, r *rand.Rand, db store.DB, v, pivot T) {
	list, other := types.NewList[T](db, "a"), types.NewList[T](db, "b")
	if r.IntN(2) == 0 {
		list, other = other, list
	}
	switch r.IntN(9) {
	case 0:
		_, _ = list.PushBack(ctx, v)
	case 1:
		_, _ = list.PushFrontIfPresent(ctx, v)
	case 2:
		_ = list.Set(ctx, 0, v)
	case 3:
		_, _, _ = list.InsertAfter(ctx, pivot, v)
	case 4:
		_, _, _ = list.Move(ctx, other, types.Front, types.Back)
	case 5:
		_, _ = list.Remove(ctx, 1, v)
	case 6:
		_, _, _ = list.PopFront(ctx)
	case 7:
		_ = list.Trim(ctx, 0, 1)
	case 8:
		_, _ = list.PushFront(ctx, v, pivot)
	}

	// The order of equal elements is certain only if a sample of both ends covers the list.
	_ = list.Trim(ctx, 0, 15)
	_ = other.Trim(ctx, 0, 15)
}

// requireListSearches checks that a search finds the first equal element.
func requireListSearches(t *testing.T, ctx context.Context, list types.List[newTicket]) {
	all, err := list.Range(ctx, 0, -1)
	require.NoError(t, err)
	for id := range 4 {
		i, found, err := list.IndexOf(ctx, newTicket{ID: id})
		want := slices.Index(all, newTicket{ID: id})
		if err != nil || found != (want >= 0) || (found && int(i) != want) {
			t.Fatalf("IndexOf(%d) in %v = %v, %v, %v", id, all, i, found, err)
		}
	}
}

func TestListSearchNoticesOtherWriters(t *testing.T) {
	testenv.Sequential(t)
	r, s := testenv.Rand(t, 0), newStore(t)
	for range testenv.Short(20_000, 4000) {
		anywhere(t, r, s, func(ctx context.Context, db store.DB) {
			if r.IntN(4) == 0 {
				editList(ctx, r, db, oldTicket{r.IntN(4)}, oldTicket{r.IntN(4)})
			} else {
				editList(ctx, r, db, newTicket{ID: r.IntN(4)}, newTicket{ID: r.IntN(4)})
			}
			requireListSearches(t, ctx, types.NewList[newTicket](db, "a"))
			requireListSearches(t, ctx, types.NewList[newTicket](db, "b"))
		})
	}
}

// A keyedCollection is a set, a sorted set or a hash with the key "a".
type keyedCollection struct {
	add, remove func(ctx context.Context, db store.DB, member []byte) error
	members     func(ctx context.Context, db store.DB) ([][]byte, error)
	addTicket   func(ctx context.Context, db store.DB, v newTicket) error
	dropTicket  func(ctx context.Context, db store.DB, v newTicket) error
	miss        func(ctx context.Context, db store.DB) error
}

func keyedCollections() map[string]keyedCollection {
	type ctx = context.Context
	absent := newTicket{ID: -1}
	return map[string]keyedCollection{
		"set": {
			add:     func(c ctx, db store.DB, m []byte) error { return errorOf(types.NewSet[[]byte](db, "a").Add(c, m)) },
			remove:  func(c ctx, db store.DB, m []byte) error { return errorOf(types.NewSet[[]byte](db, "a").Remove(c, m)) },
			members: func(c ctx, db store.DB) ([][]byte, error) { return types.NewSet[[]byte](db, "a").Members(c) },
			addTicket: func(c ctx, db store.DB, v newTicket) error {
				return errorOf(types.NewSet[newTicket](db, "a").Add(c, v))
			},
			dropTicket: func(c ctx, db store.DB, v newTicket) error {
				return errorOf(types.NewSet[newTicket](db, "a").Remove(c, v))
			},
			miss: func(c ctx, db store.DB) error { return errorOf(types.NewSet[newTicket](db, "a").Contains(c, absent)) },
		},
		"zset": {
			add:    func(c ctx, db store.DB, m []byte) error { return errorOf(types.NewZSet[[]byte](db, "a").Add(c, m, 1)) },
			remove: func(c ctx, db store.DB, m []byte) error { return errorOf(types.NewZSet[[]byte](db, "a").Remove(c, m)) },
			members: func(c ctx, db store.DB) (members [][]byte, _ error) {
				all, err := types.NewZSet[[]byte](db, "a").Range(c, types.ByRank(0, -1))
				for _, scored := range all {
					members = append(members, scored.Member)
				}
				return members, err
			},
			addTicket: func(c ctx, db store.DB, v newTicket) error {
				return errorOf(types.NewZSet[newTicket](db, "a").Incr(c, v, 1))
			},
			dropTicket: func(c ctx, db store.DB, v newTicket) error {
				return errorOf(types.NewZSet[newTicket](db, "a").Remove(c, v))
			},
			miss: func(c ctx, db store.DB) error { return errorOf2(types.NewZSet[newTicket](db, "a").Score(c, absent)) },
		},
		"hash": {
			add: func(c ctx, db store.DB, m []byte) error {
				return errorOf(types.NewHash[[]byte, int](db, "a").Set(c, m, 1))
			},
			remove: func(c ctx, db store.DB, m []byte) error {
				return errorOf(types.NewHash[[]byte, int](db, "a").Remove(c, m))
			},
			members: func(c ctx, db store.DB) ([][]byte, error) { return types.NewHash[[]byte, int](db, "a").Fields(c) },
			addTicket: func(c ctx, db store.DB, v newTicket) error {
				return errorOf(types.NewHash[newTicket, int](db, "a").Set(c, v, 1))
			},
			dropTicket: func(c ctx, db store.DB, v newTicket) error {
				return errorOf(types.NewHash[newTicket, int](db, "a").Remove(c, v))
			},
			miss: func(c ctx, db store.DB) error { return errorOf2(types.NewHash[newTicket, int](db, "a").Get(c, absent)) },
		},
	}
}

func encoded[T any](t *testing.T, v T) []byte {
	b, err := types.Strict[T]{}.Append(nil, v)
	require.NoError(t, err)
	return b
}

// requireMissMatchesMembers checks the outcomes that do not depend on the sample: a miss and an addition fail if all
// members are old, and a miss succeeds if none is.
func requireMissMatchesMembers(t *testing.T, ctx context.Context, r *rand.Rand, db store.DB, c keyedCollection) {
	members, err := c.members(ctx, db)
	require.NoError(t, err)
	oldSize := len(encoded(t, oldTicket{}))
	isOld := func(m []byte) bool { return len(m) == oldSize }
	isNew := func(m []byte) bool { return !isOld(m) }
	switch {
	case !slices.ContainsFunc(members, isOld):
		require.NoError(t, c.miss(ctx, db))
	case slices.ContainsFunc(members, isNew):
		_ = c.miss(ctx, db)
	case r.IntN(2) == 0:
		require.ErrorIs(t, c.miss(ctx, db), types.ErrDecode)
	default:
		require.ErrorIs(t, c.addTicket(ctx, db, newTicket{}), types.ErrDecode)
	}
}

func TestMissNoticesOtherWriters(t *testing.T) {
	testenv.Sequential(t)
	for name, c := range keyedCollections() {
		t.Run(name, func(t *testing.T) {
			r, s := testenv.Rand(t, 0), newStore(t)
			for range testenv.Short(10_000, 3000) {
				anywhere(t, r, s, func(ctx context.Context, db store.DB) {
					id := r.IntN(2)
					switch r.IntN(7) {
					case 0:
						require.NoError(t, c.add(ctx, db, encoded(t, oldTicket{id})))
					case 1:
						require.NoError(t, c.add(ctx, db, encoded(t, newTicket{ID: id})))
					case 2, 3:
						require.NoError(t, c.remove(ctx, db, encoded(t, oldTicket{id})))
					case 4:
						require.NoError(t, c.remove(ctx, db, encoded(t, newTicket{ID: id})))
					case 5:
						_ = c.addTicket(ctx, db, newTicket{ID: id}) // it may sample an old member
					case 6:
						_ = c.dropTicket(ctx, db, newTicket{ID: id})
					}
					requireMissMatchesMembers(t, ctx, r, db, c)
				})
			}
		})
	}
}

func TestMissIgnoresExpiredFields(t *testing.T) {
	ctx, now := t.Context(), new(clock)
	s := openStore(t, store.Options{Clock: now})
	hash := types.NewHash[newTicket, int](s, "a")
	require.NoError(t, errorOf(hash.Set(ctx, newTicket{}, 1)))
	require.NoError(t, errorOf(types.NewHash[[]byte, int](s, "a").Set(ctx, encoded(t, oldTicket{1}), 1)))
	require.NoError(t, errorOf(hash.ExpireFields(ctx, time.Minute, 0, newTicket{})))
	require.NoError(t, errorOf2(hash.Get(ctx, newTicket{ID: 1})), "expected the first field to be the sample")

	now.advance(time.Hour)
	require.ErrorIs(t, errorOf(hash.Set(ctx, newTicket{ID: 1}, 1)), types.ErrDecode)
}

// A watchedTicket calls onDecode whenever it is decoded.
type (
	watchedTicket struct{ ID watchedID }
	watchedID     int8
)

var onDecode func()

func (id watchedID) MarshalMsgpack() ([]byte, error) { return msgpack.Marshal(int(id)) }

func (id *watchedID) UnmarshalMsgpack(b []byte) error {
	onDecode()
	return msgpack.Unmarshal(b, (*int8)(id))
}

func TestElementsAreCheckedOnce(t *testing.T) {
	ctx, s := t.Context(), newStore(t)
	decoded := 0
	onDecode = func() { decoded++ }
	list, other := types.NewList[watchedTicket](s, "list"), types.NewList[watchedTicket](s, "other")
	set := types.NewSet[watchedTicket](s, "set")
	requireDecodes := func(want int) {
		t.Helper()
		decoded = 0
		for id := range watchedID(3) {
			require.NoError(t, errorOf(list.Remove(ctx, 0, watchedTicket{-1})))
			require.NoError(t, errorOf(other.Remove(ctx, 0, watchedTicket{-1})))
			require.NoError(t, errorOf(set.Contains(ctx, watchedTicket{-1})))
			require.NoError(t, errorOf(set.Add(ctx, watchedTicket{id})))
		}
		require.Equal(t, want, decoded)
	}

	require.NoError(t, errorOf(list.PushBack(ctx, watchedTicket{1}, watchedTicket{2}, watchedTicket{3})))
	require.NoError(t, errorOf2(list.Move(ctx, other, types.Front, types.Back)))
	require.NoError(t, errorOf2(types.NewList[[]byte](s, "list").PopFront(ctx)))
	requireDecodes(0)

	require.NoError(t, errorOf(types.NewList[oldTicket](s, "list").PushBack(ctx, oldTicket{4})))
	requireDecodes(5) // both elements for the sample and for the miss, and the value that is searched for
	requireDecodes(0)

	require.NoError(t, errorOf(types.NewSet[oldTicket](s, "set").Add(ctx, oldTicket{4})))
	requireDecodes(4) // one member proves nothing for a type with marshal methods
	requireDecodes(0)
}

func TestMissInSampledListReadsAll(t *testing.T) {
	ctx, s := t.Context(), newStore(t)
	list, other := types.NewList[newTicket](s, "list"), types.NewList[newTicket](s, "other")
	padding := make([]newTicket, 20)
	require.NoError(t, errorOf(list.PushBack(ctx, padding...)))
	require.NoError(t, errorOf(types.NewList[oldTicket](s, "list").PushBack(ctx, oldTicket{1}, oldTicket{2})))
	require.NoError(t, errorOf(list.PushBack(ctx, padding...)))
	require.NoError(t, errorOf(list.Remove(ctx, 1, newTicket{}))) // its sample passes

	require.NoError(t, list.Trim(ctx, 19, -1))
	require.NoError(t, errorOf2(list.Move(ctx, other, types.Front, types.Back)))
	require.NoError(t, errorOf(list.PushBack(ctx, make([]newTicket, 100)...)))
	for id, list := range map[int]types.List[newTicket]{1: other, 2: list} {
		removed, err := list.Remove(ctx, 1, newTicket{ID: id})
		require.NoError(t, err)
		require.EqualValues(t, 1, removed)
	}
}

func TestChangeDuringCheckIsNoticed(t *testing.T) {
	ctx, s := t.Context(), newStore(t)
	require.NoError(t, errorOf(types.NewList[oldTicket](s, "list").PushBack(ctx, oldTicket{1})))
	decoded := 0
	onDecode = func() {
		decoded++
		if decoded == 3 { // after the sample and the value, the search has read the whole list
			require.NoError(t, errorOf(types.NewList[newTicket](s, "list").PushBack(ctx, newTicket{ID: 2})))
		}
	}
	list := types.NewList[watchedTicket](s, "list")
	require.NoError(t, errorOf2(list.IndexOf(ctx, watchedTicket{2})))
	_, found, err := list.IndexOf(ctx, watchedTicket{2})
	require.NoError(t, err)
	require.True(t, found)
}

func TestListSearchComparesValuesInInterfaces(t *testing.T) {
	type point struct{ Y, X int } // as a map, its fields have another order
	ctx, s := t.Context(), newStore(t)
	list := types.NewList[struct{ V any }](s, "list")
	require.NoError(t, errorOf(list.PushBack(ctx, struct{ V any }{point{1, 2}})))
	returned, _, err := list.Index(ctx, 0)
	require.NoError(t, err)
	removed, err := list.Remove(ctx, 0, returned)
	require.NoError(t, err)
	require.EqualValues(t, 1, removed)
}

// requireMemberTexts checks that a set of T returns the members with the usual texts, and fails for the others.
func requireMemberTexts[T any](t *testing.T, usual, unusual []string) {
	ctx, s := t.Context(), newStore(t)
	for _, text := range slices.Concat(usual, unusual) {
		require.NoError(t, errorOf(types.NewSet[string](s, text).Add(ctx, text)))
		set := types.NewSet[T](s, text)
		members, err := set.Members(ctx)
		if slices.Contains(unusual, text) {
			require.ErrorIs(t, err, types.ErrDecode, text)
			continue
		}
		require.NoError(t, err, text)
		removed, err := set.Remove(ctx, members...)
		require.NoError(t, err, text)
		require.EqualValues(t, 1, removed, text)
	}
}

func TestNumbersAreMembersWithTheirUsualText(t *testing.T) {
	longest := strconv.FormatFloat(-0x1p-1022, 'g', -1, 64)
	requireMemberTexts[float64](t,
		[]string{"0", "-0", "10", "-999990", "0.5", "-123456.5", "1e+06", "1.5e+10", "1e+100", "+Inf", longest},
		[]string{"", "1.0", "1.50", "010", "+1.5", "1.5e3", "1e6"})
	requireMemberTexts[float64](t, []string{"1000000", "-1000000", "1234567", "1234567.5", "0.00001"}, nil)
	requireMemberTexts[float32](t, []string{"0.1", "100", "1.6777216e+07"}, []string{"0.10", "16777217"})
	requireMemberTexts[uint8](t, []string{"0", "255"}, []string{"", "256", "-1", "007", "+1"})
	requireMemberTexts[uint64](t, []string{strconv.FormatUint(math.MaxUint64, 10)}, []string{"-1"})
	requireMemberTexts[bool](t, []string{"0", "1"}, []string{"", "true"})
}
