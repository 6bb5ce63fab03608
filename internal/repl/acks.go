package repl

import (
	"context"
	"slices"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// acks is what a replica has acknowledged. It speaks of offsets, and who waits for it of positions.
type acks struct {
	acked     time.Time // when it has done so last, zero before the first time
	ackOffset int64     // offset
	unacked   marks
	unsynced  marks
}

// marks are those that a replica has not reached, in order.
type marks []mark

// maxMarks is how many are kept for a replica that does not get on.
const maxMarks = 1 << 10

func (m *marks) add(x mark) {
	if n := len(*m); n == 0 || (*m)[n-1] != x {
		*m = append((*m)[:min(n, maxMarks)], x)
	}
}

// reach tells the acks of the last mark up to an offset.
func (m *marks) reach(offset int64, to *engine.Acks, replica *Replica) {
	n := 0
	for n < len(*m) && (*m)[n].offset <= offset && offset > 0 {
		n++
	}
	if n > 0 {
		to.Update(replica, (*m)[n-1].position)
		*m = slices.Delete(*m, 0, n)
	}
}

// expect remembers a mark until the replica has reached it. mu is held.
func (a *acks) expect(m mark) {
	a.unacked.add(m)
	a.unsynced.add(m)
}

// Ack notes up to which offsets the replica has the stream, and has it on disk.
func (p *Replica) Ack(offset, synced int64) {
	n := p.node
	n.mu.Lock()
	defer n.mu.Unlock()
	if p.state == Waiting {
		return
	}
	if p.acked.IsZero() {
		p.wakeUp()
	}
	p.acked, p.ackOffset = time.Now(), max(p.ackOffset, offset)
	p.expect(n.last)
	p.unacked.reach(offset, n.eng.Acks(), p)
	p.unsynced.reach(synced, &n.Synced, p)
	if n.config.MinReplicas > 0 {
		n.updateAccess()
	}
	n.broadcast()
}

// RequestAcks asks the replicas to acknowledge what they have.
func (n *Node) RequestAcks() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.quiesced == 0 {
		n.requestAcks()
	}
}

func (n *Node) requestAcks() {
	if len(n.replicas) == 0 || n.getAckOffset == n.log.end {
		return
	}
	n.addControl([]byte(getAck))
	n.getAckOffset = n.log.end
	for _, p := range n.replicas {
		p.expect(n.last)
		p.wakeUp()
	}
}

// goodReplicas is how many replicas have acknowledged something lately. mu is held.
func (n *Node) goodReplicas() (count int) {
	for _, p := range n.replicas {
		if !p.acked.IsZero() && time.Since(p.acked).Truncate(time.Second) <= n.config.MaxLag {
			count++
		}
	}
	return count
}

// broadcast wakes those who wait for replicas. mu is held.
func (n *Node) broadcast() {
	if n.changed != nil {
		close(n.changed)
		n.changed = nil
	}
}

// Quiesce asks the replicas how far they are, and adds no more PING or GETACK to the stream until resume is called,
// so that they can reach its end.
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

// await waits until something is so, which is asked while mu is held.
func (n *Node) await(ctx context.Context, cond func() bool) error {
	for {
		n.mu.Lock()
		if n.changed == nil {
			n.changed = make(chan struct{})
		}
		news, is := n.changed, cond()
		n.mu.Unlock()
		if is {
			return nil
		}
		select {
		case <-news:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Drain waits until the replicas have all of the stream; one that does not say how far it is, until that has
// been sent.
func (n *Node) Drain(ctx context.Context) error {
	lags := func(p *Replica) bool {
		if p.ID == "" || p.ackOffset == 0 && !p.acked.IsZero() {
			return p.sent < n.log.end || !p.writing.IsZero()
		}
		return p.ackOffset < n.log.end
	}
	return n.await(ctx, func() bool { return !slices.ContainsFunc(n.replicas, lags) })
}

// AwaitAcks waits until n replicas have acknowledged every write so far, and returns how many have. acks is the
// engine's, or Synced. It returns engine.ErrReplica if the store is a replica or becomes one.
func (n *Node) AwaitAcks(ctx context.Context, acks *engine.Acks, want int64) (count int64, err error) {
	demoted := n.eng.Demotion()
	if err := runner.Check(context.WithoutCancel(ctx), n.eng); err != nil {
		return 0, err
	}
	if n.eng.Replica() {
		return 0, engine.ErrReplica
	}
	position := n.lastWrite()
	if count = acks.Count(position); count >= want {
		return count, nil
	}
	reached, stop := acks.Await(want, position)
	defer stop()
	n.RequestAcks()
	select {
	case <-reached:
		return max(acks.Count(position), want), nil // a replica may have left since
	case <-ctx.Done():
		return acks.Count(position), ctx.Err()
	case <-demoted:
		return 0, engine.ErrReplica
	case <-n.eng.Done():
		return 0, n.eng.Err()
	}
}

// lastWrite returns the position of the last write. The engine's position may be later: replicas never acknowledge a
// record that holds only a bookmark.
func (n *Node) lastWrite() int64 {
	position := n.eng.Position()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.on {
		return n.last.position
	}
	return position
}
