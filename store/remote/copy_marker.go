package remote

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/store"
)

// This file marks the destination of a Copy as unfinished, from before its first key until it has been verified.

const marker = protected.UnfinishedCopy

var (
	errSameServer = errors.New("remote: copy: the destination must be on another server than the source, because " +
		"invalidations name no database; stop the writers, and copy to an in-process store and back")
	errMarkerLost = errors.New("remote: copy: the destination has lost its key " + marker + ", so it was flushed, " +
		"swapped or restarted, evicts keys, or is the destination of another Copy")
	errUnmarked = errors.New("the destination is incomplete, but may have lost the key " + marker + " that shows it")
)

// checkSource fails if the source is half copied itself, or reports a write to the destination. Their addresses cannot
// show whether they are one server.
func (c *copier) checkSource(ctx context.Context) error {
	v, err := c.from.read(ctx, stringArgs("EXISTS", marker))
	if err != nil && !isRefusedCommand(err) {
		return err
	}
	if err == nil && v.N > 0 {
		return fmt.Errorf("remote: copy: cannot use the source: %w", bridge.ErrUnfinishedCopy)
	}

	// An ACL that permits the keys of the source probably permits a name that begins with one.
	example := marker
	for name, err := range c.from.store.Scan(ctx, store.ScanOptions{}) {
		if err != nil {
			return err
		}
		example = c.prefixes.Rename(name)
		break
	}
	c.probe = hashslot.Sibling(example, protected.StagedMarker+rand.Text())
	_, err = c.to.write(engine.WithoutSync(ctx), c.probe, stringArgs("SET", c.probe, ""), stringArgs("UNLINK", c.probe))
	if isRefusedCommand(err) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := c.awaitChanges(ctx); err != nil {
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.changed[c.probe] {
		return errSameServer
	}
	return nil
}

// mark writes the marker. Its random value distinguishes it from that of another Copy.
func (c *copier) mark(ctx context.Context) error {
	token := rand.Text()
	_, err := c.to.write(ctx, marker, stringArgs("SET", marker, token))
	if isRefusedCommand(err) && !errors.Is(err, store.ErrNoBackend) {
		c.warn("copy cannot mark its destination as unfinished", "remedy", "permit GET, SET and UNLINK of "+marker)
		return nil
	}
	if err != nil {
		return copyError(marker, err)
	}
	c.token = token
	return c.to.persist(ctx)
}

// markAgain tries to restore the marker after a failure, even if ctx is done. Keys may have been written since the
// destination lost it.
func (c *copier) markAgain(ctx context.Context) error {
	if c.token == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.to.opts.Timeout)
	defer cancel()
	if _, err := c.to.write(ctx, marker, stringArgs("SET", marker, c.token, "NX")); err != nil {
		return errUnmarked // the caller reports the first failure
	}
	return nil
}

// checkMarker fails if the destination has lost the marker.
func (c *copier) checkMarker(ctx context.Context) error {
	if c.token == "" {
		return nil
	}
	v, err := c.to.read(ctx, stringArgs("GET", marker))
	if err != nil {
		return copyError(marker, err)
	}
	if string(v.Text) == c.token {
		return nil
	}
	if evictions, err := c.countEvictions(ctx); err == nil && evictions > c.evictions {
		return errEvicted
	}
	return errMarkerLost
}

// unmark deletes the marker, which is the last write of a Copy.
func (c *copier) unmark(ctx context.Context) error {
	if c.token != "" {
		v, err := c.to.write(ctx, marker, stringArgs("GET", marker), stringArgs("UNLINK", marker))
		if err != nil {
			return copyError(marker, err)
		}
		if string(v.At(0).Text) != c.token {
			return errMarkerLost
		}
	}

	// A server that has just restarted may have loaded the marker, but not all that was written after it.
	if _, err := c.to.askPrimaries(ctx, "PING"); err != nil {
		return err
	}
	return c.to.persist(ctx)
}

// persist writes an in-process store to its disk, if it has one.
func (s *copySide) persist(ctx context.Context) error {
	if bridge.Persistence(s.store) == nil {
		return nil
	}
	err := s.store.Sync(ctx)
	if !errors.Is(err, store.ErrNoBackend) {
		return err
	}

	// The store has no log. A snapshot that is in progress lacks the latest writes.
	for {
		err := s.store.Save(ctx)
		if !errors.Is(err, store.ErrSaving) {
			return err
		}
		s.sleep(ctx, 10*time.Millisecond)
	}
}
