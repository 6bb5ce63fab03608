package remote_test

import (
	"context"
	"net"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

func TestDefaultLogHasUnreachableServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := oracle.DefaultLog(t)
		refuse := func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
		s := remote.New(remote.Options{Addresses: []string{"server:6379"}, Dial: refuse})
		q := queue.New[int](s, "mail", queue.Options{})
		var background sync.WaitGroup
		defer background.Wait()
		defer func() { require.NoError(t, s.Close()) }()
		background.Go(func() { _ = q.Run(t.Context(), 1, func(context.Context, queue.Job[int]) error { return nil }) })
		background.Go(func() { _ = q.Repeat(t.Context(), queue.Schedule{Name: "report", Every: time.Second}, 1) })

		time.Sleep(9 * time.Second)
		require.Empty(t, log.String(), "a restart of the server must not be logged")
		time.Sleep(50 * time.Second)
		require.Equal(t, 1, log.Count("reside: cannot connect"))
		require.Equal(t, 1, log.Count("reside: queue: cannot update jobs"))
	})
}

func TestInRejectsOtherServer(t *testing.T) {
	connect := func(server *redistest.Server) *store.Store {
		s := remote.New(remote.Options{Addresses: []string{server.Addr()}})
		t.Cleanup(func() { _ = s.Close() })
		return s
	}
	server := redistest.New(t, redistest.Options{})
	s := connect(server)
	setFrom := func(home *store.Store) error {
		return s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			return types.NewCounter(home, "n").In(tx).In(tx).Set(ctx, 1)
		})
	}
	require.NoError(t, setFrom(s))
	require.NoError(t, setFrom(connect(server)))
	require.ErrorIs(t, setFrom(s.Select(1)), store.ErrOtherStore)
	require.ErrorIs(t, setFrom(connect(redistest.New(t, redistest.Options{}))), store.ErrOtherStore)
	require.ErrorIs(t, setFrom(store.New(store.Options{})), store.ErrOtherStore)
}

func TestDefaultLogHasTransactionThatConflictsWithItself(t *testing.T) {
	log := oracle.DefaultLog(t)
	synctest.Test(t, func(t *testing.T) {
		s := remote.New(remote.Options{Addresses: []string{"server:6379"}, Dial: redistest.New(t, redistest.Options{}).Dial})
		defer func() { require.NoError(t, s.Close()) }()
		outer, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		n := types.NewCounter(s, "n")
		err := s.Update(outer, func(ctx context.Context, tx *store.Tx) error {
			if _, _, err := n.In(tx).Get(ctx); err != nil {
				return err
			}
			_, err := n.Incr(outer)
			return err
		})
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
	require.Equal(t, 1, log.Count("transaction keeps conflicting"))
	require.Contains(t, log.String(), "default_log_test.go")
}
