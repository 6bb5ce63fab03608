package node

import (
	"context"
	"errors"
	"slices"
)

// A purge is a checkpoint that also deletes the entire earlier log, so that the directory no longer holds deleted
// values. The node has no clock, so its caller decides when one is due.

// purge is the state of a node's purge.
type purge struct {
	done   func(error) // receives the result; nil if no purge is in progress
	sealed bool        // the checkpoint has been requested
}

// Purge removes the values that have been deleted or overwritten from the node's directory. Quarantined copies stay as
// they are. Calls must not overlap. Purge keeps waiting while snapshots cannot be saved, until the node stops.
func (n *Node) Purge() error {
	// The buffer keeps the loop from blocking if this call has given up.
	result := make(chan error, 1)
	n.post(func() { n.beginPurge(func(err error) { result <- err }) })
	select {
	case err := <-result:
		return err
	case <-n.ctx.Done():
		return context.Cause(n.ctx)
	}
}

func (n *Node) beginPurge(done func(error)) {
	// Until then, the task that saves the identity may be using the directory.
	if len(n.groups) == 0 {
		done(errors.New("the node has not joined a cluster"))
		return
	}
	n.purge = purge{done: done}
}

// continuePurge starts the next step of a purge in place of a batch, and reports whether it did. No batch may be in
// progress, and the saved snapshots must have been queued.
func (n *Node) continuePurge() (started bool) {
	p := &n.purge
	w := &n.writer
	if p.done == nil || w.fault != "" {
		return false
	}

	step := n.cfg.Dir.Seal
	if p.sealed {
		saving := slices.ContainsFunc(n.groups, func(g *group) bool { return g.snapshots.due && !g.suspended() })
		queued := len(w.queue) > 0 && w.queue[0].checkpoint
		if saving || queued {
			return false
		}
		step = n.cfg.Dir.Purge
	}

	w.busy = true
	w.since = n.now
	n.spawn(func() error {
		err := step()
		n.post(func() { n.endPurgeStep(err) })
		return nil
	})
	return true
}

func (n *Node) endPurgeStep(err error) {
	// An error is not a fault, because only a successful batch would clear that, and an idle node writes none.
	n.endWrite(0, nil)

	p := &n.purge
	if err == nil && !p.sealed {
		p.sealed = true
		n.requestCheckpoint()
		return
	}
	p.done(err)
	*p = purge{}
}
