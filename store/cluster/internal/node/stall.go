package node

import (
	"fmt"
	"log/slog"

	pb "go.etcd.io/raft/v3/raftpb"
)

// Raft keeps a leader for as long as its heartbeats are answered. This file replaces one that still gets nothing done.

const (
	abstainFor    = 3 * ElectionTimeout   // a leader that has stepped down lets the others campaign first
	reportStall   = 60 * ElectionTimeout  // how long the cause is listed as a problem
	unreliableFor = 600 * ElectionTimeout // how long balancing gives the node no leadership
)

// stall records the last time that a node gave up a shard.
type stall struct {
	cause           string
	listedUntil     Ticks
	unreliableUntil Ticks
}

// watchdog holds the last times at which a leader was known not to be stuck.
type watchdog struct {
	commit                     uint64
	committed, applied, served Ticks
}

// checkProgress gives up the shard if the leader is stuck, and reports whether it did.
func (l *leadership) checkProgress(topo *Topology) (stuck bool) {
	n := l.node
	watchdog := &l.watchdog

	// Without a majority, or while a snapshot restores one, another leader would do no better.
	if l.state.Commit > watchdog.commit || l.state.Commit == l.last.index || !l.replaceable(topo) {
		watchdog.commit = l.state.Commit
		watchdog.committed = n.now
	}
	if !l.congested() || !l.replaceable(topo) || l.roundStart == n.now-1 {
		watchdog.applied = n.now
	}
	if l.fork == nil || !l.fork.ScriptBusy() {
		watchdog.served = n.now
	}

	switch {
	case n.now-watchdog.committed >= stallTimeout:
		n.stall.unreliableUntil = n.now + unreliableFor
		l.stepDown(topo, "its log entries did not reach a majority; check its network")
	case n.now-watchdog.applied >= stallTimeout:
		n.stall.unreliableUntil = n.now + unreliableFor
		l.stepDown(topo, "it could not store or apply its log entries in time")
	case n.now-watchdog.served >= stallTimeout:
		// The script is at fault, not the node, which therefore remains eligible for balancing.
		l.stepDown(topo, "a script did not end, and its writes were dropped")
	default:
		return false
	}
	return true
}

// replaceable reports whether the other voters are a majority that can store entries.
func (l *leadership) replaceable(t *Topology) bool {
	first, err := l.log.FirstIndex()
	must(err)

	// A voter whose log ends before the leader's begins needs a snapshot before it can store entries.
	return t.hasMajority(l.shard, func(n *nodeInfo) bool {
		return n.healthy() && n.Report != t.self && n.Copies[l.shard].LastIndex+1 >= first
	})
}

// stepDown drops the fork and, if the other voters can elect a leader, ends the term. A transfer of leadership would not
// do, because it needs the successor to receive the whole log.
func (l *leadership) stepDown(t *Topology, cause string) {
	n := l.node
	n.log(slog.LevelError, "leader cannot make progress", "shard", l.shard, "reason", cause)
	n.stall.cause = fmt.Sprintf("shard %d, because %s", l.shard, cause)
	n.stall.listedUntil = n.now + reportStall
	l.endLeadership()
	if l.replaceable(t) {
		// Raft has no call for stepping down, but follows a heartbeat from a later term. It must then forget the
		// made-up leader, or it would refuse to vote for a real one.
		l.step(&pb.Message{
			Type: new(pb.MsgHeartbeat), From: new(n.noMember()), To: new(l.member), Term: new(l.term + 1),
		})
		must(l.raft.ForgetLeader())
		l.abstainUntil = n.now + abstainFor
	}
}
