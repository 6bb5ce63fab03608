package commands

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine/event"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// TestEventsMatchRedis runs every script on a real redis-server with all keyspace notifications enabled, and on
// Reside with both a listener and a subscriber. Each case must produce the same events in the same order.
func TestEventsMatchRedis(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	requireAllSeen(t, compareScriptEvents(t, oracle.StartRedis(t), oracleScripts(t)))
}

// TestEventsMatchValkey is like TestEventsMatchRedis for the string commands that Valkey adds.
func TestEventsMatchValkey(t *testing.T) {
	compareScriptEvents(t, oracle.StartOther(t, "valkey-9.1"), []string{"../../command/testdata/string_valkey_9.1.script"})
}

// TestEventsMatchRedis8 is like TestEventsMatchRedis for the commands and options of Redis 8.2 and later.
func TestEventsMatchRedis8(t *testing.T) {
	testenv.Sequential(t)
	paths, err := filepath.Glob("../../command/testdata/*_8.[2468].script")
	require.NoError(t, err)
	compareScriptEvents(t, oracle.StartOther(t, "redis-8.8"), paths)
}

// compareScriptEvents checks that the scripts cause the same events on Reside as on the server at addr, and returns
// the names of those events.
func compareScriptEvents(t *testing.T, addr string, paths []string) map[string]bool {
	real := newKeyspaceSubscriber(t, addr)
	ours := newSubject(t)
	heard, told, seen := newEventListener(t, ours.store), newKeyspaceSubscriber(t, ours.addr), map[string]bool{}
	for _, path := range paths {
		f, err := oracle.Parse(path)
		require.NoError(t, err)
		f.Cases = slices.DeleteFunc(f.Cases, func(c oracle.Case) bool { return strings.HasPrefix(c.Name, "deviation:") })
		t.Run(filepath.Base(path), func(t *testing.T) {
			var want, got caseEvents
			t.Run("redis", func(t *testing.T) {
				oracle.Run(t, f, addr, 3, func(t *testing.T) { want.set(t, real.drain(t)) })
			})
			t.Run("reside", func(t *testing.T) {
				oracle.Run(t, f, ours.addr, 3, func(t *testing.T) {
					messages := told.drain(t)
					require.Equal(t, heard.drain(t), messages)
					got.set(t, messages)
				})
			})
			require.Len(t, got.lists, len(want.lists))
			for i, c := range f.Cases {
				compareEvents(t, c.Name, want.lists[i], got.lists[i], seen)
			}
		})
	}
	return seen
}

// caseEvents holds the events of each case of a script.
type caseEvents struct {
	lists [][]string
	last  *testing.T
}

// set records the events of the case that t runs. They replace those of an earlier run of the same case.
func (c *caseEvents) set(t *testing.T, events []string) {
	if t != c.last {
		c.lists, c.last = append(c.lists, nil), t
	}
	c.lists[len(c.lists)-1] = events
}

// deviations are cases whose events differ, with the reason.
var deviations = map[string]string{
	"what is wrong with XAUTOCLAIM": "Redis looks for the key before it looks at numbers",

	"debug": "DEBUG POPULATE sets keys; in Redis it adds them where no command does",
}

func compareEvents(t *testing.T, name string, want, got []string, seen map[string]bool) {
	if reason, ok := deviations[name]; ok {
		require.NotEqual(t, want, got, "%s now matches Redis; remove it from deviations (%s)", name, reason)
		return
	}
	require.Equal(t, strings.Join(want, "\n"), strings.Join(got, "\n"), name)
	for _, line := range got {
		seen[line[strings.LastIndexByte(line, ' ')+1:]] = true
	}
}

// requireAllSeen fails the test unless seen has every event that a script can cause on the oracle.
func requireAllSeen(t *testing.T, seen map[string]bool) {
	elsewhere := []event.Name{
		event.Evicted,                                 // see TestEvictedEvents
		event.HExpire, event.HPersist, event.HExpired, // added in 7.4; see TestFieldExpiryEvents
		event.Overwritten, event.TypeChanged, // added in 8.2; see TestNewerNotificationsMatchRedis8
	}
	for n := event.JSONSet; n <= event.BloomAdd; n++ {
		elsewhere = append(elsewhere, n) // see TestModuleEvents
	}
	for n := event.New; n <= event.Last; n++ {
		require.Equal(t, !slices.Contains(elsewhere, n), seen[n.String()], "%s", n)
	}
}

// oracleScripts returns the paths of the scripts that redis-server 7.0.15 supports. It omits connection.script and
// pubsub.script, which inspect other clients and would see the subscriber.
func oracleScripts(t *testing.T) (paths []string) {
	all, err := filepath.Glob("../../command/testdata/*.script")
	require.NoError(t, err)
	newer := regexp.MustCompile(`_(\d+\.\d+|own)\.script$`)
	for _, p := range all {
		if !newer.MatchString(p) && filepath.Base(p) != "connection.script" && filepath.Base(p) != "pubsub.script" {
			paths = append(paths, p)
		}
	}
	require.NotEmpty(t, paths)
	return paths
}

// marker and endMessage are the sentinel key and the sentinel message that end the events of a case.
const marker, endMessage = "marker", "last word"

// keyspaceSubscriber receives a server's keyspace notifications over Pub/Sub.
type keyspaceSubscriber struct{ admin, sub *oracle.Client }

func newKeyspaceSubscriber(t *testing.T, addr string) *keyspaceSubscriber {
	admin, err := oracle.Dial(addr, 2)
	require.NoError(t, err)
	t.Cleanup(admin.Close)
	sub, err := oracle.Dial(addr, 2)
	require.NoError(t, err)
	t.Cleanup(sub.Close)
	v, err := admin.Do("CONFIG", "SET", "notify-keyspace-events", "EAnm")
	require.NoError(t, err)
	require.Equal(t, "+OK", v.String())
	_, err = sub.Do("PSUBSCRIBE", "__keyevent@*__:*")
	require.NoError(t, err)
	return &keyspaceSubscriber{admin, sub}
}

// drain returns the events published since the last call.
func (n *keyspaceSubscriber) drain(t *testing.T) (list []string) {
	_, err := n.admin.Do("PUBLISH", "__keyevent@0__:set", endMessage)
	require.NoError(t, err)
	for {
		v, err := n.sub.Receive()
		require.NoError(t, err)
		switch v.Elems[3].Text {
		case endMessage:
			return list
		case marker:
			continue
		}
		var db int
		channel := v.Elems[2].Text
		_, err = fmt.Sscanf(channel, "__keyevent@%d__:", &db)
		require.NoError(t, err)
		list = append(list, formatEvent(db, v.Elems[3].Text, channel[strings.IndexByte(channel, ':')+1:]))
	}
}

func formatEvent(db int, key, name string) string { return fmt.Sprintf("%d %q %s", db, key, name) }

// eventListener receives a store's events in process.
type eventListener struct {
	s      *store.Store
	events *store.Events
}

func newEventListener(t *testing.T, s *store.Store) *eventListener {
	o := store.EventOptions{AllDatabases: true, Buffer: 1 << 20}
	for n := event.None + 1; n <= event.Last; n++ {
		if n != event.Overwritten && n != event.TypeChanged { // the subscriber does not enable them
			o.Names = append(o.Names, store.EventName(n))
		}
	}
	events, err := s.EventsWith(t.Context(), "*", o)
	require.NoError(t, err)
	t.Cleanup(events.Close)
	return &eventListener{s, events}
}

func (h *eventListener) drain(t *testing.T) (list []string) {
	require.NoError(t, types.NewString[string](h.s, marker).Set(t.Context(), ""))
	for {
		e, err := h.events.Next(t.Context())
		require.NoError(t, err)
		switch {
		case e.Key != marker:
			list = append(list, formatEvent(e.DB, e.Key, e.Name.String()))
		case e.Name == store.EventSet:
			return list
		}
	}
}
