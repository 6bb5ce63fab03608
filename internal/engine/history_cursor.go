package engine

import "context"

// A Cursor reads the commits that follow a Version. It is not safe for concurrent use.
//
// It reads all commits that it knows of without the stripe's lock. If it took the lock for each, it could not keep up
// with a writer that rarely releases it.
type Cursor struct {
	version *Version     // follows next, so that the history before it can be freed
	next    int64        // the offset of the next transaction
	end     int64        // the offset after the last transaction that is known to have ended
	last    historyChunk // the last chunk of the log when end was read
}

// Follow returns a cursor that starts at v, which must have been pinned with the option Follow. From then on, v must
// only be closed, which also ends the cursor.
func (v *Version) Follow() Cursor { return Cursor{version: v, next: v.offset, end: v.offset} }

// Next waits for the next commit that changes the key, and until it is durable. It returns the commit's changes in
// their order. Of the changes to one field, only the first is sure to have the old value, and only the last the new
// one. The caller must not modify their bytes.
func (c *Cursor) Next(ctx context.Context) ([]Change, error) {
	h := c.version.history
	for {
		if err := c.awaitTransaction(ctx); err != nil {
			return nil, err
		}

		var changes []Change
		var marker historyEntry
		next, err := h.eachEntry(c.next, c.last, func(x *historyEntry) bool {
			if x.kind != changeEntry {
				marker = *x
				return false
			}
			changes = append(changes, x.Change)
			return true
		})
		if err != nil {
			return nil, c.version.explain(err)
		}
		c.next = next
		if marker.kind == commitMarker && len(changes) > 0 {
			return changes, h.eng.AwaitCommit(ctx, CommitPoint{Position: marker.position})
		}
	}
}

// awaitTransaction waits until the transaction at c.next has ended.
func (c *Cursor) awaitTransaction(ctx context.Context) error {
	s := c.version.history.stripe
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		if c.next == c.end {
			s.lock()
		} else if c.next-c.version.offset < maxChunk || !s.tryLock() {
			return s.eng.Err()
		}

		ended, err := c.refresh()
		if ended == nil {
			return err
		}
		select {
		case <-ended:
		case <-ctx.Done():
		case <-s.eng.Done():
		}
	}
}

// refresh releases the history that c has read, looks for further transactions, and unlocks the stripe. If there are
// none, it returns a channel that is closed when one ends.
func (c *Cursor) refresh() (ended <-chan struct{}, _ error) {
	v := c.version
	h := v.history
	defer h.stripe.unlock()
	if err := v.check(); err != nil {
		return nil, err
	}
	h.addPin(c.next, 1)
	h.addPin(v.offset, -1)
	v.offset = c.next
	h.trim()

	c.end = h.committedEnd()
	c.last = h.last()
	if c.next < c.end {
		return nil, nil
	}
	if h.ended == nil {
		h.ended = make(chan struct{})
	}
	return h.ended, nil
}
