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

func TestTTLsOfLocalStore(t *testing.T) { storetest.CheckWritesWithTTLs(t, local(t)) }

// The scripts of these calls depend on the server's error texts and on its checks of permissions.
func TestUpdatesAndTTLsOnRedis72(t *testing.T) {
	s := open(t, remote.Options{}, oracle.StartOther(t, "redis-7.2"))
	storetest.CheckUpdates(t, s)
	storetest.CheckWritesWithTTLs(t, s)
}

type profile struct {
	Name  string  `redis:"name,omitempty"`
	Score float64 `redis:"score"`
}

// A script is not rolled back, so a denied PEXPIRE must not leave a key that never expires.
func TestWriteWithDeniedTTLChangesNothing(t *testing.T) {
	for _, addr := range []string{served(t), oracle.StartRedis(t)} {
		oracle.NodeAt(t, addr).Must("ACL SETUSER default -pexpire")
		s, ctx := open(t, remote.Options{}, addr), t.Context()
		require.ErrorContains(t, errOf(types.NewCounter(s, "n").AddFor(ctx, 1, time.Hour)), "pexpire")
		require.ErrorContains(t, types.NewStruct[profile](s, "p").SetFor(ctx, profile{}, time.Hour), "pexpire")
		require.Zero(t, must(s.Len(ctx)))
	}
}

func TestStructUpdateWritesOnlyEdits(t *testing.T) {
	for name, start := range map[string]func(*testing.T) *store.Store{
		"local":  func(t *testing.T) *store.Store { return local(t) },
		"reside": func(t *testing.T) *store.Store { return open(t, remote.Options{}, served(t)) },
		"redis-8.0": func(t *testing.T) *store.Store {
			return open(t, remote.Options{}, oracle.StartOther(t, "redis-8.0"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, ctx := start(t), t.Context()
			raw := types.NewHash[string, string](s, "k")
			h := types.NewStruct[profile](s, "k")
			must(raw.Set(ctx, "score", "1.50"))

			runs := 0
			expires := time.Now().Add(time.Hour).Truncate(time.Millisecond)
			require.NoError(t, h.Update(ctx, func(p *profile) error {
				runs++
				if runs == 1 {
					must(raw.Set(ctx, "name", "a"))
					must(raw.ExpireFieldsAt(ctx, expires, store.Always, "name"))
				}
				return appendX(&p.Name)
			}))
			require.Equal(t, "ax", value(raw.Get(ctx, "name")), "expected a new field to be a conflict")
			require.WithinDuration(t, expires, must(raw.FieldExpireTimes(ctx, "name"))[0].V, 0)
			require.Equal(t, "1.50", value(raw.Get(ctx, "score")))

			// The removal of the only stored field must not delete the key with its TTL.
			must(raw.Remove(ctx, "score"))
			must(h.Expire(ctx, time.Hour))
			require.NoError(t, h.Update(ctx, func(p *profile) error {
				p.Name = ""
				return nil
			}))
			require.Equal(t, []string{"score"}, must(raw.Fields(ctx)))
			require.Positive(t, value(h.TTL(ctx)))
		})
	}
}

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
