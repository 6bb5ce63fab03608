package server

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClientsAreEvictedAtMaxmemoryClients(t *testing.T) {
	value := strings.Repeat("x", 256<<10)
	for name, grow := range map[string]func(admin client, victim *peer, round int){
		"incomplete command": func(_ client, victim *peer, round int) {
			_, _ = io.WriteString(victim, orElse(round == 0, "*2\r\n$4\r\nECHO\r\n$500000000\r\n", "")+value)
		},
		"transaction": func(_ client, victim *peer, round int) {
			_, _ = io.WriteString(victim, orElse(round == 0, "MULTI\r\n", "")+wireCommand("ECHO", value[:30000]))
		},
		"watched keys": func(_ client, victim *peer, round int) {
			_, _ = io.WriteString(victim, wireCommand("WATCH", fmt.Sprint(round, value[:30000])))
		},
		"unread messages": func(admin client, victim *peer, round int) {
			if round == 0 {
				victim.send("SUBSCRIBE c\r\n")
			}
			admin.call("PUBLISH", "c", value)
		},
		"unread replies": func(admin client, victim *peer, round int) {
			if round == 0 {
				admin.run("SETRANGE k 30000000 x")
				victim.send("GET k\r\n")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, addr := start(t, Options{})
			admin, bystander, victim := connect(t, addr), connect(t, addr), dial(t, addr)
			admin.ok("CLIENT NO-EVICT on", "CONFIG SET maxmemory-clients 1mb")
			require.Equal(t, "+OK", admin.call("CONFIG", "SET", "client-output-buffer-limit", "pubsub 0 0 0").String())
			victim.do("PING", "+PONG\r\n")
			round := 0
			until(t, func() bool {
				grow(admin, victim, round)
				round++
				return s.stats.evictedClients.Load() > 0
			})
			victim.readUntilClosed()
			require.Equal(t, "+PONG", bystander.run("PING"))
			require.Contains(t, admin.run("INFO stats"), `evicted_clients:1\r`)
			require.Len(t, admin.call("ECHO", strings.Repeat(value, 8)).Text, 2<<20)
			until(t, func() bool { return s.clientMemory.total.Load() < minClientMemory })
		})
	}
}

func TestClientListShowsUnsentOutput(t *testing.T) {
	_, addr := start(t, Options{})
	c := connect(t, addr)
	dial(t, addr).do("SUBSCRIBE c", "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n")
	backlog := regexp.MustCompile(`oll=[1-9]\d+ omem=\d{7}`)
	until(t, func() bool {
		c.call("PUBLISH", "c", strings.Repeat("x", 256<<10))
		return backlog.MatchString(c.run("CLIENT LIST TYPE pubsub"))
	})
}
