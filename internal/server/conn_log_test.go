package server

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/oracle"
)

func TestClientLimitsAreLogged(t *testing.T) {
	large := strings.Repeat("x", 2<<20)
	slowSubscriber := func(limit string) func(_, _ *peer) {
		return func(p, other *peer) {
			p.send(wireCommand("CONFIG", "SET", "client-output-buffer-limit", limit))
			p.want("+OK\r\n")
			other.send("SUBSCRIBE secret\r\n")
			other.want("*3\r\n$9\r\nsubscribe\r\n$6\r\nsecret\r\n:1\r\n")
			p.send(strings.Repeat(wireCommand("PUBLISH", "secret", large), 16))
		}
	}
	for name, tt := range map[string]struct {
		options Options
		exceed  func(p, other *peer)
		want    string
	}{
		"clients": {Options{MaxClients: 1}, func(_, _ *peer) {}, "maxclients"},
		"query": {Options{MaxQuery: 1000}, func(p, _ *peer) {
			p.send(wireCommand("SET", "secret", large[:10000]))
		}, "client-query-buffer-limit"},
		"query while blocked": {Options{MaxQuery: 1000}, func(p, _ *peer) {
			p.send("BLPOP secret 0\r\n" + strings.Repeat("PING\r\n", 2000))
		}, "client-query-buffer-limit"},
		"hard": {Options{}, slowSubscriber("pubsub 1mb 0 0"), "client-output-buffer-limit"},
		"soft": {Options{}, slowSubscriber("pubsub 0 1mb 0"), "client-output-buffer-limit"},
	} {
		t.Run(name, func(t *testing.T) {
			var log oracle.LogBuffer
			e := engine.New(engine.Options{Log: asynclog.New(log.Logger(), -1)})
			t.Cleanup(e.Close)
			s, addr := startOn(t, e, nil, tt.options)
			tt.exceed(dial(t, addr), dial(t, addr))
			until(t, func() bool {
				return s.stats.connections.Load()+s.stats.rejected.Load() == 2 && s.connected() == 1
			})
			e.Log().Close()
			require.Contains(t, log.String(), tt.want)
			require.NotContains(t, log.String(), "secret")
		})
	}
}
