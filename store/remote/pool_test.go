package remote_test

import (
	"context"
	"net"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/wire/bufconn"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/resp"
)

func TestSurplusIdleConnectionsAreClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		srv, addr := resp.NewServer(local(t), resp.Options{}), &net.TCPAddr{IP: net.IPv6loopback}
		t.Cleanup(func() { _ = srv.Close() })
		s := open(t, remote.Options{Dial: func(context.Context, string, string) (net.Conn, error) {
			here, there := bufconn.New(bufconn.Options{Client: addr, Server: addr})
			srv.ServeConn(there)
			return here, nil
		}}, "process")
		for range 10 {
			var watches []*store.Watch
			for i := range 100 {
				watches = append(watches, must(s.Watch(t.Context(), strconv.Itoa(i))))
			}
			for _, w := range watches {
				w.Close()
			}
			time.Sleep(400 * time.Millisecond)
		}
		require.EqualValues(t, 1+100, s.Stats().Remote.Dials, "a steady load must reuse its connections")
		time.Sleep(2 * time.Second)
		require.EqualValues(t, 1+32, s.Stats().Remote.Connections)
		require.NoError(t, s.Close())
		time.Sleep(time.Minute) // for the timers of rueidis
	})
}
