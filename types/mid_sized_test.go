package types_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// A trio is a hash, a set and a sorted set with the same members. The hash has the text of each member's score.
type trio struct {
	hash types.Hash[string, string]
	set  types.Set[string]
	zset types.ZSet[string]
}

func trioKeys(name string) []string { return []string{name + ":hash", name + ":set", name + ":zset"} }

func newTrio(db store.DB, name string) trio {
	keys := trioKeys(name)
	return trio{
		hash: types.NewHash[string, string](db, keys[0]),
		set:  types.NewSet[string](db, keys[1]),
		zset: types.NewZSet[string](db, keys[2]),
	}
}

// incr adds by to the score of member, which it adds if it is missing.
func (c trio) incr(ctx context.Context, member string, by int) error {
	score, err := c.zset.Incr(ctx, member, float64(by))
	return errors.Join(err, errorOf(c.hash.Set(ctx, member, strconv.Itoa(int(score)))), errorOf(c.set.Add(ctx, member)))
}

func (c trio) remove(ctx context.Context, member string) error {
	return errors.Join(
		errorOf(c.hash.Remove(ctx, member)), errorOf(c.set.Remove(ctx, member)), errorOf(c.zset.Remove(ctx, member)))
}

// compare looks up each of names, and returns an error for the first whose results differ from scores.
func (c trio) compare(ctx context.Context, names []string, scores map[string]int) error {
	for _, name := range names {
		text, inHash, hashErr := c.hash.Get(ctx, name)
		inSet, setErr := c.set.Contains(ctx, name)
		score, inZSet, zsetErr := c.zset.Score(ctx, name)
		if err := errors.Join(hashErr, setErr, zsetErr); err != nil {
			return err
		}
		want, exists := scores[name]
		if inHash != exists || inSet != exists || inZSet != exists {
			return fmt.Errorf("%s exists: %v, %v and %v, want %v", name, inHash, inSet, inZSet, exists)
		}
		if exists && (text != strconv.Itoa(want) || score != float64(want)) {
			return fmt.Errorf("%s has the values %s and %v, want %d", name, text, score, want)
		}
	}
	return nil
}

// TestLookupsAcrossLayouts changes the size of collections, so that they are packed entries, objects with and without
// tags, and at last hash tables. Copies, rollbacks and concurrent readers must find the same members in each layout.
func TestLookupsAcrossLayouts(t *testing.T) {
	ctx := t.Context()
	s := newStore(t)
	r := testenv.Rand(t, 0)
	names := make([]string, 1000)
	for i := range names {
		names[i] = fmt.Sprintf("user%d@example.com", i)
	}
	live := newTrio(s, "live")
	scores := map[string]int{}

	for _, size := range []int{20, 45, 8, 70, 30, 125, 14, 100, 0, 60, 127, 500, 540, 5} {
		copied := maps.Clone(scores)
		require.NoError(t, errorOf(s.Delete(ctx, trioKeys("copy")...)))
		for i, key := range trioKeys("live") {
			require.NoError(t, errorOf(s.Copy(ctx, key, trioKeys("copy")[i])))
		}

		for len(scores) != size {
			name := names[r.IntN(len(names))]
			if len(scores) > size || (len(scores) > 0 && r.IntN(8) == 0) {
				name = slices.Sorted(maps.Keys(scores))[r.IntN(len(scores))]
				require.NoError(t, live.remove(ctx, name))
				delete(scores, name)
				continue
			}
			by := r.IntN(2000) - 1000
			require.NoError(t, live.incr(ctx, name, by))
			scores[name] += by
		}

		rollBack := errors.New("roll back")
		err := s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			for range 40 {
				require.NoError(t, newTrio(tx, "live").incr(ctx, names[r.IntN(len(names))], 500))
				require.NoError(t, newTrio(tx, "live").remove(ctx, names[r.IntN(len(names))]))
			}
			return rollBack
		}, trioKeys("live")...)
		require.ErrorIs(t, err, rollBack)

		var readers sync.WaitGroup
		errs := make([]error, 3)
		for i := range errs {
			readers.Go(func() { errs[i] = live.compare(ctx, names, scores) })
		}
		readers.Wait()
		require.NoError(t, errors.Join(errs...), "%d members", size)
		require.NoError(t, newTrio(s, "copy").compare(ctx, names, copied), "copy of %d members", len(copied))
	}
}
