// Package journal connects the working engine of a shard's leader to Raft.
//
// A [Journal] gathers the engine's records and messages into rounds. The Raft loop takes one round at a time. It
// proposes the round's records as one entry or, if there are none, asks a majority to confirm the leader. A call waits
// for a round that is taken after the call has run, so its result was committed and current at some moment during
// the call.
package journal

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

const (
	// maxPending is the size of a round at which writers wait for the next one.
	maxPending = 4 << 20
	// messageOverhead is the approximate memory of a held message, apart from its bytes.
	messageOverhead = 128
)

// A Journal is the [engine.Journal] and the [engine.Broker] of one fork. Take, Commit, Seal and Abort must be called
// by one goroutine.
type Journal struct {
	clock  clocks.Clock
	broker engine.Broker
	wake   func()
	wanted atomic.Bool // a caller waits for the next round
	full   atomic.Bool // writes must not begin
	taken  *round      // the round in flight, or nil

	sync.Mutex
	next     *round // nil after Seal or Abort
	data     []byte // the records of next
	size     int    // the memory of next
	position int64  // of the last record
	sealed   int64  // the last committed position after Seal, and otherwise 0
}

type round struct {
	messages  []heldMessage
	position  int64         // of the last record in this or an earlier round
	taken     chan struct{} // closed when the round no longer accepts records; nil unless a writer waits for that
	done      chan struct{}
	committed bool // valid once done is closed
}

type heldMessage struct {
	pubsub.Message
	notification bool
}

// New returns a journal that passes the messages of committed rounds to broker. It calls wake, which must not block,
// when Wanted becomes true.
func New(clock clocks.Clock, broker engine.Broker, wake func()) *Journal {
	return &Journal{clock: clock, broker: broker, wake: wake, next: newRound(), position: engine.LeadPosition}
}

func newRound() *round { return &round{done: make(chan struct{})} }

// Now implements [engine.Journal].
func (j *Journal) Now() int64 { return j.clock.Now().UnixMilli() }

// Record implements [engine.Journal]. It does not start a round, because the writer's AwaitCommit would then miss
// that round and need a second one.
func (j *Journal) Record(r engine.Record) {
	// The fork may still run commands after Abort. Their records are dropped, and their callers fail in AwaitCommit.
	if j.next != nil {
		j.data = protocol.AppendRecord(j.data, r)
		j.position = r.Seq
		j.grow(1 + len(r.Effects))
	}
}

func (j *Journal) grow(n int) {
	j.size += n
	if j.size >= maxPending {
		// Writers that wait in Admit do not ask for a round, and only a round makes room for them.
		j.full.Store(true)
		j.want()
	}
}

func (j *Journal) want() {
	wasWanted := j.wanted.Swap(true)
	if !wasWanted {
		j.wake()
	}
}

// MustWait implements [engine.Journal].
func (j *Journal) MustWait(m engine.CommitPoint) bool { return m.Position != 0 || j.full.Load() }

// Admit implements [engine.Journal].
func (j *Journal) Admit(ctx context.Context) error {
	// Other writers may fill the new round before this one wakes.
	for j.full.Load() {
		taken, err := j.whenTaken()
		if taken == nil {
			return err
		}
		select {
		case <-taken:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// whenTaken returns a channel that is closed when the next round is taken, or nil if that round is not full.
func (j *Journal) whenTaken() (<-chan struct{}, error) {
	j.Lock()
	defer j.Unlock()
	if j.next == nil {
		return nil, engine.ErrNotLeader
	}

	// The full round may have been taken since Admit checked. Nothing might ever ask for the one that replaced it.
	if j.next.taken == nil && j.full.Load() {
		j.next.taken = make(chan struct{})
	}
	return j.next.taken, nil
}

// AwaitCommit implements [engine.Journal]. If the round fails, it returns engine.ErrUnknown for a call that wrote, and
// engine.ErrNotLeader for any other.
func (j *Journal) AwaitCommit(ctx context.Context, point engine.CommitPoint) error {
	// The round in flight does not do, even for a read: its majority may have answered before the call ran. The
	// request is made under the lock, so that it applies to the round that this call waits for.
	j.Lock()
	r := j.next
	j.want()
	j.Unlock()

	cause := engine.ErrNotLeader
	if r != nil {
		select {
		case <-r.done:
			if r.committed {
				return nil
			}
		case <-ctx.Done():
			cause = ctx.Err()
		}
	}

	j.Lock()
	defer j.Unlock()
	switch {
	case point.Position <= j.sealed:
		return nil // see Seal
	case !point.Wrote:
		return cause
	case cause == engine.ErrNotLeader: // must not be wrapped, because it permits a retry
		return engine.ErrUnknown
	}
	return fmt.Errorf("%w: %w", engine.ErrUnknown, cause)
}

// Hub implements [engine.Broker].
func (j *Journal) Hub() *pubsub.Hub { return j.broker.Hub() }

// Publish implements [engine.Broker]. It holds m until its round is committed.
func (j *Journal) Publish(m pubsub.Message) int64 {
	j.hold(m, false)
	return j.Hub().CountReceivers(m)
}

// Notify implements [engine.Broker]. It holds m until its round is committed.
func (j *Journal) Notify(m pubsub.Message) { j.hold(m, true) }

func (j *Journal) hold(m pubsub.Message, notification bool) {
	m = pubsub.Message{Kind: m.Kind, Channel: bytes.Clone(m.Channel), Payload: bytes.Clone(m.Payload)}
	j.Lock()
	defer j.Unlock()
	if j.next != nil {
		j.next.messages = append(j.next.messages, heldMessage{m, notification})
		j.grow(messageOverhead + len(m.Channel) + len(m.Payload))
	}
}

// Wanted reports whether the next round should be taken.
func (j *Journal) Wanted() bool { return j.wanted.Load() }

// Flush makes the next round wanted if it is not empty. No caller waits for some records, such as those of expiry.
func (j *Journal) Flush() {
	if !j.TryLock() { // a large record may take long to copy, and Flush is called again
		return
	}
	defer j.Unlock()
	if j.size > 0 {
		j.want()
	}
}

// InFlight reports whether a round has been taken and has not ended.
func (j *Journal) InFlight() bool { return j.taken != nil }

// Take starts the next round and returns its records, which may be none. No round may be in flight.
func (j *Journal) Take() (data []byte) {
	const maxReused = 256 << 10
	j.Lock()
	defer j.Unlock()

	data = j.data
	if cap(data) <= maxReused {
		// The log retains data, so it gets a copy without spare capacity.
		j.data = data[:0]
		data = bytes.Clone(data)
	} else {
		j.data = nil
	}

	// The records and the round change under one lock. A record that was added in between would miss the entry, and
	// its caller could still be acknowledged by this round.
	j.taken = j.replaceNext(newRound())
	return data
}

// replaceNext makes r, which may be nil, the round that gathers records, and returns the previous one. j must be
// locked.
func (j *Journal) replaceNext(r *round) *round {
	old := j.next
	old.position = j.position
	j.next = r
	j.size = 0
	j.wanted.Store(false)

	// A journal that has ended stays full, so that Admit rejects writes while they are still safe to retry.
	j.full.Store(r == nil)
	if old.taken != nil {
		close(old.taken)
	}
	return old
}

// Commit ends the round in flight successfully. It publishes the round's messages and wakes its callers.
func (j *Journal) Commit() {
	r := j.taken

	// Messages are published before the callers wake, so that a caller's next message cannot overtake them.
	for _, m := range r.messages {
		if m.notification {
			j.broker.Notify(m.Message)
		} else {
			j.broker.Publish(m.Message)
		}
	}

	// Callers read committed without a lock as soon as done is closed.
	j.taken = nil
	r.committed = true
	close(r.done)
}

// Seal commits the round in flight and ends the journal. That round must have been taken after the engine was closed.
// It then covers every call, so even callers that have yet to reach AwaitCommit succeed.
func (j *Journal) Seal() {
	position := j.taken.position // Commit clears j.taken
	j.Commit()
	j.end(position)
}

// Abort ends the journal. All calls whose rounds have not been committed fail.
func (j *Journal) Abort() {
	j.end(0)
	if j.taken != nil {
		close(j.taken.done)
		j.taken = nil
	}
}

func (j *Journal) end(sealed int64) {
	j.Lock()
	defer j.Unlock()
	j.data = nil
	j.sealed = sealed

	// The callers of the round that will never be taken wake up, and find their result from j.sealed.
	unfinished := j.replaceNext(nil)
	close(unfinished.done)
}
