package psync_test

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

const secret = "hunter2"

func TestPrimaryAndReplicaLogLinkEvents(t *testing.T) {
	t.Parallel()
	var above, below oracle.LogBuffer
	p := serve(t, store.New(store.Options{Logger: above.Logger(), SlowTransaction: 1}), resp.Options{})
	r := serve(t, store.New(store.Options{Logger: below.Logger()}), resp.Options{})
	hears := func(h *oracle.LogBuffer, times int, text string) {
		p.Until(text, func() bool { return h.Count(text) >= times })
	}
	link := behindProxy(t, p.Node, r.Node)
	// On a coarse clock, as on Windows, a script may appear to take no time.
	p.Until("a slow transaction is logged", func() bool {
		p.Must("EVAL", "for i=1,1e4 do end return redis.call('SET', KEYS[1], '"+secret+"')", "1", secret)
		return above.Count(`"slow transaction" kind=commands`) > 0
	})
	hears(&above, 1, `"replica joined" full_sync=true`)
	link.Route("")
	hears(&above, 1, "replica lost")
	hears(&below, 1, `"link to primary down" primary=`+link.Addr)
	link.Route(p.Addr)
	hears(&above, 1, `"replica joined" full_sync=false`)
	hears(&below, 2, "link to primary up")
	require.NotContains(t, above.String()+below.String(), secret)
}

// TestLinkFailureIsLoggedOnce checks that a repeated connection failure is logged once, without the text of the
// server's reply.
func TestLinkFailureIsLoggedOnce(t *testing.T) {
	for reply, want := range map[string]string{
		"-ERR unknown command " + secret: "down.*error reply from the server: ERR",
		"-LOADING " + secret:             "down.*error reply from the server: LOADING",
		"+" + secret:                     "down.*violated the Redis replication protocol",
		"-WRONGPASS " + secret:           "given up.*access denied by the server",
	} {
		synctest.Test(t, func(t *testing.T) {
			var h oracle.LogBuffer
			s := store.New(store.Options{Follower: true, Logger: h.Logger()})
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			require.Error(t, psync.Follow(ctx, s, psync.Options{Address: "pipe", Password: secret + " and more",
				Dial: func(context.Context, string, string) (net.Conn, error) { return fixedReplyConn(reply), nil }}))
			require.NoError(t, s.Close())
			require.Regexp(t, "^.*"+want+".*\n$", h.String())
			require.NotContains(t, h.String(), secret)
		})
	}
}

// fixedReplyConn returns a connection to a fake server that sends reply in response to every write.
func fixedReplyConn(reply string) net.Conn {
	near, far := net.Pipe()
	go func() {
		for b := make([]byte, 1024); ; {
			if _, err := far.Read(b); err != nil {
				return
			}
			_, _ = io.WriteString(far, reply+"\r\n")
		}
	}()
	return near
}
