package server

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// A scanCall is a call of SCAN, HSCAN, SSCAN or ZSCAN on a sharded server.
//
// The order of a scan depends on a hash seed that differs between nodes, so an engine's cursor would skip elements
// after a failover. Clients therefore get a cursor that also identifies the shard and the fork:
//
//	(engine's cursor * shards + shard) * cursorTags + fork's tag
//
// A cursor of another fork restarts the scan of the shard or key. That repeats elements, which scans are allowed to do.
type scanCall struct {
	command.Keyed
	router *shardRouter
	at     int // index of the cursor in the arguments: 0 for SCAN, otherwise 1
}

// cursorTags returns the number of tags. Two forks have the same tag with the inverse probability. An engine's cursor
// has 38 bits, so with up to 32 shards a cursor is exact as a number in Lua and JavaScript.
func (r *routes) cursorTags() uint64 { return uint64(max(1<<15/len(r.Shards), 1<<10)) }

// newCursorTag returns a random tag. It is not 0, so that no cursor looks like the end of a scan.
func (r *routes) newCursorTag() uint64 { return 1 + rand.Uint64N(r.cursorTags()-1) }

// wrapScan returns a scanCall for a command that has a cursor, and otherwise call.
func (sr *shardRouter) wrapScan(cmd *command.Named, call command.Call) command.Call {
	switch cmd.Meta().Name {
	case "scan":
		return &scanCall{call.(command.Keyed), sr, 0}
	case "hscan", "sscan", "zscan":
		return &scanCall{call.(command.Keyed), sr, 1}
	}
	return call
}

// cursorShard returns the shard on which a SCAN continues.
func (r *routes) cursorShard(text []byte) int {
	if cursor, err := strconv.ParseUint(string(text), 10, 64); err == nil && cursor != 0 {
		return int(cursor / r.cursorTags() % uint64(len(r.Shards)))
	}
	return max(r.nextShard(0), 0)
}

// Decode decodes the arguments with the engine's cursor in place of the client's.
func (s *scanCall) Decode(w *arg.Walker, args [][]byte, db int) error {
	cursor, err := strconv.ParseUint(string(args[s.at]), 10, 64)
	f := s.router.fork
	if err == nil {
		r := s.router.shards.routes()
		inner := cursor / r.cursorTags() / uint64(len(r.Shards))
		args = slices.Clone(args)
		args[s.at] = strconv.AppendUint(nil, orElse(cursor%r.cursorTags() == f.cursorTag, inner, 0), 10)
	}
	return s.Keyed.Decode(w, args, db)
}

// Run runs the command, and replaces the engine's cursor in the reply with the client's.
func (s *scanCall) Run(tx *engine.Tx, out *wire.Writer) error {
	start := out.Len() + len("*2\r\n")
	if err := s.Keyed.Run(tx, out); err != nil || out.Overflowed() {
		return err
	}
	digits, rest, _ := bytes.Cut(afterLine(out.Buf[start:]), []byte("\r\n"))
	inner, _ := strconv.ParseUint(string(digits), 10, 64)
	var cursor wire.Writer
	cursor.BulkString(strconv.FormatUint(s.next(inner), 10))
	out.Buf = slices.Replace(out.Buf, start, out.Len()-len(rest), cursor.Buf...)
	return nil
}

// next returns the client's cursor for the engine's cursor inner. At the end of a shard, a SCAN that covers the node
// moves on to the next shard.
func (s *scanCall) next(inner uint64) uint64 {
	sr := s.router
	f := sr.fork
	r := sr.shards.routes()
	shard := f.shard
	if inner == 0 {
		shard = r.nextShard(shard + 1)
		if shard == noShard || s.at != 0 || sr.conn.tx != nil || sr.addressed != noShard {
			return 0
		}
	}
	return (inner*uint64(len(r.Shards))+uint64(shard))*r.cursorTags() + f.cursorTag
}
