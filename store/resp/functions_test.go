package resp

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
)

// loadFunction loads a library with one function, called name, that returns word.
func loadFunction(t *testing.T, ask func(...string) string, name, word string) {
	t.Helper()
	source := "#!lua name=" + name + "\nredis.register_function{function_name='" + name + "', callback=function() return '" + word + "' end, flags={'no-writes'}}"
	require.Equal(t, `"`+name+`"`, ask("FUNCTION", "LOAD", "REPLACE", source))
}

// TestFunctionsArePersisted checks that libraries are recovered from both snapshots and the log.
func TestFunctionsArePersisted(t *testing.T) {
	dir := t.TempDir()
	in := func(use func(ask func(...string) string)) {
		s, err := store.Open(dir, store.Options{})
		require.NoError(t, err)
		t.Run("", func(t *testing.T) { use(ask(t, s)) })
		require.NoError(t, s.Close())
	}
	in(func(ask func(...string) string) {
		loadFunction(t, ask, "a", "old")
		loadFunction(t, ask, "b", "b")
		require.Equal(t, "+OK", ask("SAVE"))
		loadFunction(t, ask, "a", "new")
		require.Equal(t, "+OK", ask("FUNCTION", "DELETE", "b"))
	})
	in(func(ask func(...string) string) {
		require.Equal(t, `"new"`, ask("FCALL", "a", "0"))
		require.Equal(t, "-ERR Function not found", ask("FCALL", "b", "0"))
		require.Equal(t, "+OK", ask("SAVE"))
	})
	in(func(ask func(...string) string) { require.Equal(t, `"new"`, ask("FCALL", "a", "0")) })
}

// TestSetReplDoesNotOmitWrites checks a deviation from Redis, which would omit the RPUSH from its AOF and ignore
// the failing LSET on load. Reside treats a record that cannot be applied as corruption, so the store would not
// open.
func TestSetReplDoesNotOmitWrites(t *testing.T) {
	dir := t.TempDir()
	for _, source := range []string{
		`redis.set_repl(redis.REPL_NONE) redis.call('RPUSH', KEYS[1], 'old') redis.set_repl(redis.REPL_ALL) redis.call('LSET', KEYS[1], 0, 'new')`,
		``,
	} {
		s, err := store.Open(dir, store.Options{})
		require.NoError(t, err)
		t.Run("", func(t *testing.T) {
			require.Equal(t, `"new"`, ask(t, s)("EVAL", source+` return redis.call('LINDEX', KEYS[1], 0)`, "1", "list"))
		})
		require.NoError(t, s.Close())
	}
}

// TestFunctionsOfAFollower checks that a follower runs its primary's functions, applies changes to them
// immediately, and cannot modify them.
func TestFunctionsOfAFollower(t *testing.T) {
	primary, follower := store.New(store.Options{}), store.New(store.Options{Follower: true})
	a, b := ask(t, primary), ask(t, follower)
	loadFunction(t, a, "f", "one")
	ctx, cancel := context.WithCancel(t.Context())
	told := make(chan error, 1)
	go func() { told <- primary.Replicate(ctx, follower.Follower(), replicate.Options{}) }()
	until(t, func() bool { return follower.Position() == 1 })
	require.Equal(t, `"one"`, b("FCALL_RO", "f", "0"))
	loadFunction(t, a, "f", "two")
	until(t, func() bool { return follower.Position() == 2 })
	require.Equal(t, `"two"`, b("FCALL_RO", "f", "0"))
	require.Contains(t, b("FUNCTION", "FLUSH"), "-READONLY ")
	cancel()
	require.ErrorIs(t, <-told, context.Canceled)
}
