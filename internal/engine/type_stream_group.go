package engine

import (
	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/effect"
)

// StreamGroup sets a consumer group's last delivered ID and its count of entries read, which is -1 if unknown. It
// creates the group and the stream if they do not exist. (XGROUP CREATE, XGROUP SETID, XREADGROUP)
func (tx *Tx) StreamGroup(k Key, group []byte, last stream.ID, read int64) error {
	s, e, err := tx.editStream(k, true)
	if err != nil {
		return err
	}
	isNew := tx.isNew
	if tx.needsUndo(k) {
		tx.undoGroup(e, group)
	}

	blobs := [][]byte{group, nil}
	if g := e.Stream().Group(group); g != nil {
		blobs = blobs[:1]
		if last.Before(g.Last) {
			tx.WakeConsumers(k)
		}
	}
	e.Stream().SetGroup(group, last, read)

	ints := append(encodeIDs(last), read)
	if isNew {
		tx.recordChange(s, k, e, effect.StreamGroup, ints, blobs...)
	} else {
		tx.recordMetaChange(s, k, e, effect.StreamGroup, ints, blobs...)
	}
	return nil
}

// WakeConsumers retries, at commit, the waiters on the stream at k that have set WakeOnRedelivery. The transaction
// must have prepared k for a change.
func (tx *Tx) WakeConsumers(k Key) {
	if s := tx.eng.stripe(k.Hash); s.interest.hasWaiters() {
		tx.modified = append(tx.modified, touch{stripe: s, hash: k.Hash, id: idOf(k), waitersOnly: true, redelivery: true})
	}
}

// recordMetaChange logs a change to a stream's metadata or consumer groups. Unlike recordChange, and as in Redis,
// it does not notify clients that watch, track or are blocked on the key.
func (tx *Tx) recordMetaChange(s *stripe, k Key, e *Entry, op effect.Op, ints []int64, blobs ...[]byte) {
	tx.changes++
	s.account(e.asObject(), e.asObject().size())
	tx.logEffect(k, op, ints, blobs)
	if tx.listeners != nil {
		tx.notifyEffect(e, k, op, ints, blobs)
	}
}

// editGroup prepares the stream at k for a change to the named consumer group (see Tx.edit). It returns the key's
// stripe, the key's Entry in the keyspace, and the group. g is nil if the stream or the group does not exist.
func (tx *Tx) editGroup(k Key, group []byte) (s *stripe, e *Entry, g *stream.Group, err error) {
	s, e, err = tx.editStream(k, false)
	if err != nil || e == nil {
		return s, e, nil, err
	}
	return s, e, e.Stream().Group(group), nil
}

// StreamGroupDrop deletes a consumer group and reports whether it existed. (XGROUP DESTROY)
func (tx *Tx) StreamGroupDrop(k Key, group []byte) (bool, error) {
	s, e, g, err := tx.editGroup(k, group)
	if err != nil || g == nil {
		return false, err
	}
	x := e.Stream()
	if tx.needsUndo(k) {
		tx.logInverseFunc(e, int(g.Bytes()), func() { x.AddGroup(g) })
	}
	x.DropGroup(group)
	tx.recordMetaChange(s, k, e, effect.StreamGroupDrop, nil, group)
	if s.interest.hasWaiters() { // some may be blocked on this group
		tx.modified = append(tx.modified, touch{stripe: s, hash: k.Hash, id: idOf(k), waitersOnly: true})
	}
	return true, nil
}

// StreamConsumer sets the times, in Unix milliseconds, at which a consumer was last seen and last received entries
// (-1 for never). It creates the consumer if it does not exist. (XGROUP CREATECONSUMER, XREADGROUP)
func (tx *Tx) StreamConsumer(k Key, group, consumer []byte, seen, active int64) error {
	s, e, g, err := tx.editGroup(k, group)
	if err != nil || g == nil {
		return err
	}
	if tx.needsUndo(k) {
		tx.undoConsumer(e, g, consumer)
	}
	if c := g.Consumer(consumer); c != nil {
		c.Seen = seen
		c.Active = active
		c.Polled = 0
	} else {
		e.Stream().AddConsumer(g, consumer, seen, active)
	}
	tx.recordMetaChange(s, k, e, effect.StreamConsumer, []int64{seen, active}, group, consumer)
	return nil
}

// StreamPoll notes that an existing consumer has asked for entries and received none. As in Redis, that is not a
// change: it has no effect to log or replicate, and a rollback does not undo it. (XREADGROUP, XCLAIM)
func (tx *Tx) StreamPoll(k Key, group, consumer []byte) error {
	_, _, g, err := tx.editGroup(k, group)
	if g != nil {
		g.Consumer(consumer).Polled = tx.Wall()
	}
	return err
}

// StreamConsumerDrop deletes a consumer and its pending entries. (XGROUP DELCONSUMER)
func (tx *Tx) StreamConsumerDrop(k Key, group, consumer []byte) error {
	s, e, g, err := tx.editGroup(k, group)
	if err != nil || g == nil {
		return err
	}
	if c := g.Consumer(consumer); c != nil {
		if tx.needsUndo(k) {
			tx.undoDropConsumer(e, g, c)
		}
		e.Stream().DropConsumer(g, c)
		tx.recordMetaChange(s, k, e, effect.StreamConsumerDrop, nil, group, consumer)
	}
	return nil
}

// StreamDeliver makes entries pending for consumer, which must exist, regardless of their previous owner.
// (XREADGROUP, XCLAIM)
func (tx *Tx) StreamDeliver(k Key, group, consumer []byte, entries ...stream.Pending) error {
	s, e, g, err := tx.editGroup(k, group)
	if err != nil || g == nil || len(entries) == 0 {
		return err
	}
	c := g.Consumer(consumer)
	if tx.needsUndo(k) {
		tx.undoPending(e, g, len(entries), func(i int) stream.ID { return entries[i].ID })
	}

	ints := make([]int64, 0, 4*len(entries))
	for _, p := range entries {
		e.Stream().Deliver(g, c, p)
		ints = append(ints, int64(p.ID.Ms), int64(p.ID.Seq), p.Time, p.Count)
	}
	tx.recordMetaChange(s, k, e, effect.StreamDeliver, ints, group, consumer)
	return nil
}

// StreamRelease makes entries pending without an owner, with the delivery counts given in them. (XNACK)
func (tx *Tx) StreamRelease(k Key, group []byte, entries ...stream.Pending) error {
	s, e, g, err := tx.editGroup(k, group)
	if err != nil || g == nil || len(entries) == 0 {
		return err
	}
	if err := tx.RequireFeatureLevel(effect.StreamRelease.Level()); err != nil {
		return err
	}
	if tx.needsUndo(k) {
		tx.undoPending(e, g, len(entries), func(i int) stream.ID { return entries[i].ID })
	}

	ints := make([]int64, 0, 3*len(entries))
	for _, p := range entries {
		e.Stream().Release(g, p.ID, p.Count)
		ints = append(ints, int64(p.ID.Ms), int64(p.ID.Seq), p.Count)
	}
	tx.WakeConsumers(k)
	tx.recordMetaChange(s, k, e, effect.StreamRelease, ints, group)
	return nil
}

// StreamIndexByTime prepares a group for stream.Group.EachIdle, and returns it. Like StreamPoll, it makes no change
// that is logged or rolled back. (XREADGROUP with CLAIM)
func (tx *Tx) StreamIndexByTime(k Key, group []byte) (*stream.Group, error) {
	s, e, g, err := tx.editGroup(k, group)
	if g != nil && !g.IndexedByTime() {
		e.Stream().IndexByTime(g)
		s.account(e.asObject(), e.asObject().size())
	}
	return g, err
}

// Delivery describes new entries delivered to a consumer: the group's new position, and the entries that become
// pending.
type Delivery struct {
	Last    stream.ID
	Read    int64 // entries read by the group, or -1 if unknown
	Time    int64 // Unix ms
	Entries []stream.ID
}

// StreamDeliverNew records the delivery of new entries to consumer, which must exist, and advances the group. The
// entries must directly follow the group's last delivered ID. (XREADGROUP)
func (tx *Tx) StreamDeliverNew(key Key, group, consumer []byte, delivery Delivery) error {
	s, entry, g, err := tx.editGroup(key, group)
	if err != nil || g == nil {
		return err
	}
	c := g.Consumer(consumer)
	if tx.needsUndo(key) {
		tx.undoGroup(entry, group)
		tx.undoConsumer(entry, g, consumer)
		tx.undoPending(entry, g, len(delivery.Entries), func(i int) stream.ID { return delivery.Entries[i] })
	}

	g.Last = delivery.Last
	g.Read = delivery.Read
	c.Seen = delivery.Time
	c.Polled = 0
	if len(delivery.Entries) > 0 {
		c.Active = delivery.Time
	}
	for _, id := range delivery.Entries {
		entry.Stream().Deliver(g, c, stream.Pending{ID: id, Time: delivery.Time, Count: 1})
	}

	var ints []int64
	if tx.logging {
		ints = append(encodeIDs(delivery.Last), delivery.Read, delivery.Time)
		ints = append(ints, encodeIDs(delivery.Entries...)...)
	}
	tx.recordMetaChange(s, key, entry, effect.StreamGive, ints, group, consumer)
	return nil
}

// StreamAcknowledge removes ids from the group's pending entries list, and returns the number that were pending.
// (XACK)
func (tx *Tx) StreamAcknowledge(k Key, group []byte, ids ...stream.ID) (n int, err error) {
	s, e, g, err := tx.editGroup(k, group)
	if err != nil || g == nil {
		return 0, err
	}
	if tx.needsUndo(k) {
		tx.undoPending(e, g, len(ids), func(i int) stream.ID { return ids[i] })
	}

	var ints []int64
	for _, id := range ids {
		if e.Stream().Acknowledge(g, id) {
			n++
			if tx.logging {
				ints = append(ints, int64(id.Ms), int64(id.Seq))
			}
		}
	}
	if n > 0 {
		tx.recordMetaChange(s, k, e, effect.StreamAcknowledge, ints, group)
	}
	return n, nil
}

func applyStreamGroup(tx *Tx, k Key, ef *effect.Effect) error {
	if ef.Ints[2] < -1 {
		return ErrMalformed
	}
	return tx.StreamGroup(k, ef.Blobs[0], decodeIDs(ef.Ints)[0], ef.Ints[2])
}

// checkGroup returns ErrMalformed unless the stream at k has the given group and, if one is given, the consumer.
func (tx *Tx) checkGroup(k Key, group []byte, consumer ...[]byte) error {
	x, err := tx.peekStream(k)
	if err != nil {
		return err
	}
	g := x.Group(group)
	if g == nil {
		return ErrMalformed
	}
	if len(consumer) > 0 && g.Consumer(consumer[0]) == nil {
		return ErrMalformed
	}
	return nil
}

func applyStreamGroupDrop(tx *Tx, k Key, ef *effect.Effect) error {
	_, err := tx.StreamGroupDrop(k, ef.Blobs[0])
	return err
}

func applyStreamConsumer(tx *Tx, k Key, ef *effect.Effect) error {
	if err := tx.checkGroup(k, ef.Blobs[0]); err != nil {
		return err
	}
	return tx.StreamConsumer(k, ef.Blobs[0], ef.Blobs[1], ef.Ints[0], ef.Ints[1])
}

func applyStreamConsumerDrop(tx *Tx, k Key, ef *effect.Effect) error {
	return tx.StreamConsumerDrop(k, ef.Blobs[0], ef.Blobs[1])
}

func applyStreamDeliver(tx *Tx, k Key, ef *effect.Effect) error {
	if err := tx.checkGroup(k, ef.Blobs[0], ef.Blobs[1]); err != nil {
		return err
	}
	if len(ef.Ints)%4 != 0 {
		return ErrMalformed
	}
	entries := make([]stream.Pending, 0, len(ef.Ints)/4)
	for i := 0; i < len(ef.Ints); i += 4 {
		id := decodeIDs(ef.Ints[i : i+2])[0]
		entries = append(entries, stream.Pending{ID: id, Time: ef.Ints[i+2], Count: ef.Ints[i+3]})
	}
	return tx.StreamDeliver(k, ef.Blobs[0], ef.Blobs[1], entries...)
}

func applyStreamGive(tx *Tx, k Key, ef *effect.Effect) error {
	if err := tx.checkGroup(k, ef.Blobs[0], ef.Blobs[1]); err != nil {
		return err
	}
	if n := ef.Ints; len(n) < 4 || len(n)%2 != 0 || n[2] < -1 {
		return ErrMalformed
	}
	return tx.StreamDeliverNew(k, ef.Blobs[0], ef.Blobs[1], Delivery{
		Last:    decodeIDs(ef.Ints[:2])[0],
		Read:    ef.Ints[2],
		Time:    ef.Ints[3],
		Entries: decodeIDs(ef.Ints[4:]),
	})
}

func applyStreamAcknowledge(tx *Tx, k Key, ef *effect.Effect) error {
	_, err := tx.StreamAcknowledge(k, ef.Blobs[0], decodeIDs(ef.Ints)...)
	return err
}

func applyStreamRelease(tx *Tx, k Key, ef *effect.Effect) error {
	if err := tx.checkGroup(k, ef.Blobs[0]); err != nil {
		return err
	}
	if len(ef.Ints)%3 != 0 {
		return ErrMalformed
	}
	entries := make([]stream.Pending, 0, len(ef.Ints)/3)
	for n := ef.Ints; len(n) > 0; n = n[3:] {
		entries = append(entries, stream.Pending{ID: decodeIDs(n[:2])[0], Count: n[2]})
	}
	return tx.StreamRelease(k, ef.Blobs[0], entries...)
}
