package remote_test

import (
	"context"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	servers "github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

// TestDocumentedACLUser checks that the server denies the README's user nothing that the store sends.
func TestDocumentedACLUser(t *testing.T) {
	t.Parallel()
	server, ctx := servers.NodeAt(t, servers.StartRedis(t)), t.Context()
	server.Must(string(regexp.MustCompile(`(?m)^ACL SETUSER .*`).Find(must(os.ReadFile("README.md")))))
	s := open(t, remote.Options{
		Username: "app", Password: "password", Database: 1, Timeout: time.Minute, Near: remote.Near{Patterns: []string{"near"}},
	}, server.Addr)
	must(types.NewCounter(s, "near").Incr(ctx))
	require.EqualValues(t, 1, value(types.NewCounter(s, "near").Get(ctx)))
	must(script.New[int]("return 1").Run(ctx, s, nil))

	topic := types.NewTopic[int](s, "topic")
	messages := topic.Subscribe(ctx)
	must(topic.Publish(ctx, 1))
	must(firstOf(messages))

	stream := types.NewStream[int](s, "stream")
	must(stream.Add(ctx, 1))
	must(stream.Group("g").Create(ctx, types.EntryID{}))
	m := must(firstOf(stream.Group("g").Retry(time.Minute, 3).Messages(ctx, "worker")))
	require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		must(types.NewCounter(tx, "n").Incr(ctx))
		_, err := m.In(tx).Ack(ctx)
		return err
	}))

	errs := make(chan error)
	go func() { _, err := types.NewList[int](s, "jobs").WaitPopFront(ctx); errs <- err }()
	until(t, func() bool { return must(server.Blocked()) == 1 })
	require.NoError(t, s.Close())
	require.ErrorIs(t, <-errs, store.ErrClosed)
	require.Equal(t, "[]", server.Ask("ACL LOG"))
}
