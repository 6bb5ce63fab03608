package main

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
)

// request is a call of a replicate.Follower method, as sent over the connection.
type request struct {
	Call    string
	At      replicate.State
	About   persist.Snapshot
	Chunk   persist.Chunk
	Records []persist.Record
}

// reply is the result of a request.
type reply struct {
	At    replicate.State
	Error string // empty on success
	Gap   bool   // the error is replicate.ErrGap
}

// Link is a replicate.Follower that forwards its calls over a connection. The peer must run Serve.
type Link struct {
	conn net.Conn
	mu   sync.Mutex // serializes calls
	out  *gob.Encoder
	in   *gob.Decoder
}

// NewLink returns a Link that uses conn.
func NewLink(conn net.Conn) *Link {
	return &Link{conn: conn, out: gob.NewEncoder(conn), in: gob.NewDecoder(conn)}
}

// call sends a request and waits for the reply. If ctx is done first, call closes the connection, because the state
// of the peer is then unknown.
func (l *Link) call(ctx context.Context, r request) (a reply, err error) {
	if err := ctx.Err(); err != nil {
		return a, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	stop := context.AfterFunc(ctx, func() { _ = l.conn.Close() })
	defer stop()
	if err = l.out.Encode(r); err == nil {
		err = l.in.Decode(&a)
	}
	switch {
	case ctx.Err() != nil:
		return a, ctx.Err()
	case err != nil:
		return a, err
	case a.Gap:
		return a, fmt.Errorf("%w: %s", replicate.ErrGap, a.Error)
	case a.Error != "":
		return a, errors.New(a.Error)
	}
	return a, nil
}

// State returns the replication state of the remote follower.
func (l *Link) State(ctx context.Context) (replicate.State, error) {
	a, err := l.call(ctx, request{Call: "state"})
	return a.At, err
}

// Continue tells the remote follower that replication resumes from the given state, without a full sync.
func (l *Link) Continue(ctx context.Context, state replicate.State) error {
	_, err := l.call(ctx, request{Call: "continue", At: state})
	return err
}

// Append sends records to the remote follower. It does not retain them.
func (l *Link) Append(ctx context.Context, records []persist.Record) error {
	_, err := l.call(ctx, request{Call: "append", Records: records})
	return err
}

// Create starts sending a snapshot to the remote follower.
func (l *Link) Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	if _, err := l.call(ctx, request{Call: "create", About: about}); err != nil {
		return nil, err
	}
	return &linkWriter{ctx, l}, nil
}

type linkWriter struct {
	ctx context.Context
	*Link
}

// Write sends a chunk.
func (w *linkWriter) Write(c persist.Chunk) error {
	_, err := w.call(w.ctx, request{Call: "write", Chunk: c})
	return err
}

// Commit completes the snapshot on the remote follower.
func (w *linkWriter) Commit() error {
	_, err := w.call(w.ctx, request{Call: "commit"})
	return err
}

// Abort discards the snapshot. It ignores a broken connection, because the peer then discards the snapshot itself.
func (w *linkWriter) Abort() error {
	_, _ = w.call(context.WithoutCancel(w.ctx), request{Call: "abort"})
	return nil
}

// Stream replicates primary over a connection from dial, until ctx is done or an error occurs.
//
// The primary cannot tell a remote follower that waits for one of its own transactions, such as a long View, from one
// that is stuck. Stream therefore reconnects after replicate.ErrTooSlow. The peer must serve the new connection at
// once, because the old one stays blocked until the new stream supersedes it.
func Stream(ctx context.Context, primary *store.Store, dial func() (net.Conn, error)) error {
	for {
		conn, err := dial()
		if err != nil {
			return err
		}
		err = primary.Replicate(ctx, NewLink(conn), replicate.Options{})
		_ = conn.Close()
		if !errors.Is(err, replicate.ErrTooSlow) {
			return err
		}
	}
}

// Serve applies the requests of a Link to the follower f until the connection is closed.
func Serve(ctx context.Context, conn net.Conn, f replicate.Follower) error {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	in := gob.NewDecoder(conn)
	out := gob.NewEncoder(conn)
	var w persist.SnapshotWriter
	for {
		var r request
		if err := in.Decode(&r); errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, io.ErrClosedPipe) {
			return ctx.Err()
		} else if err != nil {
			return err
		}
		at, err := serve(ctx, f, &w, r)
		a := reply{At: at, Gap: errors.Is(err, replicate.ErrGap)}
		if err != nil {
			a.Error = err.Error()
		}
		if err := out.Encode(a); err != nil {
			return err
		}
	}
}

var errNoSnapshot = errors.New("request continues a snapshot, but no snapshot has been started")

// serve applies one request to the follower f. *w holds the writer of the snapshot that is being received, or nil
// if there is none. It returns the follower's state for a "state" request, and the zero State for all others.
func serve(ctx context.Context, f replicate.Follower, w *persist.SnapshotWriter, r request) (at replicate.State, err error) {
	switch r.Call {
	case "state":
		return f.State(ctx)
	case "continue":
		return at, f.Continue(ctx, r.At)
	case "append":
		return at, f.Append(ctx, r.Records)
	case "create":
		*w, err = f.Create(ctx, r.About)
		return at, err
	}
	if *w == nil {
		return at, errNoSnapshot
	}
	switch r.Call {
	case "write":
		return at, (*w).Write(r.Chunk)
	case "commit":
		return at, (*w).Commit()
	case "abort":
		return at, (*w).Abort()
	}
	return at, fmt.Errorf("unknown call %q", r.Call)
}
