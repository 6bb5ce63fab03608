package txn

import (
	"bytes"
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// This file serves the calls of Group.Messages, Message.Keep and Message.Release on a stream that has no copy. Each
// delivers at most one entry. The stream is watched, because the entry must still exist at the commit.

// doDelivery computes the reply to an XREADGROUP, XAUTOCLAIM or XCLAIM request without downloading the stream k. It
// supports only the forms of these commands that the typed API sends.
func (t *Tx) doDelivery(ctx context.Context, q *command.Request, k *key) (reply.Value, error) {
	if k.kind != "stream" {
		return reply.Value{}, engine.ErrWrongType
	}
	if k.written {
		return reply.Value{}, errNeedsCopy
	}
	w := q.Commands[0]
	if q.Script == nil { // XREADGROUP ... GROUP group consumer ... id
		i := index(w, "GROUP")
		d := delivery{t, k, k.group(w[i+1]), w[i+1], w[i+2]}
		if after := w[len(w)-1]; string(after) != ">" {
			return d.readPending(ctx, after, 0)
		}
		return d.readNew(ctx)
	}
	// EVALSHA hash 1 key group consumer ...
	d := delivery{t, k, k.group(w[4]), w[4], w[5]}
	args := w[6:]
	switch q.Info.Name {
	case "xreadgroup":
		return d.readPending(ctx, args[0], parseInt(args[1]))
	case "xautoclaim":
		return d.claim(ctx, args[0], parseInt(args[1]), parseInt(args[2]), parseInt(args[3]))
	}
	return d.claimOwned(ctx, args[0], args[1], args[2:])
}

// delivery is a call for one consumer.
type delivery struct {
	tx             *Tx
	key            *key
	group          *group
	name, consumer []byte
}

// entry fetches from the server the first stream entry with an ID from start to end. It returns a null reply if
// there is none.
func (d delivery) entry(ctx context.Context, start, end []byte) (reply.Value, error) {
	v, err := d.tx.readOne(ctx, cmd("XRANGE", d.key.origin, start, end, []byte("COUNT"), formatInt(1)))
	return v.At(0), err
}

// read queues, for the commit, an XREADGROUP that reads one entry after the given ID. It returns the reply that the
// server will give to that command. It builds the reply from entries, which the caller must already have fetched.
func (d delivery) read(after []byte, entries ...reply.Value) reply.Value {
	d.tx.enqueue(d.key, append(append(stringArgs("XREADGROUP", "GROUP"), d.name, d.consumer), append(stringArgs("COUNT", "1", "STREAMS"), d.key.B, after)...))
	return array(array(bulk(d.key.B), array(entries...)))
}

// readNew delivers to the consumer the first stream entry after the group's last delivered ID, as XREADGROUP with
// ">" does.
func (d delivery) readNew(ctx context.Context) (reply.Value, error) {
	if d.group.position == nil {
		found, err := d.tx.observe(ctx, d.key, Args{d.name})
		if err != nil {
			return reply.Value{}, err
		}
		d.group.position = reply.Value{Elems: found[0]}.At(0).Text
	}
	if d.group.altered || string(d.group.position) == lastID {
		return reply.Value{}, errNeedsCopy
	}
	e, err := d.entry(ctx, exclusive(d.group.position), []byte("+"))
	if err != nil || !e.NotNull() {
		return reply.Value{}, err
	}
	d.group.position = e.At(0).Text
	d.group.assign(d.group.position, d.consumer)
	return d.read([]byte(">"), e), nil
}

// counted returns the entry e with its delivery count appended, as the scripts of the typed API return it.
func counted(e reply.Value, deliveries int64) reply.Value {
	return array(e.At(0), e.At(1), integer(max(deliveries, 1)))
}

// lastID is the greatest ID, after which no range can begin.
const lastID = "18446744073709551615-18446744073709551615"

func exclusive(id []byte) []byte { return append([]byte("("), id...) }

// readPending redelivers the consumer's first pending entry after the given ID. If the delivery limit tries is
// positive, it skips entries that have already been delivered that many times.
func (d delivery) readPending(ctx context.Context, after []byte, tries int64) (reply.Value, error) {
	if len(d.group.owners) > 0 || string(after) == lastID {
		return reply.Value{}, errNeedsCopy
	}
	for {
		found, err := d.tx.observe(ctx, d.key, Args{d.name, exclusive(after), []byte("+"), formatInt(1), d.consumer})
		if err != nil {
			return reply.Value{}, err
		}
		if len(found[0]) == 0 {
			return d.read(after), nil // which creates the consumer
		}
		id := found[0][0].At(0).Text
		count := found[0][0].At(3).N
		exhausted := tries > 0 && count+d.group.reads[string(id)] >= tries
		if d.group.acked[string(id)] || exhausted {
			after = id
			continue
		}
		e, err := d.entry(ctx, id, id)
		if err != nil {
			return e, err
		}
		if !e.NotNull() { // it was deleted
			return d.read(after, counted(array(bulk(id), reply.Value{}), count)), nil
		}
		d.group.reads[string(id)]++
		return d.read(after, counted(e, count+d.group.reads[string(id)])), nil
	}
}

// claim examines up to maxScanned pending entries, beginning at the ID start, and claims the first that has been
// idle for minIdle milliseconds. If the delivery limit tries is positive, it skips entries that have already been
// delivered that many times. Like XAUTOCLAIM, it returns the next cursor and an array with the claimed entry, if
// any.
func (d delivery) claim(ctx context.Context, start []byte, maxScanned, minIdle, tries int64) (reply.Value, error) {
	found, err := d.tx.observe(ctx, d.key, Args{d.name, start, []byte("+"), formatInt(maxScanned + 1)})
	if err != nil {
		return reply.Value{}, err
	}
	claimed := array()
	for i, p := range found[0] {
		id := p.At(0).Text
		if len(claimed.Elems) > 0 || int64(i) >= maxScanned {
			return array(p.At(0), claimed), nil
		}
		exhausted := tries > 0 && p.At(3).N >= tries
		if d.group.touched(id) || p.At(2).N < minIdle || exhausted {
			continue
		}
		e, err := d.enqueueClaim(ctx, id)
		if err != nil {
			return e, err
		}
		if e.NotNull() {
			d.group.assign(id, d.consumer)
			claimed = array(counted(e, p.At(3).N+1))
		}
	}
	return array(bulk([]byte("0-0")), claimed), nil
}

// claimOwned claims the entry id if it is pending for owner. It returns an array with the entry, or with its ID if
// options holds JUSTID. The array is empty if the entry was not claimed.
func (d delivery) claimOwned(ctx context.Context, id, owner []byte, options Args) (reply.Value, error) {
	if len(options) == 0 && d.group.touched(id) { // the server's delivery count may be out of date
		return reply.Value{}, errNeedsCopy
	}
	found, err := d.tx.observe(ctx, d.key, Args{d.name, id, id, formatInt(1)})
	if err != nil || !d.group.pendingFor(id, owner, found[0]) {
		return array(), err
	}
	e, err := d.enqueueClaim(ctx, id, options...)
	if !e.NotNull() {
		return array(), err
	}
	if !bytes.Equal(owner, d.consumer) {
		d.group.assign(id, d.consumer)
	}
	if len(options) == 0 {
		return array(counted(e, found[0][0].At(3).N+1)), nil
	}
	d.group.extended[string(id)] = true
	return array(bulk(id)), nil
}

// enqueueClaim queues for the commit an XCLAIM of the pending entry id, and returns that entry. If the entry was
// deleted from the stream, the result is null, and the XCLAIM will only remove it from the pending list.
func (d delivery) enqueueClaim(ctx context.Context, id []byte, options ...[]byte) (reply.Value, error) {
	e, err := d.entry(ctx, id, id)
	if err == nil {
		d.tx.enqueue(d.key, append(cmd("XCLAIM", d.key.B, d.name, d.consumer, formatInt(0), id), options...))
		d.group.acked[string(id)] = !e.NotNull()
	}
	return e, err
}
