package remote_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

// numWords is the number of members that fillWords adds.
const numWords = 2000

// word returns a member. They ascend with i, and surround the random placeholder of a stub.
func word(i int) string { return string([]byte{byte(i / 16), byte(i % 16 * 17)}) }

func wordsIn(db store.DB) types.ZSet[string] { return types.NewZSet[string](db, "words") }

// fillWords adds every other word with the given score.
func fillWords(t *testing.T, s *store.Store, score float64) {
	members := make([]types.Scored[string], numWords)
	for i := range members {
		members[i] = types.Scored[string]{Member: word(2 * i), Score: score}
	}
	must(wordsIn(s).AddMany(t.Context(), members...))
}

// touchWords makes one random call on the words around the given one, and returns its results.
func touchWords(ctx context.Context, r *rand.Rand, z types.ZSet[string], center int) string {
	near := func() string { return word(max(center+r.IntN(30)-15, 0)) }
	bound := func() types.MemberBound {
		return []types.MemberBound{
			types.InclMember(near()), types.InclMember(near()), types.ExclMember(near()), types.ExclMember(near()),
			types.MinMember(), types.MaxMember(),
		}[r.IntN(6)]
	}
	between := types.ByMember(bound(), bound())
	short := types.ByMember(types.InclMember(near()), types.ExclMember(near()))
	if r.IntN(2) == 0 {
		between = between.Reverse()
		short = short.Reverse()
	}
	switch r.IntN(8) {
	case 0, 1:
		return fmt.Sprintln(z.Add(ctx, near(), 0))
	case 2, 3:
		return fmt.Sprintln(z.Remove(ctx, near(), near()))
	case 4:
		return fmt.Sprintln(z.Count(ctx, between))
	case 5:
		return fmt.Sprintln(z.Range(ctx, short))
	case 6:
		return fmt.Sprintln(z.Range(ctx, short.Limit(r.Int64N(4)-1, -1)))
	}
	return fmt.Sprintln(z.Range(ctx, between.Limit(r.Int64N(4), r.Int64N(8))))
}

// TestUpdateReadsRangesByMember forbids the download of the sorted set, and compares with a local store.
func TestUpdateReadsRangesByMember(t *testing.T) {
	t.Parallel()
	here := local(t)
	far := open(t, remote.Options{MaxTxKeySize: 4096}, oracle.StartRedis(t))
	fillWords(t, here, 0)
	fillWords(t, far, 0)
	seeds := testenv.Rand(t, 0)
	for range testenv.Long(500, 20) {
		seed := seeds.Uint64()
		run := func(s *store.Store) (lines []string) {
			require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				lines = nil
				r := rand.New(rand.NewPCG(seed, 0))
				center := []int{0, 2 * numWords, r.IntN(2 * numWords)}[r.IntN(3)]
				for range 80 {
					lines = append(lines, touchWords(ctx, r, wordsIn(tx), center))
				}
				return nil
			}))
			return lines
		}
		require.Equal(t, run(here), run(far))
	}
}

func TestRangeByMemberAfterWrites(t *testing.T) {
	t.Parallel()
	addr := oracle.StartRedis(t)
	all := types.ByMember(types.MinMember(), types.MaxMember())
	removeFirst := func(ctx context.Context, z types.ZSet[string]) { must(z.Remove(ctx, word(0))) }
	for _, c := range []struct {
		name      string
		score     float64
		write     func(context.Context, types.ZSet[string])
		read      types.ZRange
		want      []types.Scored[string]
		downloads bool
	}{
		{
			name: "many members removed",
			write: func(ctx context.Context, z types.ZSet[string]) {
				for i := range 300 {
					must(z.Remove(ctx, word(2*i)))
				}
			},
			read: all.Limit(0, 1),
			want: []types.Scored[string]{{Member: word(600)}},
		},
		{
			name:      "stored scores are not 0",
			score:     5,
			write:     removeFirst,
			read:      all.Limit(0, 1),
			want:      []types.Scored[string]{{Member: word(2), Score: 5}},
			downloads: true,
		},
		{
			name:      "a written score is not 0",
			write:     func(ctx context.Context, z types.ZSet[string]) { must(z.Add(ctx, word(2*numWords), 5)) },
			read:      all.Reverse().Limit(0, 1),
			want:      []types.Scored[string]{{Member: word(2 * numWords), Score: 5}},
			downloads: true,
		},
		{
			name:      "a large offset",
			write:     removeFirst,
			read:      all.Limit(numWords-2, 1),
			want:      []types.Scored[string]{{Member: word(2*numWords - 2)}},
			downloads: true,
		},
	} {
		for _, limit := range []int64{4096, 0} {
			s := open(t, remote.Options{MaxTxKeySize: limit}, addr)
			require.NoError(t, s.Flush(t.Context()))
			fillWords(t, s, c.score)
			var got []types.Scored[string]
			err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) (err error) {
				c.write(ctx, wordsIn(tx))
				got, err = wordsIn(tx).Range(ctx, c.read)
				return err
			})
			if c.downloads && limit != 0 {
				require.ErrorIs(t, err, remote.ErrTooLarge, c.name)
				continue
			}
			require.NoError(t, err, c.name)
			require.Equal(t, c.want, got, c.name)
		}
	}
}
