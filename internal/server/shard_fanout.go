package server

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// This file runs the commands that cover all of the node's shards.

// runOnNode runs a command on each of the node's shards, and combines the replies.
func (sr *shardRouter) runOnNode(cmd *command.Named, argv [][]byte) error {
	r, err := sr.awaitRole()
	switch {
	case err != nil:
		return err
	case r.isReplica():
		return sr.runOnReplica(r, cmd, argv)
	case cmd.Scope == command.ScopeLibraries:
		for _, f := range r.led {
			sr.visited = append(sr.visited, forkCommit{fork: f})
		}
		sr.conn.routing.catalog = unionCatalog(r.led)
		return sr.runRouted(cmd, argv)
	}
	return sr.runOnForks(r.led, cmd, argv)
}

// runOnForks runs a command on the shards of one or more forks. An error on one shard does not keep the command from
// the others. Shards that have moved are skipped, unless all have.
func (sr *shardRouter) runOnForks(forks []*fork, cmd *command.Named, argv [][]byte) error {
	var replies [][]byte
	var failed, moved error
	for _, f := range forks {
		switch reply, err := sr.visit(f.shard, cmd, argv); {
		case err == errDisconnected:
			return err
		case err == nil:
			replies = append(replies, reply)
		case isMoved(err):
			moved = err
		case failed == nil:
			failed = err
		}
	}
	switch {
	case failed != nil:
		return sr.partialFailure(failed)
	case len(replies) == 0:
		return moved
	}
	combineReplies(&sr.conn.out, cmd.Meta().Name, replies)
	return nil
}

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
	c := sr.conn
	if err = sr.enterShard(shard); err == nil {
		err = c.mayStart(cmd)
	}
	if err == nil {
		err = sr.runRouted(cmd, argv)
	}
	if f := sr.fork; f != nil {
		sr.visited = append(sr.visited, forkCommit{fork: f, point: c.commitPoint})
	}
	sr.leaveFork()
	return sr.takeReply(err)
}

// takeReply removes the reply of the running command, whose result is err, from the output and returns it.
func (sr *shardRouter) takeReply(err error) ([]byte, error) {
	c := sr.conn
	if c.out.Overflowed() {
		err = c.errReplySize()
	}
	reply := bytes.Clone(c.out.Buf[c.mark:])
	c.out.Truncate(c.mark)
	return reply, err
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
