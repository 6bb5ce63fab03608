//go:build unix

package remote_test

import (
	"bytes"
	"context"
	"net"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

func TestSharedDirectory(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	dir := filepath.Join(testenv.SocketDir(t), "my data")
	first := must(resp.Open(dir, store.Options{}, resp.Options{}))
	defer func() { _ = first.Close() }()
	second := must(resp.Open(dir, store.Options{}, resp.Options{}))
	defer func() { _ = second.Close() }()

	var stores []*store.Store
	for _, o := range []remote.Options{
		{Dial: first.Dial},
		{Dial: second.Dial},
		{Dial: resp.Dialer(dir)},
		{Addresses: []string{second.Addr()}},
		{Addresses: []string{"unix:" + second.Addr()}},
		{Addresses: []string{second.URL()}},
	} {
		s := must(remote.Open(ctx, o))
		defer func() { _ = s.Close() }()
		stores = append(stores, s)
	}

	var calls int64
	use := func(s *store.Store) {
		calls++
		orders := must(table.Open[int64, string](ctx, s, "orders"))
		jobs := queue.New[int64](s, "jobs", queue.Options{})
		require.Equal(t, calls, must(orders.Add(ctx, func(int64) string { return "tea" })))
		must(jobs.Add(ctx, calls))
		require.Equal(t, calls, must(types.NewCounter(s, "calls").Incr(ctx)))
	}
	for _, s := range stores {
		use(s)
	}
	require.NoError(t, first.Close())
	for _, s := range stores[1:] {
		use(s)
	}
}

// An owner that hands over makes writes fail before it closes the connection.
func TestWriteThatTheSocketRefusesIsRetried(t *testing.T) {
	t.Parallel()
	db := must(resp.Open(testenv.SocketDir(t), store.Options{}, resp.Options{}))
	defer func() { _ = db.Close() }()
	var refuse atomic.Bool
	s := must(remote.Open(t.Context(), remote.Options{Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		c, err := db.Dial(ctx, "", "")
		return refusingConn{c, &refuse}, err
	}}))
	defer func() { _ = s.Close() }()

	counter := types.NewCounter(s, "n")
	must(counter.Incr(t.Context()))
	refuse.Store(true)
	require.EqualValues(t, 2, must(counter.Incr(t.Context())))
}

// A refusingConn fails the next INCR after refuse is set.
type refusingConn struct {
	net.Conn
	refuse *atomic.Bool
}

func (c refusingConn) Write(p []byte) (int, error) {
	if bytes.Contains(bytes.ToLower(p), []byte("incr")) && c.refuse.Swap(false) {
		return 0, syscall.EPIPE
	}
	return c.Conn.Write(p)
}
