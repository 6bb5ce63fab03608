package repl

import (
	"context"
	"slices"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// acks tracks a replica's acknowledgements. It translates the offsets that replicas report into the positions that
// WAIT and WAITAOF need.
type acks struct {
	acked     time.Time // time of the last acknowledgement, or zero
	ackOffset int64     // highest acknowledged offset
	unacked   marks
	unsynced  marks
}

// marks lists, in order, the marks that a replica has not reached yet.
type marks []mark

// maxMarks limits the marks retained for a replica that makes no progress.
const maxMarks = 1 << 10

func (m *marks) add(x mark) {
	if n := len(*m); n == 0 || (*m)[n-1] != x {
		// A full list replaces its newest mark. Losing a mark only delays an acknowledgement until the next one.
		*m = append((*m)[:min(n, maxMarks)], x)
	}
}

// reach handles a replica's acknowledgement of the replication stream up to offset. It removes the marks (pairs of
// stream offset and store position) up to that offset, and records in acked that replica has reached the position
// of the last removed mark.
func (m *marks) reach(offset int64, acked *engine.Acks, replica *Replica) {
	// Offset 0 acknowledges nothing. Partial replicas report it so that WAIT does not count them.
	n := 0
	for n < len(*m) && (*m)[n].offset <= offset && offset > 0 {
		n++
	}
	if n > 0 {
		acked.Update(replica, (*m)[n-1].position)
		*m = slices.Delete(*m, 0, n)
	}
}

// expect queues m, a stream offset paired with its store position, until the replica acknowledges that offset.
// Node.mu must be held.
func (a *acks) expect(m mark) {
	a.unacked.add(m)
	a.unsynced.add(m)
}

// Ack handles REPLCONF ACK: the replica has applied the stream up to offset, and has synced it to disk up to
// synced.
func (p *Replica) Ack(offset, synced int64) {
	node := p.node
	node.mu.Lock()
	defer node.mu.Unlock()

	// The replica has no offset in this stream until its snapshot begins.
	if p.state == Waiting {
		return
	}

	// After a diskless sync, the sender holds back the stream until the first acknowledgement; see next.
	if p.acked.IsZero() {
		p.wakeUp()
	}
	p.acked = time.Now()
	p.ackOffset = max(p.ackOffset, offset)

	// Record queues no marks, so the latest one is added here. That precedes reach, so that a replica that has caught
	// up counts now and not at its next acknowledgement.
	p.expect(node.last)
	p.unacked.reach(offset, node.eng.Acks(), p)
	p.unsynced.reach(synced, &node.Synced, p)

	if node.config.MinReplicas > 0 {
		node.updateAccess()
	}
	node.broadcast()
}

// RequestAcks sends REPLCONF GETACK to the replicas, unless Quiesce is in effect.
func (n *Node) RequestAcks() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.quiesced == 0 {
		n.requestAcks()
	}
}

func (n *Node) requestAcks() {
	// If the stream still ends with a GETACK, the answer to that one covers all writes.
	if len(n.replicas) == 0 || n.getAckOffset == n.log.end {
		return
	}

	n.addControl([]byte(getAck))
	n.getAckOffset = n.log.end
	for _, p := range n.replicas {
		// By the time of the answer, later writes may have moved n.last past the acknowledged offset. This mark lets
		// the answer count for the writes so far.
		p.expect(n.last)
		p.wakeUp()
	}
}

// goodReplicas returns the number of replicas that have sent an acknowledgement within MaxLag. n.mu must be held.
func (n *Node) goodReplicas() (count int) {
	for _, p := range n.replicas {
		if !p.acked.IsZero() && time.Since(p.acked).Truncate(time.Second) <= n.config.MaxLag {
			count++
		}
	}
	return count
}

// broadcast wakes the goroutines that wait for a change in the replicas' state. n.mu must be held.
func (n *Node) broadcast() {
	if n.changed != nil {
		close(n.changed)
		n.changed = nil
	}
}

// Quiesce requests acknowledgements, and then adds no PING or GETACK to the stream until resume is called, so that
// the replicas can catch up completely.
func (n *Node) Quiesce() (resume func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.quiesced++
	n.requestAcks()
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.quiesced--
	}
}

// await blocks until cond returns true or ctx is done. It calls cond with n.mu held, after each change in the
// replicas' state.
func (n *Node) await(ctx context.Context, cond func() bool) error {
	for {
		// The channel is taken under the same lock as cond runs, so that a change after the check is not missed.
		n.mu.Lock()
		if n.changed == nil {
			n.changed = make(chan struct{})
		}
		changed := n.changed
		done := cond()
		n.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Drain waits until all replicas have acknowledged the whole stream. For a replica that does not report its offset,
// it waits until the stream has been sent.
func (n *Node) Drain(ctx context.Context) error {
	lags := func(p *Replica) bool {
		usesSync := p.ID == ""
		acksZero := p.ackOffset == 0 && !p.acked.IsZero()
		if usesSync || acksZero {
			// sent advances before the bytes are written, so the write must have ended too.
			return p.sent < n.log.end || !p.writing.IsZero()
		}
		return p.ackOffset < n.log.end
	}
	return n.await(ctx, func() bool { return !slices.ContainsFunc(n.replicas, lags) })
}

// AwaitAcks waits until numReplicas replicas have acknowledged every write so far, and returns how many have. acks
// is the engine's Acks for WAIT, or n.Synced for WAITAOF. It returns engine.ErrReplica if the store is a replica or
// becomes one.
func (n *Node) AwaitAcks(ctx context.Context, acks *engine.Acks, numReplicas int64) (count int64, err error) {
	// The channel signals only later demotions. If the role were checked first, one in between would be missed.
	demoted := n.eng.Demotion()
	if err := runner.Check(context.WithoutCancel(ctx), n.eng); err != nil {
		return 0, err
	}
	if n.eng.Replica() {
		return 0, engine.ErrReplica
	}

	position := n.lastWrite()
	count = acks.Count(position)
	if count >= numReplicas {
		return count, nil
	}

	reached, stop := acks.Await(numReplicas, position)
	defer stop()

	// Without a request, replicas acknowledge only once a second.
	n.RequestAcks()
	select {
	case <-reached:
		return max(acks.Count(position), numReplicas), nil // a replica may have left since
	case <-ctx.Done():
		return acks.Count(position), ctx.Err()
	case <-demoted:
		return 0, engine.ErrReplica
	case <-n.eng.Done():
		return 0, n.eng.Err()
	}
}

// lastWrite returns the store position that replicas must acknowledge to have every write so far. While the
// replication stream is active, that is the position of the last record passed to the stream. The engine's position
// may be later, because a record that holds only replication state is not sent to replicas and is never
// acknowledged.
func (n *Node) lastWrite() int64 {
	// Position may lock stripes, which must not happen under n.mu.
	position := n.eng.Position()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.on {
		return n.last.position
	}
	return position
}
