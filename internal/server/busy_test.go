package server

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestKilledScriptsAreWhole: one that is killed has written nothing, at whatever moment that happens.
func TestKilledScriptsAreWhole(t *testing.T) {
	s, addr := start(t, Options{})
	c := dial(t, addr)
	var over atomic.Bool
	var killer sync.WaitGroup
	killer.Go(func() {
		for !over.Load() {
			_ = s.killScripts(false) // there may be none, or one that has written
			for range rand.IntN(300) {
				runtime.Gosched()
			}
		}
	})
	defer killer.Wait()
	defer over.Store(true)
	killed, done := 0, 0
	for i := 0; i < 300 || min(killed, done) == 0 && i < 100000; i++ { // on a busy machine the killer may come late
		reply := c.ask(`EVAL "for i = 1, 9000 do end redis.call('INCR', 'a') for i = 1, 11000 do end return redis.call('INCR', 'b')" 0`)
		if strings.Contains(reply, "killed by user") {
			killed++
		} else {
			done++
		}
		require.Equal(t, c.ask("GET a"), c.ask("GET b"), reply)
	}
	require.Positive(t, killed)
	require.Positive(t, done)
}

// TestKillPassesThoseWhoWait for the key of a script that loops: they go on when it has ended.
func TestKillPassesThoseWhoWait(t *testing.T) {
	s, addr := start(t, Options{})
	looping, waiting, killer := dial(t, addr), dial(t, addr), dial(t, addr)
	killer.do("CONFIG SET busy-reply-threshold 3600000", "+OK\r\n")
	looping.send("EVAL \"while true do end\" 1 k\r\n")
	until(t, func() bool {
		return slices.ContainsFunc(s.clients(), func(c *conn) bool { return c.running.has(runsScript) })
	})
	waiting.send("INCR k\r\n")
	until(t, func() bool { return strings.Contains(killer.ask("CLIENT LIST"), "cmd=incr") })
	killer.do("SCRIPT KILL", "+OK\r\n")
	require.Contains(t, looping.read(), "killed by user")
	waiting.want(":1\r\n")
}
