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
	acked    time.Time // when it has done so last, zero before the first time
	has      int64     // offset
	unacked  marks
	unsynced marks
}

// marks are those that a replica has not reached, in order.
type marks []mark

// mostMarks is how many are kept for a replica that does not get on.
const mostMarks = 1 << 10

func (m *marks) add(x mark) {
	if n := len(*m); n == 0 || (*m)[n-1] != x {
		*m = append((*m)[:min(n, mostMarks)], x)
	}
}

// reach tells the acks of the last mark up to an offset.
func (m *marks) reach(offset int64, to *engine.Acks, who *Replica) {
	n := 0
	for n < len(*m) && (*m)[n].offset <= offset && offset > 0 {
		n++
	}
	if n > 0 {
		to.Update(who, (*m)[n-1].position)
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
	r := p.r
	r.mu.Lock()
	defer r.mu.Unlock()
	if p.state == Waiting {
		return
	}
	if p.acked.IsZero() {
		p.rouse()
	}
	p.acked, p.has = time.Now(), max(p.has, offset)
	p.expect(r.last)
	p.unacked.reach(offset, r.eng.Acks(), p)
	p.unsynced.reach(synced, &r.Synced, p)
	if r.config.MinReplicas > 0 {
		r.judge()
	}
	r.announce()
}

// Ask asks the replicas to acknowledge what they have.
func (r *Relay) Ask() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.quiet == 0 {
		r.ask()
	}
}

func (r *Relay) ask() {
	if len(r.replicas) == 0 || r.asked == r.log.end {
		return
	}
	r.remark([]byte(getAck))
	r.asked = r.log.end
	for _, p := range r.replicas {
		p.expect(r.last)
		p.rouse()
	}
}

// inStep is how many replicas have acknowledged something lately. mu is held.
func (r *Relay) inStep() (n int) {
	for _, p := range r.replicas {
		if !p.acked.IsZero() && time.Since(p.acked).Truncate(time.Second) <= r.config.MaxLag {
			n++
		}
	}
	return n
}

// announce wakes those who wait for replicas. mu is held.
func (r *Relay) announce() {
	if r.news != nil {
		close(r.news)
		r.news = nil
	}
}

// Hush asks the replicas how far they are, and adds no more PING or GETACK to the stream until resume is called,
// so that they can reach its end.
func (r *Relay) Hush() (resume func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.quiet++
	r.ask()
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.quiet--
	}
}

// await waits until something is so, which is asked while mu is held.
func (r *Relay) await(ctx context.Context, so func() bool) error {
	for {
		r.mu.Lock()
		if r.news == nil {
			r.news = make(chan struct{})
		}
		news, is := r.news, so()
		r.mu.Unlock()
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
func (r *Relay) Drain(ctx context.Context) error {
	lags := func(p *Replica) bool {
		if p.ID == "" || p.has == 0 && !p.acked.IsZero() {
			return p.sent < r.log.end || !p.writing.IsZero()
		}
		return p.has < r.log.end
	}
	return r.await(ctx, func() bool { return !slices.ContainsFunc(r.replicas, lags) })
}

// AwaitAcks waits until n replicas have acknowledged every write so far, and returns how many have. acks is the
// engine's, or Synced. It returns engine.ErrReplica if the store is a replica or becomes one.
func (r *Relay) AwaitAcks(ctx context.Context, acks *engine.Acks, n int64) (count int64, err error) {
	demoted := r.eng.Demotion()
	if err := runner.Check(context.WithoutCancel(ctx), r.eng); err != nil {
		return 0, err
	}
	if r.eng.Replica() {
		return 0, engine.ErrReplica
	}
	position := r.lastWrite()
	if count = acks.Count(position); count >= n {
		return count, nil
	}
	there, stop := acks.Await(n, position)
	defer stop()
	r.Ask()
	select {
	case <-there:
		return max(acks.Count(position), n), nil // a replica may have left since
	case <-ctx.Done():
		return acks.Count(position), ctx.Err()
	case <-demoted:
		return 0, engine.ErrReplica
	case <-r.eng.Done():
		return 0, r.eng.Err()
	}
}

// lastWrite returns the position of the last write. The engine's position may be later: replicas never acknowledge a
// record that holds only a bookmark.
func (r *Relay) lastWrite() int64 {
	position := r.eng.Position()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.on {
		return r.last.position
	}
	return position
}
