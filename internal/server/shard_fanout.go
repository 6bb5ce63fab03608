package server

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/cluster"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// This file runs the commands that cover all shards that the node leads.

// runOnNode runs a command on each shard that the node leads, and combines the replies. An error on one shard does
// not keep the command from the others.
func (sr *shardRouter) runOnNode(cmd *command.Named, argv [][]byte) error {
	r := sr.shards.routes()
	if r.leaderless() {
		if _, err := sr.awaitLeader(0, nil); err != nil && !isMoved(err) {
			return err
		}
		r = sr.shards.routes()
	}
	if cmd.Scope == command.ScopeLibraries {
		for _, f := range r.led {
			sr.visited = append(sr.visited, forkCommit{fork: f})
		}
		sr.c.routing.catalog = unionCatalog(r.led)
		return sr.runRouted(cmd, argv)
	}
	var replies [][]byte
	var failed error
	for _, f := range r.led {
		switch reply, err := sr.visit(f.shard, cmd, argv); {
		case err == errDisconnected:
			return err
		case err == nil:
			replies = append(replies, reply)
		case failed == nil && !isMoved(err):
			failed = err
		}
	}
	switch {
	case failed != nil:
		return sr.partialFailure(failed)
	case len(replies) == 0:
		return sr.runWithoutShards(cmd, argv)
	}
	combineReplies(&sr.c.out, cmd.Meta().Name, replies)
	return nil
}

// leaderless reports whether the cluster has only one shard, and that has no leader. A command that covers the node
// then waits, because no node could give a useful reply.
func (r *routes) leaderless() bool { return len(r.Shards) == 1 && r.Shards[0].Leader == cluster.None }

func isMoved(err error) bool { return errorCode(err) == "MOVED" }

func errorCode(err error) string {
	code, _, _ := strings.Cut(command.ErrorText(err), " ")
	return code
}

// partialFailure returns the error for a command that has failed with err on some shard. That must not be an error
// that clients retry if the command has changed another shard.
func (sr *shardRouter) partialFailure(err error) error {
	if isClusterError(errorCode(err)) && slices.ContainsFunc(sr.visited, func(fc forkCommit) bool { return fc.point.Wrote }) {
		return engine.ErrUnknown
	}
	return err
}

// visit runs a command on one shard, and returns the reply instead of leaving it in the output.
func (sr *shardRouter) visit(shard int, cmd *command.Named, argv [][]byte) (reply []byte, err error) {
	c := sr.c
	if err = sr.enterShard(shard); err == nil {
		err = c.mayStart(cmd)
	}
	if err == nil {
		err = sr.runRouted(cmd, argv)
	}
	if c.out.Overflowed() {
		err = c.errReplySize()
	}
	if f := sr.fork; f != nil {
		sr.visited = append(sr.visited, forkCommit{fork: f, point: c.commitPoint})
	}
	sr.leaveFork()
	reply = bytes.Clone(c.out.Buf[c.mark:])
	c.out.Truncate(c.mark)
	return reply, err
}

// runWithoutShards runs a command on a node that leads no shard. The empty front gives the reply, unless the command
// needs a place for a library.
func (sr *shardRouter) runWithoutShards(cmd *command.Named, argv [][]byte) error {
	switch cmd.Meta().Name {
	case "function|load", "function|restore", "function|delete":
		reply, err := sr.visit(0, cmd, argv)
		sr.c.out.Raw(reply)
		return err
	}
	return sr.runRouted(cmd, argv)
}

// combineReplies writes the reply of the named command, given its replies on one or more shards.
func combineReplies(w *wire.Writer, name string, replies [][]byte) {
	var sum int64 // of integers or array lengths
	for _, r := range replies {
		n, _ := arg.ParseInt(r[1:bytes.IndexByte(r, '\r')])
		sum += n
	}
	switch name {
	case "dbsize":
		w.Int(sum)
	case "keys":
		w.Array(int(sum))
		for _, r := range replies {
			if keys := afterLine(r); w.Reserve(len(keys)) {
				w.Raw(keys)
			}
		}
	case "randomkey":
		if keys := slices.DeleteFunc(replies, func(r []byte) bool { return len(afterLine(r)) == 0 }); len(keys) > 0 {
			w.Raw(keys[rand.IntN(len(keys))])
		} else {
			w.Null()
		}
	default:
		w.Raw(replies[0])
	}
}
