package exchange

import (
	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/engine"
)

func (a *txGenerator) stream(tx *engine.Tx, k engine.Key) error {
	e, _ := tx.LookupNoEffects(k)
	if e == nil {
		return tx.StreamAdd(k, stream.ID{Ms: 1, Seq: 1}, a.word(), a.word())
	}
	s := e.Stream()
	last := s.State().Last
	switch a.IntN(12) {
	case 0, 1, 2, 3:
		last.Ms += uint64(a.IntN(3))
		last.Seq++
		return tx.StreamAdd(k, last, a.word(), a.word(), a.word(), a.word())
	case 4:
		_, err := tx.StreamDelete(k, a.existingID(s), a.id())
		return err
	case 5:
		if a.IntN(2) == 0 {
			return tx.StreamTrim(k, a.existingID(s))
		}
	case 6:
		last.Ms += 2
		return tx.StreamState(k, stream.State{Last: last, MaxDeleted: s.State().MaxDeleted, Added: s.State().Added + uint64(a.IntN(3))})
	default:
		return a.group(tx, k, s)
	}
	return nil
}

// existingID returns the ID of a random entry of s, or 1-0 if s is empty.
func (a *txGenerator) existingID(s *stream.Stream) stream.ID {
	var all []stream.ID
	s.Pieces(func(piece []byte) {
		stream.EachEntry(piece, func(e *stream.Entry) { all = append(all, e.ID) })
	})
	if len(all) == 0 {
		return stream.ID{Ms: 1}
	}
	return all[a.IntN(len(all))]
}

func (a *txGenerator) group(tx *engine.Tx, k engine.Key, s *stream.Stream) (err error) {
	group, consumer := []byte{'g', byte('0' + a.IntN(2))}, []byte{'c', byte('0' + a.IntN(3))}
	if s.Group(group) == nil {
		if err := tx.StreamGroup(k, group, a.existingID(s), -1); err != nil {
			return err
		}
	}
	if s.Group(group).Consumer(consumer) == nil {
		if err := tx.StreamConsumer(k, group, consumer, tx.Now(), -1); err != nil {
			return err
		}
	}
	id := a.existingID(s)
	_, there := s.Find(id)
	switch what := a.IntN(14); {
	case what == 0:
		_, err = tx.StreamGroupDrop(k, group)
	case what == 1:
		err = tx.StreamConsumerDrop(k, group, consumer)
	case what == 2:
		err = tx.StreamGroup(k, group, id, int64(a.IntN(2)))
	case what < 5:
		_, err = tx.StreamAcknowledge(k, group, id, a.existingID(s))
	case there && what < 10:
		err = tx.StreamDeliver(k, group, consumer, stream.Pending{ID: id, Time: tx.Now() - 5, Count: int64(a.IntN(3))},
			stream.Pending{ID: a.existingID(s), Time: tx.Now() - 5, Count: int64(a.IntN(3))})
	default:
		err = a.deliverNew(tx, k, s, group, consumer)
	}
	return err
}

// deliverNew delivers up to two new entries to consumer, like XREADGROUP.
func (a *txGenerator) deliverNew(tx *engine.Tx, k engine.Key, s *stream.Stream, group, consumer []byte) error {
	given, most := engine.Delivery{Read: int64(a.IntN(2)), Time: tx.Now()}, 1+a.IntN(2)
	first, _ := s.Group(group).Last.Next()
	s.Range(first, stream.Max, func(e *stream.Entry) bool {
		given.Last, given.Entries = e.ID, append(given.Entries, e.ID)
		return len(given.Entries) < most
	})
	if len(given.Entries) == 0 {
		return nil
	}
	if noAck := a.IntN(4) == 0; noAck {
		given.Entries = nil
	}
	return tx.StreamDeliverNew(k, group, consumer, given)
}
