package lock

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
)

func TestTakeLocallyMatchesScript(t *testing.T) {
	ctx, random, clock := t.Context(), testenv.Rand(t, 0), redistest.NewClock(time.Time{})
	var locks [2]*Lock
	for i := range locks {
		s := store.New(store.Options{Clock: clock})
		t.Cleanup(func() { _ = s.Close() })
		locks[i] = New(s, "k", Options{})
	}
	native, lua, taken := locks[0], locks[1], 0
	for range 2000 {
		name := []string{lua.key, lua.key, lua.counter, lua.floor, lua.queue}[random.IntN(5)]
		value := []string{"text", "7", strconv.FormatInt(clock.Now().UnixMicro()+5000, 10)}[random.IntN(3)]
		set := random.IntN(5) == 0
		for _, l := range locks {
			_, err := l.store.Delete(ctx, name)
			if require.NoError(t, err); set {
				require.NoError(t, types.NewString[string](l.store, name).Set(ctx, value))
			}
		}
		yield := random.IntN(2) == 0
		want, err := lua.takeByScript(ctx, "v", yield)
		require.NoError(t, err)
		got, ok, err := native.takeLocally(ctx, "v", yield)
		if !ok {
			got, err = native.takeByScript(ctx, "v", yield)
		} else if got > 0 {
			taken++
		}
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.Equal(t, bridge.Engine(lua.store).Dump(), bridge.Engine(native.store).Dump())
		clock.Set(clock.Now().Add([]time.Duration{0, time.Microsecond, time.Hour, -time.Minute}[random.IntN(4)]))
	}
	require.Greater(t, taken, 500, "expected takeLocally to handle the usual cases")
}

func TestFreeLocallyMatchesScript(t *testing.T) {
	ctx := t.Context()
	set := func(l *Lock, key, value string) {
		require.NoError(t, types.NewString[string](l.store, key).Set(ctx, value))
	}
	for _, c := range []struct {
		name    string
		prepare func(l *Lock)
		isUsual bool
	}{
		{"held", func(l *Lock) { set(l, l.key, "v") }, true},
		{"free", func(*Lock) {}, false},
		{"held by another", func(l *Lock) { set(l, l.key, "w") }, false},
		{"with waiters", func(l *Lock) {
			set(l, l.key, "v")
			set(l, l.waiting, "1")
		}, false},
		{"of another type", func(l *Lock) {
			_, err := types.NewList[string](l.store, l.key).PushBack(ctx, "v")
			require.NoError(t, err)
		}, false},
	} {
		var locks [2]*Lock
		for i := range locks {
			s := store.New(store.Options{})
			t.Cleanup(func() { _ = s.Close() })
			locks[i] = New(s, "k", Options{})
			c.prepare(locks[i])
		}
		native, lua := locks[0], locks[1]
		want := lua.freeByScript(ctx, "v")
		ok, got := native.freeLocally(ctx, "v")
		require.Equal(t, c.isUsual, ok, c.name)
		if !ok {
			got = native.freeByScript(ctx, "v")
		}
		require.Equal(t, want, got, c.name)
		require.Equal(t, bridge.Engine(lua.store).Dump(), bridge.Engine(native.store).Dump(), c.name)
	}
}
