package store_test

import (
	"cmp"
	"context"
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

// forEachClockUse runs f in a bubble, with an eviction policy that reads the clock and with one that does not.
func forEachClockUse(t *testing.T, f func(t *testing.T, s *store.Store)) {
	for _, policy := range []store.Policy{store.NoEviction, store.AllKeysLRU} {
		t.Run(policy.String(), func(t *testing.T) { inBubble(t, store.Options{MaxMemory: 1 << 30, Eviction: policy}, f) })
	}
}

// setField sets a field of the hash "h" with a TTL.
func setField(ctx context.Context, db store.DB, field string, ttl time.Duration) error {
	options := types.HSetOptions{Expiry: types.After(ttl)}
	return errorOf(types.NewHash[string, int](db, "h").SetWith(ctx, options, types.Pair[string, int]{Key: field, Value: 1}))
}

var setForMinute = script.New[string](`return redis.call('set', KEYS[1], 1, 'ex', 60)`)

// TestTTLOfLiveKeyIsPositive reads the TTLs of a key and a field that a transaction keeps beyond their expiration time.
func TestTTLOfLiveKeyIsPositive(t *testing.T) {
	inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			key := types.NewCounter(tx, "k")
			require.NoError(t, key.SetFor(ctx, 1, time.Second))
			require.NoError(t, setField(ctx, tx, "f", time.Second))
			time.Sleep(time.Minute)

			isShortest := func(ttl time.Duration, ok bool, err error) {
				t.Helper()
				require.NoError(t, err)
				require.True(t, ok)
				require.Equal(t, time.Millisecond, ttl)
			}
			isShortest(tx.TTL(ctx, "k"))
			isShortest(key.TTL(ctx))
			isShortest(types.NewHash[string, int](tx, "h").FieldTTL(ctx, "f"))
			return nil
		}, "k", "h"))
	})
}

func TestKeyIsGoneOnceItsTTLHasElapsed(t *testing.T) {
	inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		ctx := t.Context()
		key := types.NewCounter(s, "k")
		require.NoError(t, cmp.Or(key.SetFor(ctx, 1, time.Minute), setField(ctx, s, "f", time.Minute)))
		for _, want := range []bool{true, false} {
			if want {
				time.Sleep(time.Minute - time.Nanosecond)
			} else {
				time.Sleep(time.Nanosecond)
			}
			_, found, err := key.Get(ctx)
			require.NoError(t, err)
			require.Equal(t, want, found)
			require.Equal(t, want, must(types.NewHash[string, int](s, "h").Has(ctx, "f")))
		}
	})
}

func TestTTLCountsFromItsCall(t *testing.T) {
	forEachClockUse(t, func(t *testing.T, s *store.Store) {
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			require.NoError(t, types.NewCounter(tx, "early").SetFor(ctx, 1, time.Hour))
			time.Sleep(10 * time.Minute)
			require.NoError(t, types.NewCounter(tx, "late").SetFor(ctx, 1, time.Minute))
			require.NoError(t, setField(ctx, tx, "f", time.Minute))
			return errorOf(setForMinute.Run(ctx, tx, []string{"scripted"}))
		}, "early", "late"))

		keys := []string{"early", "late", "scripted", "h"}
		time.Sleep(59 * time.Second)
		require.EqualValues(t, 4, must(s.Exists(t.Context(), keys...)))
		time.Sleep(2 * time.Second)
		require.Equal(t, []string{"early"}, must(s.Keys(t.Context(), "*")))
		time.Sleep(49 * time.Minute)
		require.Zero(t, must(s.Exists(t.Context(), keys...)))
	})
}

// existsScript reads the clock, and only then discovers the key "ticket".
var existsScript = script.New[int64](`redis.call('get', 'session') return redis.call('exists', 'ticket')`)

func TestKeyThatExpiresDuringWaitIsMissing(t *testing.T) {
	exists := func(ctx context.Context, tx *store.Tx, n *int64) (err error) {
		_, _, err = types.NewCounter(tx, "session").Get(ctx)
		if err == nil {
			*n, err = tx.Exists(ctx, "ticket")
		}
		return err
	}
	for name, call := range map[string]func(ctx context.Context, s *store.Store) (int64, error){
		"listed": func(ctx context.Context, s *store.Store) (n int64, err error) {
			err = s.Update(ctx, func(ctx context.Context, tx *store.Tx) error { return exists(ctx, tx, &n) }, "session", "ticket")
			return n, err
		},
		"rerun": func(ctx context.Context, s *store.Store) (n int64, err error) {
			err = s.Update(ctx, func(ctx context.Context, tx *store.Tx) error { return exists(ctx, tx, &n) })
			return n, err
		},
		"script": func(ctx context.Context, s *store.Store) (int64, error) { return existsScript.Run(ctx, s, nil) },
		"script in an update": func(ctx context.Context, s *store.Store) (n int64, err error) {
			err = s.Update(ctx, func(ctx context.Context, tx *store.Tx) (err error) {
				n, err = existsScript.Run(ctx, tx, nil)
				return err
			})
			return n, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			forEachClockUse(t, func(t *testing.T, s *store.Store) {
				require.NoError(t, types.NewCounter(s, "session").SetFor(t.Context(), 1, time.Hour))
				require.NoError(t, types.NewCounter(s, "ticket").SetFor(t.Context(), 1, time.Second))
				begin(func() error { return viewFor(s, time.Minute, "ticket") })
				require.Zero(t, must(call(t.Context(), s)))
			})
		})
	}
}

func TestSeenKeysStayUntilTransactionEnds(t *testing.T) {
	forEachClockUse(t, func(t *testing.T, s *store.Store) {
		for _, key := range []string{"seen", "unseen", "renamed", "copied"} {
			require.NoError(t, types.NewCounter(s, key).SetFor(t.Context(), 1, time.Second))
		}
		require.NoError(t, setField(t.Context(), s, "f", time.Second))

		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			require.EqualValues(t, 4, must(tx.Exists(ctx, "seen", "renamed", "copied", "h")))
			require.NoError(t, types.NewCounter(tx, "set").SetFor(ctx, 1, time.Second))
			time.Sleep(time.Minute)

			require.Zero(t, must(tx.Exists(ctx, "unseen")))
			require.EqualValues(t, 2, must(types.NewCounter(tx, "seen").Incr(ctx)))
			require.EqualValues(t, 2, must(types.NewHash[string, int](tx, "h").Add(ctx, "f", 1)))
			require.EqualValues(t, 0, must(script.New[int64](`return redis.call('hpttl', 'h', 'fields', 1, 'f')[1]`).Run(ctx, tx, nil)))
			require.NoError(t, tx.Rename(ctx, "renamed", "new"))
			require.EqualValues(t, 1, must(script.New[int64](`return redis.call('copy', 'copied', 'copy')`).Run(ctx, tx, nil)))
			require.NoError(t, tx.SwapDB(ctx, 0, 1))
			require.ElementsMatch(t, []string{"seen", "set", "h", "new", "copied", "copy"}, must(tx.Select(1).Keys(ctx, "*")))
			return nil
		}, "unseen"))
		require.Zero(t, must(s.Select(1).Exists(t.Context(), "seen", "set", "new", "copied", "copy")))
	})
}

func TestScannedKeysStayUntilViewEnds(t *testing.T) {
	inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		keys := numbered("k", 200)
		for _, key := range keys {
			require.NoError(t, types.NewCounter(s, key).SetFor(t.Context(), 1, time.Second))
		}
		require.NoError(t, s.View(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			require.Len(t, must(scanAll(ctx, tx)), len(keys))
			time.Sleep(time.Minute)
			require.EqualValues(t, len(keys), must(tx.Exists(ctx, keys...)))
			return nil
		}))
	})
}

func TestLateWriteOfUpdateCountsAsRecentUse(t *testing.T) {
	inBubble(t, store.Options{MaxMemory: 1 << 30, Eviction: store.AllKeysLRU}, func(t *testing.T, s *store.Store) {
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			time.Sleep(time.Hour)
			return types.NewCounter(tx, "a").Set(ctx, 1)
		}, "a"))
		require.Zero(t, must(script.New[int64](`return redis.call('object', 'idletime', 'a')`).Run(t.Context(), s, nil)))
	})
}

func TestLogRecordHasTimeOfCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := open(t, dir, store.Durability{})
		start := time.Now()
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			defer time.Sleep(time.Minute)
			return types.NewCounter(tx, "a").SetFor(ctx, 1, time.Hour)
		}))
		require.NoError(t, s.Close())

		for at, want := range map[time.Duration]int64{30 * time.Second: 0, time.Minute: 1} {
			past, err := store.OpenPast(t.Context(), nil, store.Point{Time: start.Add(at)}, store.Options{}, os.DirFS(dir))
			require.NoError(t, err)
			require.Equal(t, want, must(past.Exists(t.Context(), "a")), "after %v", at)
			require.NoError(t, past.Close())
		}
	})
}

// readAllFields reads the hash "h" with every kind of command.
var readAllFields = script.New[[]int64](`
	local function size(reply) return reply and #reply or 0 end
	return {
		redis.call('hlen', 'h'),
		redis.call('hexists', 'h', 'kept') + redis.call('hexists', 'h', 'gone'),
		size(redis.call('hget', 'h', 'kept')) + size(redis.call('hmget', 'h', 'gone')[1]),
		size(redis.call('hkeys', 'h')),
		size(redis.call('hscan', 'h', 0)[2]) / 2,
		size(redis.call('hrandfield', 'h', 10)),
		size(table.concat(redis.call('hrandfield', 'h', -50)):gsub('gone', '')) / 200,
		redis.call('httl', 'h', 'fields', 1, 'gone')[1] + 3,
		redis.call('dump', 'h'):find('gone') and 2 or 1,
	}`)

// requireOnlyKeptField checks that the hash "h" has the field "kept", and hides the field "gone".
func requireOnlyKeptField(t *testing.T, s *store.Store) {
	h := types.NewHash[string, int](s, "h")
	require.Equal(t, []string{"kept"}, must(h.Fields(t.Context())))
	require.False(t, must(h.Has(t.Context(), "gone")))
	require.NoError(t, s.View(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		require.Equal(t, []int64{1, 1, 1, 1, 1, 1, 1, 1, 1}, must(readAllFields.Run(ctx, tx, nil)))
		return nil
	}))
}

func TestReadHidesExpiredFieldsOfView(t *testing.T) {
	inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		require.NoError(t, cmp.Or(setField(t.Context(), s, "kept", time.Hour), setField(t.Context(), s, "gone", time.Second)))
		require.NoError(t, s.View(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			h := types.NewHash[string, int](tx, "h")
			require.EqualValues(t, 2, must(h.Len(ctx)))
			must(tx.Len(ctx))
			time.Sleep(time.Minute)

			require.Zero(t, duration(t, func() error {
				requireOnlyKeptField(t, s)
				return errorOf(s.Backup(t.Context(), io.Discard))
			}))
			require.EqualValues(t, 2, must(h.Len(ctx)))
			return nil
		}))
	})
}

func TestFollowerHidesExpiredFields(t *testing.T) {
	inBubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		follower := store.New(store.Options{Follower: true})
		defer func() { _ = follower.Close() }()
		require.NoError(t, cmp.Or(setField(t.Context(), s, "kept", time.Hour), setField(t.Context(), s, "gone", time.Second)))
		link := follow(t, s, follower.Follower(), replicate.Options{})
		requireEqual(t, s, follower)
		link.stop()
		size := follower.Stats().Memory

		time.Sleep(time.Minute)
		requireOnlyKeptField(t, follower)
		time.Sleep(time.Hour)
		require.Empty(t, must(types.NewHash[string, int](follower, "h").Fields(t.Context())))
		require.Zero(t, must(follower.Exists(t.Context(), "h")))
		require.Empty(t, must(follower.Keys(t.Context(), "*")))
		require.Equal(t, size, follower.Stats().Memory)
	})
}
