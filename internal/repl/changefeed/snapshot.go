package changefeed

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
)

// Create begins receiving a snapshot, which is loaded into a temporary engine.
func (i *sinkFollower) Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	// A stream that may not use the store learns so before it sends the snapshot.
	if err := i.do(ctx, func(context.Context) error { return nil }); err != nil {
		return nil, err
	}

	e := i.sink.eng
	switch {
	case about.Databases > e.Databases():
		return nil, asynclog.Errorf("replicate: the primary has %d databases, but the follower has only %d; increase its Options.Databases",
			about.Databases, e.Databases())
	case !replicate.IsHistory(about.History):
		return nil, fmt.Errorf("%w: %q is not a history ID from replicate.NewHistory", persist.ErrHistory, about.History)
	case about.Position < 0:
		return nil, asynclog.Errorf("replicate: snapshot has negative position %d", about.Position)
	}

	// The store keeps serving its old data until Commit, and retains it if the transfer fails.
	temp := e.NewTemp()
	return &snapshotLoader{ctx: ctx, inlet: i, about: about, temp: temp, load: temp.Recover()}, nil
}

// A snapshotLoader receives a snapshot from the primary. It implements persist.SnapshotWriter.
type snapshotLoader struct {
	ctx   context.Context
	inlet *sinkFollower
	about persist.Snapshot
	temp  *engine.Engine
	load  *engine.Recovery

	mu    sync.Mutex
	err   error // sticky error, returned by all later calls
	ended bool
}

// Write loads c into the temporary engine.
func (r *snapshotLoader) Write(c persist.Chunk) error {
	if err := r.failure(); err != nil {
		return err
	}

	err := r.ctx.Err()
	if err == nil && (c.Part < 0 || c.Part >= r.about.Parts) {
		err = fmt.Errorf("replicate: snapshot chunk has part number %d, but the snapshot has %d parts: %w",
			c.Part, r.about.Parts, engine.ErrMalformed)
	}
	if err == nil {
		err = r.load.Load(c.Effects)
	}

	// The error is retained, so that Commit cannot install a snapshot that lacks this chunk.
	return r.fail(err)
}

func (r *snapshotLoader) failure() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// fail records err if it is the first error, and returns err.
func (r *snapshotLoader) fail(err error) error {
	if err != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.err == nil {
			r.err = err
		}
	}
	return err
}

// end finishes loading and returns any error so far. first reports whether this was the first call.
func (r *snapshotLoader) end() (first bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended {
		return false, r.err
	}

	// The error is read before it is replaced by the one that rejects later calls.
	err = r.err
	r.ended = true
	r.err = fs.ErrClosed
	endErr := r.load.End(nil)
	return true, errors.Join(err, endErr)
}

// Commit replaces the follower's data with the loaded snapshot.
func (r *snapshotLoader) Commit() error {
	first, err := r.end()
	if !first {
		return err
	}
	defer r.temp.Close()
	if err != nil {
		return err
	}

	// The Sink was not locked during the transfer. do checks again that the store has not been promoted or taken over
	// by another stream, whose data this snapshot would overwrite.
	target := durable.Target{History: r.about.History, Position: r.about.Position}
	return r.inlet.do(r.ctx, func(ctx context.Context) error { return r.inlet.sink.replaceData(ctx, r.temp, target) })
}

// Abort discards the loaded data.
func (r *snapshotLoader) Abort() error {
	if first, _ := r.end(); first {
		r.temp.Close()
	}
	return nil
}

// replaceData replaces the follower's data with that of the temporary engine temp, and moves the follower to the
// given history ID and position.
func (s *Sink) replaceData(ctx context.Context, temp *engine.Engine, to durable.Target) error {
	return durable.Adopt(ctx, s.eng, s.manager, temp, to, func(tx *engine.Tx) {
		// The engine takes a swap at an unchanged position for a reload, and would not notify the PSYNC replicas. Here
		// the positions can be equal by chance.
		tx.Replaced()

		// The Sink changes with the data, and not after Adopt returns, because Adopt can fail after the swap.
		s.known = true
		s.position = to.Position
		s.feed.SwitchHistory(to.History)
	})
}
