package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/residedb/reside/store/resp"
)

// shutdownTimeout is how long clients may take to read their last replies.
const shutdownTimeout = 5 * time.Second

// run serves until ctx is done or a client sends SHUTDOWN.
func run(ctx context.Context, opts options, out io.Writer) (err error) {
	if opts.persist.needDir && opts.persist.dir == "" {
		return errors.New("-appendonly, -appendfsync and -save need -dir")
	}
	if opts.resp.TLS, err = opts.tls.config(); err != nil {
		return err
	}
	if err := opts.resp.Check(); err != nil {
		return err
	}

	// Listen first, so that clients which connect during recovery wait instead of being refused.
	listeners, err := listen(opts)
	for _, l := range listeners {
		defer func() { _ = l.Close() }()
	}
	if err != nil {
		return err
	}

	opts.store.Follower = opts.resp.Follows()
	s, err := open(ctx, opts.persist.dir, opts.store, out)
	if err != nil {
		if ctx.Err() != nil {
			return nil // a signal interrupted recovery
		}
		return err
	}
	srv := resp.NewServer(s, opts.resp)
	if limit := srv.MaxClients(); limit < opts.resp.MaxClients {
		fmt.Fprintf(out, "No more than %d clients at a time, not %d: the system allows too few open files (ulimit -n)\n", limit, opts.resp.MaxClients)
	}
	return errors.Join(serve(ctx, srv, listeners, out), srv.Close(), s.Close())
}

// listen opens the port and the UNIX socket. The caller must close the listeners, even if there is an error.
func listen(o options) (listeners []net.Listener, err error) {
	if o.addr == "" && o.socket == "" {
		return nil, errors.New("nowhere to listen: set a port or a UNIX socket")
	}
	if o.addr != "" {
		l, err := resp.Listen(o.addr)
		if err != nil {
			return nil, err
		}
		listeners = append(listeners, l)
	}
	if o.socket != "" {
		l, err := resp.ListenUnix(o.socket, o.perm)
		if err != nil {
			return listeners, err
		}
		listeners = append(listeners, l)
	}
	return listeners, nil
}

// serve accepts connections until ctx is done or the server stops, and then shuts down gracefully.
func serve(ctx context.Context, srv *resp.Server, listeners []net.Listener, out io.Writer) error {
	if err := srv.Err(); err != nil {
		return err
	}
	stopped := make(chan error, len(listeners))
	for _, l := range listeners {
		go func() { stopped <- srv.Serve(l) }()
		fmt.Fprintln(out, "Reside accepts connections on", l.Addr())
	}
	select {
	case err := <-stopped:
		if errors.Is(err, resp.ErrServerClosed) { // a client sent SHUTDOWN
			return nil
		}
		return err
	case <-ctx.Done():
	}
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	if err := srv.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return nil // Close disconnects the clients that did not read their replies
}
