package handles

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// A counted is a member that calls onUnmarshal whenever it is decoded.
type counted int

var onUnmarshal = func() {}

func (c counted) MarshalText() ([]byte, error) { return strconv.AppendInt(nil, int64(c), 10), nil }

func (c *counted) UnmarshalText(b []byte) error {
	onUnmarshal()
	n, err := strconv.Atoi(string(b))
	*c = counted(n)
	return err
}

const countedLen = 5000

// countedSet returns a set that another writer has filled, and the number of members that are decoded from now on.
func countedSet(t *testing.T, s *store.Store) (types.Set[counted], types.Set[string], *int) {
	raw := types.NewSet[string](s, "set")
	for i := range countedLen {
		must(raw.Add(t.Context(), strconv.Itoa(i)))
	}
	decoded := new(int)
	onUnmarshal = func() { *decoded++ }
	t.Cleanup(func() { onUnmarshal = func() {} })
	return types.NewSetCodec(s, "set", types.Text[counted]{}), raw, decoded
}

func TestRareOldMemberIsNoticed(t *testing.T) {
	type oldGrant struct {
		ID     int
		Ticket *oldTicket
	}
	type newGrant struct {
		ID     int
		Ticket *newTicket
	}
	for _, n := range []int{10, 1000} {
		s, ctx := newStore(t), t.Context()
		old := types.NewSet[oldGrant](s, "set")
		for id := range n {
			must(old.Add(ctx, oldGrant{ID: id}))
			if id == n/2 {
				must(old.Add(ctx, oldGrant{Ticket: &oldTicket{}}))
			}
		}
		set := types.NewSet[newGrant](s, "set")
		rare := newGrant{Ticket: &newTicket{}}
		require.ErrorIs(t, errorOf(set.Remove(ctx, rare)), types.ErrDecode)
		require.ErrorIs(t, errorOf(set.Add(ctx, rare)), types.ErrDecode)
		must(types.ConvertMembers[newGrant](ctx, s, "set"))
		require.EqualValues(t, 1, must(set.Remove(ctx, rare)))
		require.False(t, must(set.Contains(ctx, rare)))
	}
}

func TestAllMembersAreCheckedOnceDespiteOtherWriters(t *testing.T) {
	set, raw, decoded := countedSet(t, newStore(t))
	for i := range 20 {
		require.False(t, must(set.Contains(t.Context(), -1)))
		must(raw.Add(t.Context(), strconv.Itoa(countedLen+i)))
	}
	require.InDelta(t, countedLen, *decoded, 200)
}

func TestFailedCheckRepeatsOnePage(t *testing.T) {
	set, raw, decoded := countedSet(t, newStore(t))
	must(raw.Add(t.Context(), "007"))
	require.ErrorIs(t, errorOf(set.Contains(t.Context(), -1)), types.ErrDecode)
	*decoded = 0
	require.ErrorIs(t, errorOf(set.Contains(t.Context(), -1)), types.ErrDecode)
	require.Less(t, *decoded, 200)
}

func TestInterruptedCheckResumes(t *testing.T) {
	set, raw, _ := countedSet(t, newStore(t))
	for calls := 1; ; calls++ {
		require.Less(t, calls, 20)
		ctx, cancel := context.WithCancel(t.Context())
		left := countedLen / 5
		onUnmarshal = func() {
			must(raw.Remove(t.Context(), "absent")) // no lock is held
			left--
			if left == 0 {
				cancel()
			}
		}
		_, err := set.Contains(ctx, -1)
		cancel()
		if err == nil {
			require.Greater(t, calls, 1)
			return
		}
		require.ErrorIs(t, err, context.Canceled)
	}
}

func TestTransactionChecksFewMembers(t *testing.T) {
	s := newStore(t)
	set, _, decoded := countedSet(t, s)
	require.NoError(t, s.View(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		return errorOf(set.In(tx).Contains(ctx, -1))
	}, "set"))
	require.Less(t, *decoded, countedLen/2)
	require.False(t, must(set.Contains(t.Context(), -1)))
	require.InDelta(t, countedLen, *decoded, 200)
}

func TestFieldTTLsUseTheStoredSpelling(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	raw, hash := types.NewHash[string, int](s, "hash"), types.NewHash[float64, int](s, "hash")
	must(raw.Set(ctx, "1000000", 1))
	changed := []types.FieldResult{types.FieldChanged}
	require.Equal(t, changed, must(hash.ExpireFields(ctx, time.Hour, 0, 1e6)))
	require.True(t, must(hash.FieldTTLs(ctx, 1e6))[0].OK)
	require.Equal(t, changed, must(hash.PersistFields(ctx, 1e6)))
	require.True(t, must(hash.GetExpire(ctx, types.Expiry{}, 1e6))[0].OK)
	require.True(t, must(hash.SetWith(ctx, types.HSetOptions{If: types.IfPresent}, types.Pair[float64, int]{Key: 1e6})))
	require.True(t, must(hash.GetRemove(ctx, 1e6))[0].OK)

	must(raw.Set(ctx, "1000000", 1))
	must(raw.Set(ctx, "1e+06", 1))
	must(hash.ExpireFields(ctx, 0, 0, 1e6))
	require.False(t, must(hash.Exists(ctx)), "the twin is removed too")
}
