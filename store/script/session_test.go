package script_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge/scriptrun"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

// This file compares the package's scripts with those of the lock, the limiter and the queue, which run without a
// server.

// A storePair is two stores that receive the same scripts.
type storePair struct{ withServer, withoutServer *store.Store }

func newStorePair(t *testing.T, o store.Options) storePair {
	o.Seed = 1
	return storePair{newStore(t, o), newStore(t, o)}
}

// run runs a script on both stores, checks that the results are equal, and returns the error.
func (p storePair) run(t *testing.T, source string, args ...any) error {
	t.Helper()
	want, wantErr := script.New[any](source).Run(t.Context(), p.withServer, nil, args...)
	got, err := scriptrun.Run[any](t.Context(), p.withoutServer, scriptrun.New(source), nil, args...)
	require.Equal(t, fmt.Sprint(wantErr), fmt.Sprint(err), "%s %v", source, args)
	require.Equal(t, want, got, "%s %v", source, args)
	return err
}

func TestDataCommandsNeedNoServer(t *testing.T) {
	testenv.Sequential(t)
	synctest.Test(t, func(t *testing.T) {
		p := newStorePair(t, store.Options{})
		succeeded := 0
		for _, cmd := range command.NewTable(command.Defs()).All() {
			var args []any
			for word := range strings.SplitSeq(cmd.Meta().Name, "|") {
				args = append(args, word)
			}
			for range 6 {
				if err := p.run(t, "redis.call('FLUSHALL') return redis.call(unpack(ARGV))", args...); err == nil {
					succeeded++
				}
				args = append(args, "1")
			}
		}
		require.Greater(t, succeeded, 100)
	})
}

func TestTimesNeedNoServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newStorePair(t, store.Options{})
		err := p.run(t, "redis.call('SET', 'k', 1)")
		require.NoError(t, err)
		for range 3 {
			time.Sleep(time.Minute + time.Microsecond)
			err := p.run(t, "return {redis.call('TIME'), redis.call('OBJECT', 'IDLETIME', 'k'), redis.call('GET', 'k')}")
			require.NoError(t, err)
		}
	})
}

func TestLimitsNeedNoServer(t *testing.T) {
	const fill = "for i = 1, 1000 do redis.call('SETRANGE', i, 10000, 'x') end"
	err := newStorePair(t, store.Options{MaxMemory: 1 << 20, MaxScriptMemory: 1 << 20}).run(t, fill)
	require.ErrorIs(t, err, store.ErrNoMemory)
	err = newStorePair(t, store.Options{Follower: true}).run(t, fill)
	require.ErrorIs(t, err, store.ErrReplica)
}

func TestErrorOfQueueMatchesError(t *testing.T) {
	s := newStore(t, store.Options{})
	require.NoError(t, types.NewString[string](s, "queue:{q}:ready").Set(t.Context(), "a"))
	_, err := queue.New[int](s, "q", queue.Options{}).Stats(t.Context())
	var e *script.Error
	require.ErrorAs(t, err, &e)
	require.Equal(t, "WRONGTYPE", e.Code)
	require.ErrorIs(t, e, store.ErrWrongType)
}
