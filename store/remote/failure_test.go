package remote_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

// behindProxy returns a real server, a proxy that the test controls, and a store that connects through the proxy.
func behindProxy(t testing.TB, o remote.Options) (*oracle.Node, *oracle.Proxy, *store.Store) {
	server := oracle.NodeAt(t, oracle.StartRedis(t))
	link := oracle.StartProxy(t, server.Addr)
	return server, link, open(t, o, link.Addr)
}

// TestRetriesReadsAndUnsentWrites also checks that a write whose reply is lost returns ErrUnknown and is not
// repeated.
func TestRetriesReadsAndUnsentWrites(t *testing.T) {
	t.Parallel()
	server, link, s := behindProxy(t, remote.Options{})
	n, ctx, unknown := types.NewCounter(s, "n"), t.Context(), 0
	for i := range 20 {
		link.CutAfter(0)
		if _, err := n.Incr(ctx); err != nil {
			require.ErrorIs(t, err, remote.ErrUnknown)
			unknown++
		}
		link.CutAfter(0)
		require.LessOrEqual(t, value(n.Get(ctx)), int64(i+1))
	}
	require.Positive(t, unknown)

	link.Route("")
	time.AfterFunc(50*time.Millisecond, func() { link.Route(server.Addr) })
	late := remote.New(remote.Options{Addresses: []string{link.Addr}})
	defer func() { _ = late.Close() }()
	require.EqualValues(t, 1, must(types.NewCounter(late, "m").Incr(ctx)))
}

func TestUnresponsiveServerTimesOut(t *testing.T) {
	t.Parallel()
	_, link, s := behindProxy(t, remote.Options{Timeout: testenv.RealTimeout, RetryTimeout: -1})
	link.Stall(true)
	_, err := types.NewCounter(s, "n").Incr(t.Context())
	require.ErrorIs(t, err, remote.ErrUnknown)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, _, err = types.NewCounter(s, "n").Get(ctx)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.NotErrorIs(t, err, remote.ErrUnknown)
}

// TestCanceledWaitsLoseNoElement checks blocking pops whose context is canceled just as an element arrives.
func TestCanceledWaitsLoseNoElement(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t, 0)
	jobs := types.NewList[int](open(t, remote.Options{}, oracle.StartRedis(t)), "jobs")
	for i := range 200 {
		ctx, cancel := context.WithCancel(t.Context())
		var pusher sync.WaitGroup
		pusher.Go(func() {
			<-time.After(time.Millisecond)
			time.AfterFunc(time.Duration(r.IntN(100))*time.Microsecond, cancel)
			must(jobs.PushBack(t.Context(), i))
		})
		got, err := jobs.WaitPopFront(ctx)
		if pusher.Wait(); err != nil {
			require.ErrorIs(t, err, context.Canceled)
			require.NotErrorIs(t, err, remote.ErrUnknown)
			got = value(jobs.PopFront(t.Context()))
		}
		require.Equal(t, i, got)
	}
}

func TestSubscriberLearnsOfAGap(t *testing.T) {
	t.Parallel()
	server, link, s := behindProxy(t, remote.Options{})
	var heard []string
	messages := types.NewTopic[string](s, "news").Subscribe(t.Context())
	link.Route(server.Addr)
	for v, err := range messages {
		if heard = append(heard, fmt.Sprint(v, errors.Is(err, store.ErrGap))); err == nil {
			break
		}
		server.Must("PUBLISH news again")
	}
	require.Equal(t, []string{"true", "againfalse"}, heard)
	until(t, func() bool { return server.Ask("PUBSUB NUMSUB news") == `["news" :0]` })
}

// TestWatchUnderContention checks that concurrent watch transactions lose no increment, even if the key changes
// while their functions run.
func TestWatchUnderContention(t *testing.T) {
	t.Parallel()
	s := open(t, remote.Options{}, oracle.StartRedis(t))
	n := types.NewCounter(s, "n")
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			for done := 0; done < 25; {
				err := must(s.Watch(t.Context(), "n")).Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
					return n.In(tx).Set(ctx, value(n.In(tx).Get(ctx))+1)
				})
				if !errors.Is(err, store.ErrChanged) {
					done += must(1, err)
				}
			}
		})
	}
	all.Wait()
	require.EqualValues(t, 100, value(n.Get(t.Context())))
}

func TestLocalOnlyCallsReturnErrRemote(t *testing.T) {
	t.Parallel()
	s, ctx := open(t, remote.Options{}, served(t)), t.Context()
	second := func(_ any, err error) error { return err }
	for i, err := range []error{
		second(s.Events(ctx, "*")), second(s.Digest(ctx)), second(s.Backup(ctx, io.Discard)), s.Restore(ctx, strings.NewReader("")),
		second(s.Export(ctx, io.Discard, store.ExportOptions{})), second(s.Import(ctx, strings.NewReader(""), store.ImportOptions{})), s.Promote(ctx), s.Save(ctx),
		must(s.Watch(ctx, "k")).Update(ctx, func(ctx context.Context, tx *store.Tx) error { return second(tx.Len(ctx)) }),
		resp.NewServer(s, resp.Options{}).Err(),
	} {
		require.ErrorIs(t, err, store.ErrRemote, i)
	}

	require.NoError(t, types.NewString[int](s, "k").Set(ctx, 1))
	require.True(t, must(s.CopyTo(ctx, "k", 1, "l")) && must(s.Move(ctx, "k", 1)))
	require.NoError(t, s.SwapDB(ctx, 1, 2))
	require.EqualValues(t, 2, must(s.Select(2).Len(ctx)))

	time.AfterFunc(20*time.Millisecond, func() { _ = s.Close() })
	require.ErrorIs(t, second(types.NewList[int](s, "l").WaitPopFront(ctx)), store.ErrClosed)
	require.ErrorIs(t, second(s.Len(ctx)), store.ErrClosed)
}

func TestAuthAndTLS(t *testing.T) {
	t.Parallel()
	web := httptest.NewTLSServer(nil) // for its certificate
	web.Close()
	srv := resp.NewServer(local(t), resp.Options{Password: "secret", TLS: &tls.Config{Certificates: web.TLS.Certificates}})
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	go func() { _ = srv.Serve(l) }()
	defer func() { _ = srv.Close() }()
	at, trust := []string{l.Addr().String()}, web.Client().Transport.(*http.Transport).TLSClientConfig
	require.Zero(t, must(open(t, remote.Options{Password: "secret", TLS: trust}, at...).Len(t.Context())))
	for want, o := range map[string]remote.Options{
		"invalid username-password": {Addresses: at, Password: "secret2", TLS: trust}, "certificate": {Addresses: at, TLS: new(tls.Config)},
		"is empty": {}, "host:port": {Addresses: []string{":secret@" + at[0]}},
	} {
		o.RetryTimeout = time.Hour
		s := remote.New(o)
		_, err := s.Len(t.Context())
		require.ErrorContains(t, err, want)
		require.NotContains(t, fmt.Sprint(err, remote.Options{Password: "secret", SentinelPassword: "secret"}), "secret")
		require.NoError(t, s.Close())
	}
}
