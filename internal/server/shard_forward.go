package server

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/repl/replica"
	"github.com/residedb/reside/internal/wire"
)

// This file forwards the reads of READONLY clients from a replica to its primary. The replica's own copy may be stale,
// and a redirection does not work, because clients such as ioredis send the redirected read to a replica again.

var errForward = arg.Error{Code: "TRYAGAIN", Text: "The replica cannot reach the leader of the shard"}

// canForward reports whether cmd is a read that has the same result on a peer connection. Such a connection does not
// track keys for the client, and does not restrict the commands that a script calls.
func (sr *shardRouter) canForward(cmd *command.Named) bool {
	c := sr.conn
	flags := cmd.Meta().Flags
	if !c.readsReplica || !flags.Has(command.ReadOnly) || c.tracking.on || c.srv.dial == nil {
		return false
	}
	if !flags.Has(command.RunsScript) {
		return true
	}
	return !c.restricted() && c.table == commandTable()
}

// forward runs a read on the leader of a shard, and writes its reply.
func (sr *shardRouter) forward(shard int, cmd *command.Named, argv [][]byte) error {
	conn := sr.conn
	r := sr.shards.routes()
	if conn.restricted() {
		if err := conn.checkSortPatterns(cmd, argv); err != nil {
			return err
		}
	}
	if r.copyOf(shard) == nil {
		return sr.retryError(shard)
	}
	u := sr.upstreamTo(upstreamOptions{r.Nodes[r.primary], conn.out.Proto, conn.noTouch})
	request := encodeRequest(cmd, argv)
	limit := conn.maxOutputSize()
	done := make(chan struct{})
	var reply []byte
	failure := error(errForward)
	go conn.srv.eng.Contained("forwarding a read", func() {
		defer close(done)
		reply, failure = u.roundTrip(conn.srv.dial, request, limit)
	})()
	switch answered, err := sr.awaitForwarded(cmd, done); {
	case !answered:
		return err
	case failure != nil:
		sr.closeUpstream()
		return orElse(errors.Is(failure, wire.ErrReplyTooLarge), conn.errReplySize(), error(errForward))
	case reply[0] == '-':
		code, text, _ := strings.Cut(string(reply[1:len(reply)-2]), " ")
		return arg.Error{Code: code, Text: text}
	}
	if conn.out.Reserve(len(reply)) {
		conn.out.Raw(reply)
	}
	return nil
}

// awaitForwarded waits until done is closed. If the client is unblocked or disconnects first, it cancels the read,
// and reports false with the command's result.
func (sr *shardRouter) awaitForwarded(cmd *command.Named, done <-chan struct{}) (answered bool, err error) {
	c := sr.conn
	c.sock.HandOver()
	if !cmd.Meta().Flags.Has(command.Blocking) {
		<-done
		return true, nil
	}
	err = c.blockUntil(done, 0)
	select {
	case <-done:
		return err == nil, err
	default:
	}
	sr.closeUpstream()
	<-done
	if err == nil {
		c.out.NullArray()
	}
	return false, err
}

// encodeRequest encodes a call under the command's original name, because peers do not see renamed commands.
func encodeRequest(cmd *command.Named, argv [][]byte) []byte {
	var w wire.Writer
	name, _, _ := strings.Cut(cmd.Meta().Name, "|")
	w.Array(len(argv))
	w.BulkString(name)
	for _, a := range argv[1:] {
		w.Bulk(a)
	}
	return w.Buf
}

// An upstream is one client's peer connection to the node's primary.
type upstream struct {
	upstreamOptions
	ctx    context.Context // closes conn when it is done
	cancel context.CancelFunc
	conn   net.Conn // nil until the first request
	in     *bufio.Reader
}

type upstreamOptions struct {
	primary hashslot.Node
	proto   int
	noTouch bool
}

// upstreamTo returns the client's upstream, which it replaces if that is closed or has other options.
func (sr *shardRouter) upstreamTo(o upstreamOptions) *upstream {
	if u := sr.upstream; u != nil && u.upstreamOptions == o && u.ctx.Err() == nil {
		return u
	}
	sr.closeUpstream()
	u := &upstream{upstreamOptions: o}
	u.ctx, u.cancel = context.WithCancel(sr.conn.srv.ctx)
	sr.upstream = u
	sr.shards.spawn(func() { u.watch(sr.shards, sr.conn.killedCh) })
	return u
}

func (sr *shardRouter) closeUpstream() {
	if sr.upstream != nil {
		sr.upstream.cancel()
		sr.upstream = nil
	}
}

// watch closes u when the node gets another primary or the client is killed. That ends the wait for a silent leader.
func (u *upstream) watch(s *shards, killed <-chan struct{}) {
	defer u.cancel()
	for r := s.routes(); r.isReplica() && r.Nodes[r.primary] == u.primary; r = s.routes() {
		select {
		case <-r.Changed:
		case <-killed:
			return
		case <-u.ctx.Done():
			return
		}
	}
}

// roundTrip sends a request, and returns its encoded reply, of at most limit bytes.
func (u *upstream) roundTrip(dial replica.Dial, request []byte, limit int) (reply []byte, err error) {
	replies := 1
	if u.conn == nil {
		if u.conn, err = dial(u.ctx, "tcp", u.primary.DialAddr()); err != nil {
			return nil, err
		}
		context.AfterFunc(u.ctx, func() { _ = u.conn.Close() })
		u.in = bufio.NewReader(u.conn)
		request = fmt.Appendf(nil, "HELLO %d\r\nCLIENT NO-TOUCH %s\r\n%s", u.proto, orElse(u.noTouch, "ON", "OFF"), request)
		replies += 2
	}
	if _, err = u.conn.Write(request); err != nil {
		return nil, err
	}
	for ; replies > 1; replies-- {
		reply, err = wire.ReadRawReply(u.in, math.MaxInt)
		if err != nil || reply[0] == '-' {
			return nil, errForward
		}
	}
	return wire.ReadRawReply(u.in, limit)
}
