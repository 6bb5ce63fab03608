package script_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

// TestErrorsOfTheStore checks that errors.Is matches the store's errors, whether redis.call raises them or the
// script returns the result of redis.pcall.
func TestErrorsOfTheStore(t *testing.T) {
	s := newStore(t, store.Options{})
	const create = `
		redis.call('RPUSH', 'list', 'a')
		redis.call('SET', 'text', 'a')
		redis.call('XADD', 'stream', '*', 'a', 'b')`
	_, err := script.New[any](create).Run(t.Context(), s, nil)
	require.NoError(t, err)
	for call, want := range map[string]error{
		"'GET', 'list'":                                             store.ErrWrongType,
		"'INCR', 'text'":                                            store.ErrNotInteger,
		"'INCRBYFLOAT', 'text', 1":                                  store.ErrNotFloat,
		"'INCRBY', 'big', '9223372036854775807'":                    store.ErrOverflow,
		"'INCRBYFLOAT', 'one', '+inf'":                              store.ErrInfinite,
		"'RENAME', 'none', 'other'":                                 store.ErrNoSuchKey,
		"'COPY', 'text', 'text'":                                    store.ErrSameKey,
		"'MOVE', 'text', 100":                                       store.ErrDB,
		"'XADD', 'stream', '1-1', 'a', 'b'":                         store.ErrOldID,
		"'XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 'stream', '>'": store.ErrNoGroup,
		"'SET', 'k', 'v', 'EX', 0":                                  store.ErrExpiry,
		"'LSET', 'list', 5, 'a'":                                    store.ErrIndex,
	} {
		for _, how := range []string{"redis.call(", "redis.pcall("} {
			_, err := script.New[any]("redis.call('SET', 'big', 1) redis.call('SET', 'one', 1) return "+how+call+")").Run(t.Context(), s, nil)
			require.ErrorIs(t, err, want, call)
			var e *script.Error
			require.ErrorAs(t, err, &e)
		}
	}
}

func TestErrorsOfTheScript(t *testing.T) {
	s := newStore(t, store.Options{})
	for source, want := range map[string]string{
		"return redis.error_reply('LOCKED by ada')":             "LOCKED by ada",
		"return {1, redis.error_reply('LOCKED by ada')}":        "LOCKED by ada",
		"redis.call('SET', 'k', 1) error({err = 'MINE a b'})":   "MINE a b script: ",
		"\nlocal a = nil + 1":                                   "attempt to perform arithmetic on a nil value script: ",
		"return redis.call('KEYZ')":                             "Unknown Redis command called from script",
		"return redis.call('SUBSCRIBE', 'a')":                   "This Redis command is not allowed from script",
		"return 1 +":                                            "Error compiling script",
		"#!lua flags=no-writes\nreturn redis.call('INCR', 'k')": "Write commands are not allowed from read-only scripts",
	} {
		_, err := script.New[any](source).Run(t.Context(), s, nil)
		require.ErrorContains(t, err, want)
		var e *script.Error
		require.ErrorAs(t, err, &e)
		require.Equal(t, "reside: script: "+e.Code+" "+e.Text, err.Error())
	}
	var e *script.Error
	_, err := script.New[int]("return redis.error_reply('LOCKED by ada')").Run(t.Context(), s, nil)
	require.ErrorAs(t, err, &e)
	require.Equal(t, "LOCKED", e.Code)
	require.Equal(t, "by ada", e.Text)
}

// TestRunReportsStoreState checks the errors for a follower, a store over MaxMemory and a closed store.
func TestRunReportsStoreState(t *testing.T) {
	set, get := script.New[string]("return redis.call('SET', KEYS[1], 1)"), script.New[string]("return redis.call('GET', KEYS[1])")
	refuses := func(s *store.Store, want error) {
		t.Helper()
		_, err := set.Run(t.Context(), s, []string{"k"})
		require.ErrorIs(t, err, want)
		_, err = script.New[int]("#!lua\nreturn 1").Run(t.Context(), s, nil) // the shebang allows writes
		require.ErrorIs(t, err, want)
		got, err := get.Run(t.Context(), s, []string{"k"})
		require.NoError(t, err)
		require.Empty(t, got)
	}
	follower := newStore(t, store.Options{Follower: true})
	_, err := get.Run(t.Context(), follower, []string{"k"})
	require.ErrorIs(t, err, store.ErrNotSynced)
	bridge.Engine(follower).MarkSynced()
	refuses(follower, store.ErrReplica)
	full := newStore(t, store.Options{MaxMemory: 100})
	require.NoError(t, types.NewString[string](full, "big").Set(t.Context(), string(make([]byte, 1000))))
	refuses(full, store.ErrNoMemory)

	s := store.New(store.Options{})
	require.NoError(t, s.Close())
	_, err = get.Run(t.Context(), s, nil)
	require.ErrorIs(t, err, store.ErrClosed)
}

// TestAFailedScriptHasChangedNothing checks that an error rolls back the script's writes to declared and undeclared
// keys.
func TestAFailedScriptHasChangedNothing(t *testing.T) {
	s := newStore(t, store.Options{})
	require.NoError(t, types.NewString[string](s, "k").Set(t.Context(), "old"))
	before, err := s.Digest(t.Context())
	require.NoError(t, err)
	_, err = script.New[int]("redis.call('SET', KEYS[1], 'new') redis.call('RPUSH', 'undeclared', 1) error('no')").Run(t.Context(), s, []string{"k"})
	require.ErrorContains(t, err, "no script: ")
	after, err := s.Digest(t.Context())
	require.NoError(t, err)
	require.Equal(t, before, after)
}

// TestContextsEndLoops checks that a done context stops an endless script, rolls back its writes and releases its
// keys.
func TestContextsEndLoops(t *testing.T) {
	s := newStore(t, store.Options{})
	loop := script.New[int]("redis.call('SET', KEYS[1], 1) while true do pcall(redis.call, 'INCR', KEYS[1]) end")
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, err := loop.Run(ctx, s, []string{"k"})
	require.ErrorIs(t, err, context.DeadlineExceeded)
	_, err = loop.Run(ctx, s, []string{"k"})
	require.ErrorIs(t, err, context.DeadlineExceeded, "Run must fail if the context is already done")
	_, err = script.New[int]("return 1").Run(ctx, s, nil)
	require.ErrorIs(t, err, context.DeadlineExceeded, "even a short script must not start if the context is already done")
	there, err := types.NewCounter(s, "k").Exists(t.Context())
	require.NoError(t, err)
	require.False(t, there)

	within, cancel := context.WithCancel(t.Context())
	time.AfterFunc(20*time.Millisecond, cancel)
	require.ErrorIs(t, s.Update(within, func(ctx context.Context, tx *store.Tx) error {
		_, err := loop.Run(ctx, tx, []string{"k"})
		return err
	}), context.Canceled)
}

// pollCounter is a context that counts the calls of Err.
type pollCounter struct {
	context.Context
	times atomic.Int64
}

func (a *pollCounter) Err() error {
	a.times.Add(1)
	return a.Context.Err()
}

// TestCloseEndsLoops checks that Close stops an endless script instead of waiting for it.
func TestCloseEndsLoops(t *testing.T) {
	s := store.New(store.Options{})
	ctx, done := &pollCounter{Context: context.Background()}, make(chan error)
	go func() {
		_, err := script.New[int]("while true do end").Run(ctx, s, []string{"k"})
		done <- err
	}()
	require.Eventually(t, func() bool { return ctx.times.Load() > 10 }, testenv.HangTimeout, time.Millisecond)
	require.NoError(t, s.Close())
	require.ErrorIs(t, <-done, store.ErrClosed)
}
