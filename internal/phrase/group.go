package phrase

import (
	"math"

	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/effect"
)

// streamGroup makes a group, or says how far one is that is there: no command does both.
func (w *Writer) streamGroup(ef *effect.Effect) error {
	w.several()
	w.script(makeGroup, 1, 1)
	w.words(ef.Key, ef.Blobs[0])
	w.setGroup(ef.Key, ef.Blobs[0], idOf(ef.Ints), ef.Ints[2])
	return nil
}

const makeGroup = `redis.pcall('XGROUP','CREATE',KEYS[1],ARGV[1],0,'MKSTREAM')`

// setGroup says how far a group is that is there.
func (w *Writer) setGroup(key, group []byte, last stream.ID, read int64) {
	if w.Version < Redis70 {
		w.script(moveGroup, 1, 4)
	} else {
		w.command(5, "XGROUP", "SETID")
	}
	w.words(key, group)
	w.id(last)
	w.text("ENTRIESREAD")
	w.number(read)
}

// moveGroup is XGROUP SETID, with ENTRIESREAD where the replica has that.
const moveGroup = `if redis.pcall('XGROUP','SETID',KEYS[1],unpack(ARGV)).err then redis.call('XGROUP','SETID',KEYS[1],ARGV[1],ARGV[2]) end`

func (w *Writer) streamGroupDrop(ef *effect.Effect) error {
	w.command(2, "XGROUP", "DESTROY")
	w.words(ef.Key, ef.Blobs[0])
	return nil
}

func (w *Writer) streamConsumer(ef *effect.Effect) error {
	w.consumer(ef.Key, ef.Blobs[0], ef.Blobs[1])
	return nil
}

// consumer makes one if it is not there. Before 6.2 that is done by asking for what was delivered
// to him, behind all of it.
func (w *Writer) consumer(key, group, name []byte) {
	if w.Version >= Redis62 {
		w.command(3, "XGROUP", "CREATECONSUMER")
		w.words(key, group, name)
		return
	}
	w.command(5, "XREADGROUP", "GROUP")
	w.words(group, name)
	w.text("STREAMS")
	w.word(key)
	w.id(stream.ID{Ms: math.MaxUint64, Seq: math.MaxUint64 - 1})
}

func (w *Writer) streamConsumerDrop(ef *effect.Effect) error {
	w.command(3, "XGROUP", "DELCONSUMER")
	w.words(ef.Key, ef.Blobs[0], ef.Blobs[1])
	return nil
}

func (w *Writer) streamAcknowledge(ef *effect.Effect) error { return w.byID(ef, "XACK") }

func (w *Writer) streamDeliver(ef *effect.Effect) error {
	n := ef.Ints
	if len(n) == 0 || len(n)%4 != 0 {
		return malformed(ef)
	}
	for ; len(n) > 0; n = n[4:] {
		w.deliver(delivery{ef.Key, ef.Blobs[0], ef.Blobs[1], n[2], n[3]}, idOf(n))
	}
	w.claim()
	return nil
}

// streamGive is as Redis says it: the entries are pending, and the group is so far.
func (w *Writer) streamGive(ef *effect.Effect) error {
	n := ef.Ints
	if len(n) < 4 || len(n)%2 != 0 {
		return malformed(ef)
	}
	group := ef.Blobs[0]
	if len(n) > 4 {
		w.several()
	}
	for ids := n[4:]; len(ids) > 0; ids = ids[2:] {
		w.deliver(delivery{ef.Key, group, ef.Blobs[1], n[3], 1}, idOf(ids))
	}
	w.claim()
	w.setGroup(ef.Key, group, idOf(n), n[2])
	return nil
}

// delivery is what entries may have in common that are pending.
type delivery struct {
	key, group, consumer []byte
	time, count          int64
}

func (d *delivery) same(o *delivery) bool {
	return d.time == o.time && d.count == o.count && string(d.consumer) == string(o.consumer)
}

// claims are entries of which is still to be said that they are pending.
type claims struct {
	delivery
	ids []stream.ID
}

// deliver makes an entry pending, by one command with those before it where only the ID is
// another one. The last command is written by claim.
func (w *Writer) deliver(d delivery, id stream.ID) {
	o := &w.owed
	if len(o.ids) == mostWords || len(o.ids) > 0 && !o.same(&d) {
		w.several()
		w.claim()
	}
	o.delivery = d
	o.ids = append(o.ids, id)
}

// claim writes what is owed.
func (w *Writer) claim() {
	o := &w.owed
	if len(o.ids) == 0 {
		return
	}
	w.command(4+len(o.ids)+6, "XCLAIM")
	w.words(o.key, o.group, o.consumer)
	w.number(0)
	for _, id := range o.ids {
		w.id(id)
	}
	w.text("TIME")
	w.number(o.time)
	w.text("RETRYCOUNT")
	w.number(o.count)
	w.text("FORCE")
	w.text("JUSTID")
	o.delivery, o.ids = delivery{}, o.ids[:0]
}
