// Package serve runs a server as a program does: from its ports and files to its last snapshot.
// A Plan makes one of a redis.conf.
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

// Options say what is served, and where.
type Options struct {
	Endpoints []Endpoint
	Dir       string // "" for a store in memory only
	Store     store.Options
	Resp      resp.Options
	Out       io.Writer // gets lines for people

	// The steps that a Plan adds; each may be nil.
	open      func(context.Context) (*store.Store, error) // instead of Open
	configure func(*server.Server) error
	ready     func()
}

// Run serves until ctx ends or a client says SHUTDOWN.
func (o *Options) Run(ctx context.Context) (err error) {
	if err := o.Resp.Check(); err != nil {
		return err
	}
	o.Store.Follower = o.Resp.Follows()
	listeners, err := o.listen() // clients that come while the store is loaded wait
	defer closeAll(listeners)
	if err != nil {
		return err
	}
	if o.open == nil {
		o.open = o.Open
	}
	s, err := o.open(ctx)
	if err != nil {
		if ctx.Err() != nil { // it was told to stop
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
			if errors.Is(err, resp.ErrServerClosed) { // by SHUTDOWN
				err = nil
			}
			return err
		case <-stop:
		}
		// ctx has ended for good, so after SHUTDOWN ABORT the next signal needs a context of its own.
		next, release := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		defer release()
		if err := srv.Terminate(shutdownTimeout); err != server.ErrShutdownAborted {
			return err
		}
		fmt.Fprintln(o.Out, "Shutdown aborted by a client")
		stop = next.Done()
	}
}
