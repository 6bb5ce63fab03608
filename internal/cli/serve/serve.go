// Package serve runs a server process: it opens the listeners and the store, serves clients, and shuts down
// gracefully. A Plan configures it from a redis.conf.
package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// Options configures the store and the addresses of a server.
type Options struct {
	Endpoints []Endpoint
	Dir       string // empty for an in-memory store
	Store     store.Options
	Resp      resp.Options
	Out       io.Writer // receives human-readable status messages

	// Hooks that a Plan sets. Each may be nil.
	open      func(context.Context) (*store.Store, error) // replaces Open
	configure func(*server.Server) error
	ready     func()
}

// Run serves until ctx is done or a client sends SHUTDOWN.
func (o *Options) Run(ctx context.Context) (err error) {
	if err := o.Resp.Check(); err != nil {
		return err
	}
	o.Store.Follower = o.Resp.Follows()
	listeners, err := o.listen() // listen first, so that clients which connect during recovery wait
	defer closeAll(listeners)
	if err != nil {
		return err
	}
	if o.open == nil {
		o.open = o.Open
	}
	s, err := o.open(ctx)
	if err != nil {
		if ctx.Err() != nil { // a signal interrupted recovery
			err = nil
		}
		return err
	}
	srv := newServer(s, o.Resp)
	if err = srv.Start(new(net.Dialer).DialContext); err == nil && o.configure != nil {
		err = o.configure(srv)
	}
	if err == nil {
		err = o.serve(ctx, listeners, srv)
	}
	return errors.Join(err, srv.Close(), s.Close())
}

func newServer(s *store.Store, o resp.Options) *server.Server {
	return server.New(bridge.Engine(s), bridge.Persistence(s), server.Options(o))
}

// shutdownTimeout is how long clients may take to read their last replies.
const shutdownTimeout = 5 * time.Second

func (o *Options) serve(ctx context.Context, listeners []net.Listener, srv *server.Server) error {
	if limit := srv.MaxClients(); limit < o.Resp.MaxClients {
		fmt.Fprintf(o.Out, "No more than %d clients at a time, not %d: the system allows too few open files (ulimit -n)\n", limit, o.Resp.MaxClients)
	}
	if o.ready != nil {
		o.ready()
	}
	served := make(chan error, len(listeners))
	for _, l := range listeners {
		go func() { served <- srv.Serve(l) }()
		fmt.Fprintln(o.Out, "Reside accepts connections on", l.Addr())
	}
	stop := ctx.Done()
	for {
		select {
		case err := <-served:
			if errors.Is(err, resp.ErrServerClosed) { // a client sent SHUTDOWN
				err = nil
			}
			return err
		case <-stop:
		}
		// ctx stays canceled, so after an aborted shutdown the next signal needs a new context.
		next, release := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		defer release()
		err := srv.Terminate(shutdownTimeout)
		if !errors.Is(err, server.ErrShutdownAborted) {
			return err
		}
		o.Store.Logger.Warn("shutdown aborted", "error", err)
		stop = next.Done()
	}
}
