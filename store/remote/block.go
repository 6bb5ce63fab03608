package remote

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/replay"
	"github.com/residedb/reside/internal/command/reply"
)

// block sends a blocking command once, with a timeout of half of Options.Timeout. The reply is null if the command
// times out, and the caller may then send it again. Waiting in short steps detects a dead server, and lets the next
// attempt follow a failover or a slot migration.
//
// If the command removes data, as BLPOP does, canceling ctx does not close the connection, because that could lose
// an element whose reply is in transit. block sends CLIENT UNBLOCK instead, and waits for the reply. Closing the
// store has the same effect as canceling ctx.
func (d *dedicated) block(ctx context.Context, q *command.Request) (reply.Value, error) {
	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()
	defer context.AfterFunc(d.servers.local.Context(), interrupt)()
	l := d.attemptConn
	o := &d.servers.opts
	step := o.Timeout / 2
	if o.renewsLogins() {
		step = min(step, o.CredentialsInterval/2) // AUTH has to wait for the command
	}
	l.blockTimeout = max(step, time.Millisecond)
	args := withTimeout(q, l.blockTimeout)
	if !writes(q) {
		return l.do(ctx, args)
	}
	if err := d.identify(ctx); err != nil {
		return reply.Value{}, unsent(err)
	}
	waiting, replied := context.WithCancel(d.servers.lifetime)
	defer replied()
	ended := make(chan struct{})
	stop := context.AfterFunc(ctx, d.servers.local.Contained("ending a wait", func() {
		defer close(ended)
		for d.unblock(waiting) {
			sleep(waiting, 10*time.Millisecond, nil)
		}
	}))
	limit, cancel := context.WithTimeout(d.servers.lifetime, l.blockTimeout)
	defer cancel()
	v, err := l.do(context.WithoutCancel(ctx), args)
	replied()
	if !stop() {
		<-ended // a late CLIENT UNBLOCK is harmless: it only restarts a later wait
	}
	if err != nil && failureOf(err).outcome == uncertain {
		d.unblock(limit) // behind a proxy the server may not have noticed, and would give the next element to this wait
	}
	return v, err
}

// withTimeout returns a copy of the arguments of the blocking command q with its timeout set to d.
func withTimeout(q *command.Request, d time.Duration) [][]byte {
	args := slices.Clone(q.Commands[0])
	at := len(args) - 1
	text := strconv.FormatFloat(d.Seconds(), 'f', 3, 64)
	switch q.Info.Name {
	case "blmpop", "bzmpop":
		at = 1
	case "xread", "xreadgroup":
		// Search backward from STREAMS, as a group may have any name.
		at -= 2 * len(q.Keys)
		for !replay.Is(args[at-1], "block") {
			at--
		}
		text = strconv.FormatInt(d.Milliseconds(), 10)
	}
	args[at] = []byte(text)
	return args
}

// identify records the connection's client ID and address from CLIENT INFO, if the ACL user may run that command.
func (d *dedicated) identify(ctx context.Context) error {
	if d.identity != "" {
		return nil
	}
	v, err := d.send(ctx, stringArgs("CLIENT", "INFO"))
	if refusal := d.check(v); refusal != nil && failureOf(refusal).transient { // such as BUSY, which must not be recorded
		return refusal
	}
	d.identity, _, _ = strings.Cut(string(v.Text), " laddr=")
	return err
}

// unblock tries to end the blocking command on the connection d, by sending CLIENT UNBLOCK over another connection.
// It reports whether the caller should try again.
//
// That is so if the server says that the client is not blocked, since the blocking command may not have reached the
// server yet. The caller should then retry until that command's reply arrives. After a success there is no need to
// retry. After an error the result is false too, and the blocking command is left to time out.
func (d *dedicated) unblock(ctx context.Context) (again bool) {
	id, ok := strings.CutPrefix(d.identity, "id=")
	if !ok || ctx.Err() != nil {
		return false
	}
	id, _, _ = strings.Cut(id, " ")
	c, err := d.servers.sharedConn(ctx, endpoint{d.addr, d.db, pipelined})
	if err != nil {
		return false
	}
	// The address may lead to another server by now, where the id belongs to another client.
	l := attemptConn{conn: c}
	if v, err := l.doStrings(ctx, "CLIENT", "LIST", "ID", id); err != nil || !strings.HasPrefix(string(v.Text), d.identity+" ") {
		return false
	}
	v, err := l.doStrings(ctx, "CLIENT", "UNBLOCK", id)
	return err == nil && v.N == 0
}
