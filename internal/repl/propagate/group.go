package propagate

import (
	"math"

	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/effect"
)

// streamGroup writes the commands that create a consumer group, or set the last-delivered ID of an existing one.
func (w *Writer) streamGroup(ef *effect.Effect) error {
	group := ef.Blobs[0]
	last := idOf(ef.Ints)
	read := ef.Ints[2]
	if created := len(ef.Blobs) > 1; created {
		// setGroup will add a second command, and MULTI must precede the first.
		if read != unknown {
			w.beginMulti()
		}
		w.command(4, "XGROUP", "CREATE")
		w.args(ef.Key, group)
		w.id(last)
		w.text("MKSTREAM")
		if read == unknown {
			return nil
		}
	}
	w.setGroup(ef.Key, group, last, read)
	return nil
}

// unknown is the entries-read counter of a group whose count is not known. It is the default of XGROUP.
const unknown = -1

// setGroup writes XGROUP SETID to set the last-delivered ID and the entries-read counter of an existing group.
func (w *Writer) setGroup(key, group []byte, last stream.ID, read int64) {
	setID := func(more int) {
		w.command(3+more, "XGROUP", "SETID")
		w.args(key, group)
		w.id(last)
	}
	withCounter := func() {
		setID(2)
		w.text("ENTRIESREAD")
		w.number(read)
	}
	switch {
	case w.Version >= Redis70:
		withCounter()
	case read == unknown:
		setID(0)
	default:
		// Redis ignores the wrapped command, so it needs the plain one. That one resets the counter, so it comes
		// first.
		w.beginMulti()
		setID(0)
		w.wrap(withCounter)
	}
}

func (w *Writer) streamGroupDrop(ef *effect.Effect) error {
	w.command(2, "XGROUP", "DESTROY")
	w.args(ef.Key, ef.Blobs[0])
	return nil
}

func (w *Writer) streamConsumer(ef *effect.Effect) error {
	w.consumer(ef.Key, ef.Blobs[0], ef.Blobs[1])
	return nil
}

// consumer writes a command that creates the named consumer if it does not exist: XGROUP CREATECONSUMER. Versions
// before Redis 6.2 lack that command, so for them it writes an XREADGROUP that can match no entry, and creates the
// consumer as a side effect.
func (w *Writer) consumer(key, group, name []byte) {
	if w.Version >= Redis62 {
		w.command(3, "XGROUP", "CREATECONSUMER")
		w.args(key, group, name)
		return
	}
	w.command(5, "XREADGROUP", "GROUP")
	w.args(group, name)
	w.text("STREAMS")
	w.arg(key)
	w.id(stream.ID{Ms: math.MaxUint64, Seq: math.MaxUint64 - 1})
}

func (w *Writer) streamConsumerDrop(ef *effect.Effect) error {
	w.command(3, "XGROUP", "DELCONSUMER")
	w.args(ef.Key, ef.Blobs[0], ef.Blobs[1])
	return nil
}

func (w *Writer) streamAcknowledge(ef *effect.Effect) error { return w.byID(ef, "XACK") }

func (w *Writer) streamDeliver(ef *effect.Effect) error {
	n := ef.Ints
	if len(n) == 0 || len(n)%4 != 0 {
		return malformed(ef)
	}
	for ; len(n) > 0; n = n[4:] {
		w.deliver(delivery{ef.Key, ef.Blobs[0], ef.Blobs[1], n[2], n[3], false}, idOf(n))
	}

	// The queue is emptied before the next effect, which may acknowledge these entries or use another group.
	w.flushClaims()
	return nil
}

func (w *Writer) streamRelease(ef *effect.Effect) error {
	n := ef.Ints
	if len(n) == 0 || len(n)%3 != 0 {
		return malformed(ef)
	}
	for ; len(n) > 0; n = n[3:] {
		w.release(ef.Key, ef.Blobs[0], idOf(n), n[2])
	}
	w.flushClaims()
	return nil
}

// release queues the command that makes the stream entry id pending without an owner; see deliver. Versions before
// Redis 8.8 lack XNACK, so for them the entry goes to a stand-in consumer, with a delivery time that lets any other
// consumer claim it. A Reside replica recognizes that consumer, and releases the entry instead.
func (w *Writer) release(key, group []byte, id stream.ID, count int64) {
	w.deliver(delivery{key: key, group: group, consumer: []byte(stream.StandInConsumer), count: count, released: true}, id)
}

// streamGive writes the commands that replicate an XREADGROUP: XCLAIM to make the delivered entries pending, and
// XGROUP SETID to advance the consumer group and its entries-read counter.
//
// Before Redis 7.0, XGROUP SETID cannot set that counter, yet a replica that receives the older commands may be new
// enough to have one. If the target version is older than 7.0 and entries became pending, streamGive therefore
// advances the group with an XREADGROUP instead, which makes the replica update the counter itself.
func (w *Writer) streamGive(ef *effect.Effect) error {
	n := ef.Ints
	if len(n) < 4 || len(n)%2 != 0 {
		return malformed(ef)
	}

	group := ef.Blobs[0]
	consumer := ef.Blobs[1]
	ids := n[4:]
	if len(ids) > 0 {
		w.beginMulti()
	}

	// XREADGROUP with NOACK only advances the group. XCLAIM makes the entries pending, because it can carry the
	// primary's delivery time.
	reread := w.Version < Redis70 && len(ids) > 0
	if reread {
		w.readGroup(ef.Key, group, consumer, len(ids)/2)
	}
	for ; len(ids) > 0; ids = ids[2:] {
		w.deliver(delivery{ef.Key, group, consumer, n[3], 1, false}, idOf(ids))
	}
	w.flushClaims()
	if !reread {
		w.setGroup(ef.Key, group, idOf(n), n[2])
	}
	return nil
}

// readGroup writes an XREADGROUP that advances group by count entries without making them pending. count must be
// positive.
func (w *Writer) readGroup(key, group, consumer []byte, count int) {
	w.command(8, "XREADGROUP", "GROUP")
	w.args(group, consumer)
	w.text("COUNT")
	w.number(int64(count))
	w.text("NOACK")
	w.text("STREAMS")
	w.arg(key)
	w.text(">")
}

// A delivery holds the attributes that pending entries must share to fit in one XCLAIM.
type delivery struct {
	key, group, consumer []byte
	time, count          int64
	released             bool
}

func (d *delivery) same(o *delivery) bool {
	return d.time == o.time && d.count == o.count && d.released == o.released && string(d.consumer) == string(o.consumer)
}

// claims holds the pending entries whose XCLAIM has not been written yet.
type claims struct {
	delivery
	ids []stream.ID
}

// deliver queues an XCLAIM that makes the stream entry id pending. Consecutive entries with equal d (key, group,
// consumer, delivery time and count) share one command. The caller must call flushClaims after the last entry.
func (w *Writer) deliver(d delivery, id stream.ID) {
	queued := &w.pendingClaims
	differs := len(queued.ids) > 0 && !queued.same(&d)
	if len(queued.ids) == maxArgs || differs {
		// Another command will follow for id, so MULTI must precede this one.
		w.beginMulti()
		w.flushClaims()
	}
	queued.delivery = d
	queued.ids = append(queued.ids, id)
}

// flushClaims writes the command for the entries queued by deliver, if any.
func (w *Writer) flushClaims() {
	queued := &w.pendingClaims
	if len(queued.ids) == 0 {
		return
	}
	if queued.released && w.Version >= Redis88 {
		w.nack(queued)
	} else {
		w.claim(queued)
	}
	queued.delivery = delivery{}
	queued.ids = queued.ids[:0]
}

func (w *Writer) claim(o *claims) {
	w.command(4+len(o.ids)+6, "XCLAIM")
	w.args(o.key, o.group, o.consumer)
	w.number(0)
	for _, id := range o.ids {
		w.id(id)
	}

	// The explicit time and count make the result independent of the replica's clock and state. FORCE creates entries
	// that are not pending yet.
	w.text("TIME")
	w.number(o.time)
	w.text("RETRYCOUNT")
	w.number(o.count)
	w.text("FORCE")
	w.text("JUSTID")
}

func (w *Writer) nack(o *claims) {
	w.command(5+len(o.ids)+3, "XNACK")
	w.args(o.key, o.group)
	w.text("FAIL") // any mode would do, because RETRYCOUNT overrides its effect on the count
	w.text("IDS")
	w.number(int64(len(o.ids)))
	for _, id := range o.ids {
		w.id(id)
	}
	w.text("RETRYCOUNT")
	w.number(o.count)
	w.text("FORCE")
}
