// Package handles provides the stores on which the typed handles of a cluster node run.
//
// Every call of the linearizable store is sent to the server of its shard's leader by package store/remote, even if
// this node is the leader. Calls therefore behave alike on all nodes, and user code never sees uncommitted data.
package handles

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
)

// Config configures the stores of a node.
type Config struct {
	// Node is the node. Its View and Copy methods must work when New is called.
	Node sharding.Node
	// Dial opens an authenticated RESP connection to a node of the view, which may be this node.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Timeout is the election timeout. The default is 1 second.
	Timeout time.Duration
	// RetryTimeout is how long a call is retried, as in remote.Options. The default is 30 seconds.
	RetryTimeout time.Duration
	// Clock provides the time for locks, caches, limiters and queues. It must be the clock by which the keys expire.
	// The default is the system clock.
	Clock store.Clock
	// Logger receives messages about lost connections. The default is as in remote.Options.
	Logger *slog.Logger
}

// New returns the two stores of a node. The local store serves reads from the node's copies where it can, and is
// otherwise like the linearizable store, whose connections it shares. The caller must close both stores together, which
// does not close the copies.
func New(c Config) (linearizable, local *store.Store) {
	linearizable = newClient(c)
	client := bridge.Target(linearizable)
	copies := command.Target{Engine: client.Engine, Handles: client.Handles, Remote: command.NewCopies(client, c.Node)}
	local = store.New(bridge.WithRemote(store.Options{}, copies))
	bridge.Engine(linearizable).Disable(unsupportedError{})
	bridge.Engine(local).Disable(unsupportedError{})
	return linearizable, local
}

// unsupportedError is the error of methods such as Store.Save, which need all data in one engine.
type unsupportedError struct{}

func (unsupportedError) Error() string {
	return "reside: operation is not supported by the store of a cluster node: " +
		"use Node.Backup, Node.Restore or Node.Local().Events instead"
}

func (unsupportedError) Unwrap() error { return store.ErrRemote }

// newClient returns a remote store that follows the views of c.Node.
func newClient(c Config) *store.Store {
	election := cmp.Or(c.Timeout, time.Second)
	s := remote.New(remote.Options{
		Dial: c.Dial, RetryTimeout: c.RetryTimeout, Logger: c.Logger,
		// A server holds a command for up to 3 seconds during an election, and then for up to 10 election timeouts
		// until it is committed. Failed nodes are detected sooner, because they leave the view.
		Timeout: 5*time.Second + 10*election,
	})
	if c.Clock != nil {
		type client interface {
			WithClock(clocks.Clock) *store.Store
		}
		_ = s.Close() // it is unused
		s = bridge.Target(s).Remote.(client).WithClock(clocks.Adapt(c.Clock))
	}
	bridge.Target(s).Remote.(sharding.Client).Embed(c.Node, election)
	return s
}
