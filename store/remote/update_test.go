package remote_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/storetest"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

func appendX(v *string) error {
	*v += "x"
	return nil
}

func TestUpdateOfLocalStore(t *testing.T) { storetest.CheckUpdates(t, local(t)) }

// TestUpdateOfLargeHash checks that an update keeps the field's TTL, ignores other fields, and works on a hash that a
// transaction may not download.
func TestUpdateOfLargeHash(t *testing.T) {
	at := func(t *testing.T, addr string) *store.Store {
		return open(t, remote.Options{MaxTxKeySize: 1 << 10}, addr)
	}
	for name, start := range map[string]func(*testing.T) *store.Store{
		"local":     func(t *testing.T) *store.Store { return local(t) },
		"reside":    func(t *testing.T) *store.Store { return at(t, served(t)) },
		"redis-7.0": func(t *testing.T) *store.Store { return at(t, oracle.StartRedis(t)) },
		"redis-8.0": func(t *testing.T) *store.Store { return at(t, oracle.StartOther(t, "redis-8.0")) },
		"without HSETEX, as Redis 7.4": func(t *testing.T) *store.Store {
			return at(t, oracle.StartOther(t, "redis-8.0", "--rename-command", "HSETEX", "RENAMED"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, ctx := start(t), t.Context()
			h := types.NewHash[string, string](s, "h")
			for i := range 20 {
				must(h.Set(ctx, fmt.Sprint(i), strings.Repeat("large", 2000)))
			}
			must(h.Set(ctx, "f", ""))
			hasFieldTTLs := name != "redis-7.0"
			expires := time.Now().Add(time.Hour).Truncate(time.Millisecond)
			if hasFieldTTLs {
				must(h.ExpireFieldsAt(ctx, expires, store.Always, "f"))
			}

			runs := 0
			require.NoError(t, h.Update(ctx, "f", func(v *string) error {
				runs++
				require.Equal(t, 1, runs)
				must(h.Set(ctx, "other", "v"))
				return appendX(v)
			}))
			require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
				joined := h.In(tx)
				require.ErrorIs(t, joined.Update(ctx, "missing", appendX), store.ErrNoSuchKey)
				require.ErrorIs(t, joined.Update(ctx, "other", func(*string) error {
					return errOf(joined.Set(ctx, "other", "w"))
				}), store.ErrChanged)
				return joined.Update(ctx, "f", appendX)
			}))
			require.Equal(t, "xx", value(h.Get(ctx, "f")))
			if hasFieldTTLs {
				require.WithinDuration(t, expires, must(h.FieldExpireTimes(ctx, "f"))[0].V, 0)
			}
		})
	}
}

// TestUpdateBypassesNearCache checks that Update does not read the near cache, whose value may be stale.
func TestUpdateBypassesNearCache(t *testing.T) {
	s, ctx := open(t, remote.Options{Near: remote.Near{Patterns: []string{"*"}}}, oracle.StartRedis(t)), t.Context()
	h := types.NewString[string](s, "k")
	require.NoError(t, h.Set(ctx, "v"))
	before := s.Stats()
	require.NoError(t, h.Update(ctx, appendX))
	after := s.Stats()
	require.Equal(t, before.Hits+before.Misses, after.Hits+after.Misses)
}

// TestCappedPushInLoop checks that a loop does not take a capped push for an append, which moves no element.
func TestCappedPushInLoop(t *testing.T) {
	loop := func(s *store.Store) (seen []int) {
		const length = 3000
		l, ctx := types.NewList[int](s, "l"), t.Context()
		elements := make([]int, length)
		for i := range elements {
			elements[i] = i
		}
		must(l.PushBack(ctx, elements...))
		for v, err := range l.All(ctx) {
			seen = append(seen, must(v, err))
			if len(seen) == 1 {
				must(l.PushBackCapped(ctx, length, -1))
			}
		}
		return seen
	}
	require.Equal(t, loop(local(t)), loop(open(t, remote.Options{}, served(t))))
}
