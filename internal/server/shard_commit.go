package server

import (
	"context"
	"slices"
	"sync"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

var errLeaderChanged = arg.Error{Code: "TRYAGAIN", Text: "The shard lost its leader, and the command had no effect"}

// pendingReplies records which of a client's buffered replies must be confirmed by which forks.
type pendingReplies struct {
	commits []forkCommit   // one for each fork
	replies []pendingReply // in output order; a reply that depends on several forks has adjacent items
}

// A forkCommit is the commit point that a batch of replies needs from a fork.
type forkCommit struct {
	fork      *fork
	point     engine.CommitPoint
	confirmed bool
}

// A pendingReply is a reply that depends on a fork.
type pendingReply struct {
	start, end int  // offsets in the output
	commit     int  // index in commits
	slot       int  // of the command's keys, or noSlot
	wrote      bool // the command changed data or published a message
	stopped    bool // it ran a script that would stall the next leader too
}

// maxRetainedReplies is the largest capacity of pendingReplies.replies that is kept for the next batch.
const maxRetainedReplies = 2 << 10

func (p *pendingReplies) reset() {
	clear(p.commits)
	p.commits = p.commits[:0]
	p.replies = p.replies[:0]
	if cap(p.replies) > maxRetainedReplies {
		p.replies = nil
	}
}

// wrote reports whether a command of the batch has written.
func (p *pendingReplies) wrote() bool {
	return slices.ContainsFunc(p.commits, func(fc forkCommit) bool { return fc.point.Wrote })
}

// end is called after each command on a sharded server. If the command was routed to a fork, its reply
// depends on that fork, whatever the command did.
func (sr *shardRouter) end(cmd *command.Named) {
	if sr.fork != nil {
		m := sr.conn.commitPoint
		// A served XREAD and a PFCOUNT that caches its result report a write, but are safe to retry.
		changedData := m.Wrote && !cmd.Meta().Flags.Has(command.ReadOnly)
		m.Wrote = changedData || sr.published || publishes(cmd)
		sr.dependOn(sr.fork, m)
	}
	for _, fc := range sr.visited {
		sr.dependOn(fc.fork, fc.point)
	}
	sr.leaveFork()
	sr.replicated = nil
	sr.stopped = false
	sr.addressed = noShard
	sr.parkedArgs = nil
	sr.visited = nil
	sr.conn.routing.catalog = nil
}

// dependOn records that the reply of the command that has just ended must not be sent until f has confirmed m.
func (sr *shardRouter) dependOn(f *fork, m engine.CommitPoint) {
	c := sr.conn
	p := &sr.pending
	i := slices.IndexFunc(p.commits, func(fc forkCommit) bool { return fc.fork == f })
	if i < 0 {
		i = len(p.commits)
		p.commits = append(p.commits, forkCommit{fork: f, point: engine.CommitPoint{Position: engine.LeadPosition}})
	}
	p.commits[i].point = p.commits[i].point.Merge(m)
	if c.out.Len() > c.mark {
		p.replies = append(p.replies, pendingReply{c.mark, c.out.Len(), i, c.routing.slot, m.Wrote, sr.stopped})
	}
}

// awaitCommit waits until the forks have confirmed the buffered replies, and replaces the unconfirmed ones with errors.
// The running command, if any, must not have written a reply.
func (sr *shardRouter) awaitCommit() {
	p := &sr.pending
	if len(p.commits) == 0 {
		return
	}
	if !sr.confirmAll(p.commits) {
		sr.replaceUnconfirmed()
	}
	if sr.conn.tracking.on && slices.ContainsFunc(p.commits, func(fc forkCommit) bool { return fc.fork.eng.Closed() }) {
		sr.conn.invalidate(sr.conn.tracking.target, nil, true, false) // the fork's last invalidation may have preceded a read
	}
	p.reset()
}

// confirmAll waits for one or more commits concurrently, and reports whether all of them succeeded.
func (sr *shardRouter) confirmAll(commits []forkCommit) bool {
	c := sr.conn
	c.sock.HandOver()
	if len(commits) == 1 {
		commits[0].await(c.srv.ctx)
		return commits[0].confirmed
	}
	var wg sync.WaitGroup
	for i := range commits {
		wg.Go(c.srv.eng.Contained("client connection", func() { commits[i].await(c.srv.ctx) }))
	}
	wg.Wait()
	return !slices.ContainsFunc(commits, func(fc forkCommit) bool { return !fc.confirmed })
}

func (fc *forkCommit) await(ctx context.Context) {
	fc.confirmed = fc.fork.eng.AwaitCommit(ctx, fc.point) == nil
}

// replaceUnconfirmed replaces each buffered reply that depends on a failed commit with an error.
func (sr *shardRouter) replaceUnconfirmed() {
	c := sr.conn
	var out wire.Writer
	copied := 0
	for rest := sr.pending.replies; len(rest) > 0; {
		first := rest[0]
		n := 1
		for n < len(rest) && rest[n].start == first.start {
			n++
		}
		if err := sr.replacement(rest[:n]); err != nil {
			text := command.ErrorText(err)
			c.srv.stats.fail(text)
			out.Raw(c.out.Buf[copied:first.start])
			out.Error(text)
			copied = first.end
		}
		rest = rest[n:]
	}
	out.Raw(c.out.Buf[copied:])
	c.out.Buf = out.Buf
}

// replacement returns the error to send instead of the reply with the given dependencies, or nil if all of them are
// confirmed.
func (sr *shardRouter) replacement(items []pendingReply) error {
	commits := sr.pending.commits
	switch first := items[0]; {
	case !slices.ContainsFunc(items, func(r pendingReply) bool { return !commits[r.commit].confirmed }):
		return nil
	case slices.ContainsFunc(items, func(r pendingReply) bool { return r.wrote }):
		return engine.ErrUnknown
	case first.stopped:
		return scripting.ErrStopped
	case first.slot != noSlot:
		if err := sr.shards.routes().moved(commits[first.commit].fork.shard, first.slot); err != nil {
			return err
		}
	}
	return errLeaderChanged
}
