package table_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

type row = types.Pair[int64, User]

func requireDuplicate(t *testing.T, err error, index string, key int64) {
	t.Helper()
	var duplicate *table.DuplicateError
	require.ErrorAs(t, err, &duplicate)
	require.ErrorIs(t, err, table.ErrDuplicate)
	require.Equal(t, table.DuplicateError{Index: index, Key: key}, *duplicate)
}

func TestSetMovesIndexEntries(t *testing.T) {
	s := newStore(t, store.Options{})
	u := open(t, s, byEmail, byTag)
	require.NoError(t, u.Set(t.Context(), 1, User{Email: "a", Tags: []string{"x", "y"}}))
	require.NoError(t, u.Set(t.Context(), 1, User{Email: "b", Tags: []string{"z", "y"}}))
	require.NoError(t, u.Set(t.Context(), 2, User{Email: "a"}))
	require.Equal(t, []int64{2, 1}, keys(t, u, byEmail))
	require.Empty(t, keys(t, u, byTag.Equal("x")))
	require.Equal(t, []int64{1, 1}, keys(t, u, byTag))

	for _, id := range []int64{1, 2, 3} {
		existed, err := u.Remove(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, id != 3, existed)
	}
	fields, members := stored(t, s, u)
	require.Equal(t, [2]int64{2, 1}, [2]int64{fields, members}, "only the schema, the counter and the marker must remain")
}

func TestRejectedWritesChangeNothing(t *testing.T) {
	s := newStore(t, store.Options{})
	byScore := table.NewIndex("score", func(u User) float64 { return 0 / float64(len(u.Name)) })
	u := open(t, s, byTeam, byEmail, byScore)
	fill(t, u, 2)
	before := digest(t, s)
	ctx := t.Context()

	err := u.Set(ctx, 3, user(1))
	requireDuplicate(t, err, "email", 1)
	require.NotContains(t, err.Error(), user(1).Email)
	requireDuplicate(t, u.Set(ctx, 2, user(1)), "email", 1)
	requireDuplicate(t, u.Insert(ctx, 2, user(3)), "", 2)
	requireDuplicate(t, u.Update(ctx, 2, func(u *User) error { *u = user(1); return nil }), "email", 1)
	requireDuplicate(t, u.InsertMany(ctx, row{Key: 3, Value: user(3)}, row{Key: 2, Value: user(4)}), "", 2)
	requireDuplicate(t, u.InsertMany(ctx, row{Key: 3, Value: user(3)}, row{Key: 3, Value: user(4)}), "", 3)
	requireDuplicate(t, u.InsertMany(ctx, row{Key: 3, Value: user(3)}, row{Key: 4, Value: user(3)}), "email", 3)
	require.ErrorIs(t, u.Set(ctx, 3, User{}), types.ErrEncode, "the score is NaN")
	require.ErrorIs(t, u.Set(ctx, 3, User{Name: strings.Repeat("x", 1<<16)}), store.ErrTooLong)
	require.ErrorIs(t, u.SetFor(ctx, 3, user(3), 0), store.ErrExpiry)
	require.ErrorIs(t, errorOf(u.Expire(ctx, 1, -1)), store.ErrExpiry)
	require.ErrorIs(t, u.Update(ctx, 3, func(*User) error { return nil }), store.ErrNoSuchKey)
	own := errors.New("own")
	require.Equal(t, own, u.Update(ctx, 1, func(u *User) error { u.Name = "changed"; return own }))
	require.Equal(t, before, digest(t, s))
}

func TestAddGeneratesUnusedKeys(t *testing.T) {
	s := newStore(t, store.Options{})
	u := open(t, s, byEmail)
	add := func() int64 {
		id, err := u.Add(t.Context(), user)
		require.NoError(t, err)
		got, _, err := u.Get(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, user(id), got)
		return id
	}
	require.NoError(t, u.Set(t.Context(), 7, user(7)))
	require.EqualValues(t, 8, add())
	require.NoError(t, errorOf(u.Remove(t.Context(), 8)))
	require.EqualValues(t, 9, add())
	fill(t, u, 20)
	require.EqualValues(t, 21, add())
	require.NoError(t, u.Drop(t.Context()))
	require.EqualValues(t, 1, add())

	require.NoError(t, u.InsertMany(t.Context(), row{Key: 2, Value: user(2)}, row{Key: math.MaxInt64}))
	require.ErrorIs(t, errorOf(u.Add(t.Context(), user)), store.ErrOverflow)

	small, err := table.Open[uint8, User](t.Context(), s, "small")
	require.NoError(t, err)
	require.NoError(t, small.Set(t.Context(), math.MaxUint8, User{}))
	require.ErrorIs(t, errorOf(small.Add(t.Context(), func(uint8) User { return User{} })), store.ErrOverflow)
	named, err := table.Open[string, int64](t.Context(), s, "named")
	require.NoError(t, err)
	require.ErrorIs(t, errorOf(named.Add(t.Context(), func(string) int64 { return 1 })), store.ErrOptions)
}

func TestConcurrentUpdatesLoseNothing(t *testing.T) {
	byCount := table.NewIndex("count", func(n int64) int64 { return n })
	counts, err := table.Open[string](t.Context(), newStore(t, store.Options{}), "counts", byCount)
	require.NoError(t, err)
	require.NoError(t, counts.Set(t.Context(), "a", 0))
	errs := make([]error, 4)
	var wg sync.WaitGroup
	for g := range errs {
		wg.Go(func() {
			for range 500 {
				errs[g] = errors.Join(errs[g], counts.Update(t.Context(), "a", func(n *int64) error { *n++; return nil }))
				errs[g] = errors.Join(errs[g], errorOf2(counts.First(t.Context(), byCount)))
			}
		})
	}
	wg.Wait()
	require.NoError(t, errors.Join(errs...))
	require.Equal(t, []string{"a"}, keys(t, counts, byCount.Equal(2000)))
}

func TestUpdateRunsAgainAfterAConflict(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		u := open(t, s)
		fill(t, u, 1)
		runs := 0
		require.NoError(t, u.Update(t.Context(), 1, func(record *User) error {
			runs++
			record.Name += "!"
			if runs == 1 { // the function holds no lock
				return u.Set(t.Context(), 1, User{Name: "other"})
			}
			return errorOf(u.Expire(t.Context(), 1, time.Hour)) // a new TTL is no conflict
		}))
		got, _, _ := u.Get(t.Context(), 1)
		require.Equal(t, "other!", got.Name)
		require.Equal(t, 2, runs)

		conflicting := func(ctx context.Context, u *users) error {
			return u.Update(ctx, 1, func(*User) error {
				runs++
				return u.Set(ctx, 1, User{Name: fmt.Sprint(runs)})
			})
		}
		require.ErrorIs(t, conflicting(t.Context(), u), store.ErrChanged)
		err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error { return conflicting(ctx, u.In(tx)) })
		require.ErrorIs(t, err, store.ErrChanged)
	})
}

func TestRemoveRange(t *testing.T) {
	u := open(t, newStore(t, store.Options{}), byTeam, byTag)
	fill(t, u, 1000)
	remove := func(q table.Query) int64 {
		n, err := u.RemoveRange(t.Context(), q)
		require.NoError(t, err)
		return n
	}
	require.EqualValues(t, 334, remove(byTeam.Prefix("t1")))
	require.EqualValues(t, 300, remove(u.ByKey().Reverse().Limit(300)))
	require.EqualValues(t, 363, remove(u.ByKey().From(6)))
	require.Equal(t, []int64{2, 3, 5}, keys(t, u, u.ByKey()))
	require.NoError(t, u.Set(t.Context(), 2, User{Tags: []string{"a", "b"}}))
	require.EqualValues(t, 1, remove(byTag), "a record must count once")
}

func TestTransactionsRollBack(t *testing.T) {
	s := newStore(t, store.Options{})
	u := open(t, s, byEmail, byTeam)
	fill(t, u, 300)
	before := digest(t, s)
	abort := errors.New("abort")
	err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		in := u.In(tx)
		require.NoError(t, errorOf(in.RemoveRange(ctx, byTeam)))
		require.NoError(t, in.SetFor(ctx, 2, user(1), time.Hour))
		require.NoError(t, errorOf(in.Add(ctx, user)))
		rows, _, err := in.Page(ctx, byEmail)
		require.NoError(t, err)
		require.Equal(t, []row{{Key: 2, Value: user(1)}, {Key: 301, Value: user(301)}}, rows)
		require.NoError(t, in.Drop(ctx))
		return abort
	}, u.Keys()...)
	require.Equal(t, abort, err)
	require.Equal(t, before, digest(t, s))

	err = s.View(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		require.NoError(t, errorOf2(u.In(tx).First(ctx, byEmail)))
		return u.In(tx).Set(ctx, 1, user(1))
	})
	require.ErrorIs(t, err, store.ErrReadOnly)
}

func TestFullStoreKeepsTablesAndAllowsRemovals(t *testing.T) {
	testenv.Sequential(t)
	s := newStore(t, store.Options{MaxMemory: 1 << 20, Eviction: store.AllKeysLRU})
	u := open(t, s, byEmail, byTeam)
	n := int64(0)
	for u.Insert(t.Context(), n, user(n)) == nil {
		n++
	}
	require.ErrorIs(t, u.Insert(t.Context(), n, user(n)), store.ErrNoMemory)
	require.Len(t, keys(t, u, byEmail), int(n))

	u = open(t, s, byEmail)
	require.NoError(t, errorOf(u.Expire(t.Context(), 0, time.Hour)))
	require.NoError(t, errorOf(u.Remove(t.Context(), 1)))
	require.NoError(t, errorOf(u.DropIndex(t.Context(), "team")))
	require.NoError(t, errorOf(u.RemoveRange(t.Context(), u.ByKey().From(10))))
	require.NoError(t, u.Insert(t.Context(), n, user(n)))
}

func TestUpdateKeepsTheFieldsOfALaterRelease(t *testing.T) {
	type oldUser struct {
		Name string   `msgpack:",omitempty"`
		List []string `msgpack:"List,alias:Tags"`
	}
	s := newStore(t, store.Options{})
	u := open(t, s, byEmail)
	old, err := table.Open[int64, oldUser](t.Context(), s, "users")
	require.NoError(t, err)
	pointers, err := table.Open[int64, *oldUser](t.Context(), s, "users")
	require.NoError(t, err)

	require.NoError(t, u.Set(t.Context(), 1, User{"Ada", "core", "ada@example.com", []string{"a"}}))
	require.NoError(t, old.Update(t.Context(), 1, func(u *oldUser) error { *u = oldUser{}; return nil }))
	require.NoError(t, pointers.Update(t.Context(), 1, func(**oldUser) error { return nil }))
	got, _, err := u.First(t.Context(), byEmail.Equal("ada@example.com"))
	require.NoError(t, err)
	require.Equal(t, User{Team: "core", Email: "ada@example.com"}, got.Value, "only the known fields must be cleared")
}

// lowerCodec stores strings in lower case, and panics on the empty string.
type lowerCodec struct{}

func (lowerCodec) Append(dst []byte, s string) ([]byte, error) {
	if s == "" {
		panic("top secret")
	}
	return append(dst, strings.ToLower(s)...), nil
}

func (lowerCodec) Decode(b []byte) (string, error) { return string(b), nil }

func TestIndexesSeeRecordsAsTheyAreStored(t *testing.T) {
	s := newStore(t, store.Options{})
	options := table.Options[string]{Prefix: "shop:", Codec: lowerCodec{}}
	texts, err := table.OpenWith[int64](t.Context(), s, "a}%", options, byText)
	require.NoError(t, err)
	require.Equal(t, []string{"shop:reside:table:{a%7D%25}:records", "shop:reside:table:{a%7D%25}:order"}, texts.Keys())

	require.NoError(t, texts.Set(t.Context(), 1, "Ada"))
	require.Equal(t, []int64{1}, keys(t, texts, byText.Equal("ada")))
	require.NoError(t, errorOf(table.OpenWith[int64](t.Context(), s, "a}%", options, byText)))

	err = texts.Set(t.Context(), 2, "")
	require.ErrorIs(t, err, types.ErrEncode)
	require.NotContains(t, err.Error(), "secret")
}

func TestReserveIDs(t *testing.T) {
	ctx := t.Context()
	s := newStore(t, store.Options{})
	u := open(t, s)
	add := func() int64 {
		id, err := u.Add(ctx, user)
		require.NoError(t, err)
		return id
	}
	fill(t, u, 49)
	require.NoError(t, errorOf(u.Remove(ctx, 6)))
	require.NoError(t, u.ReserveIDs(ctx, 5))
	require.EqualValues(t, 50, add())
	require.NoError(t, u.ReserveIDs(ctx, 100))
	require.NoError(t, u.ReserveIDs(ctx, 70))
	require.EqualValues(t, 101, add())

	require.ErrorIs(t, u.ReserveIDs(ctx, math.MaxInt64), store.ErrOverflow)
	names, err := table.Open[string, int64](ctx, s, "names")
	require.NoError(t, err)
	require.ErrorIs(t, names.ReserveIDs(ctx, "a"), store.ErrOptions)
}

func TestAddDoesNotReuseTheKeyOfAnExpiredRecord(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		u := open(t, s)
		require.NoError(t, u.InsertFor(t.Context(), 7, user(7), time.Second))
		pass(time.Minute)
		_, members := stored(t, s, u)
		require.EqualValues(t, 1, members, "expected the record to be reclaimed")
		id, err := u.Add(t.Context(), user)
		require.NoError(t, err)
		require.EqualValues(t, 8, id)
	})
}

func TestRemovalOfOtherKeysLeavesNoCounter(t *testing.T) {
	s := newStore(t, store.Options{})
	pairs, err := table.Open[[2]byte, int64](t.Context(), s, "t")
	require.NoError(t, err)
	key := [2]byte{0x81, 7} // the encoding of the integer 7
	require.NoError(t, pairs.Set(t.Context(), key, 1))
	require.NoError(t, errorOf(pairs.Remove(t.Context(), key)))
	fields, err := types.NewHash[string, string](s, recordsKey).Len(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 1, fields, "expected only the schema")
}
