package command

import (
	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/engine"
)

// This file implements the CLAIM option of XREADGROUP.

// claimIdle delivers to the consumer the group's pending entries that have been idle for a.MinIdle, longest first. It
// returns the entries, and their states before this delivery.
func (a *XReadGroupArgs) claimIdle(tx *engine.Tx, key engine.Key, s *stream.Stream) (found Entries, was []PendingEntry, err error) {
	g, err := tx.StreamIndexByTime(key, a.Group)
	if err != nil {
		return nil, nil, err
	}
	var given []stream.Pending
	g.EachIdle(func(p stream.Pending) bool {
		if !isIdle(tx, p, a.MinIdle) {
			return false
		}
		if e, ok := s.Find(p.ID); ok {
			found = append(found, e)
			was = append(was, PendingEntry{Idle: max(tx.Wall()-p.Delivered(), 0), Count: p.Count})
			p.Time = tx.Wall()
			countDelivery(&p)
			given = append(given, p)
		}
		return len(found) == 0 || int64(len(found)) != a.limit()
	})
	if len(given) == 0 {
		return nil, nil, nil
	}
	if err := touchConsumer(tx, key, a.Group, g, a.Consumer, true); err != nil {
		return nil, nil, err
	}
	return found, was, tx.StreamDeliver(key, a.Group, a.Consumer, given...)
}

// minClaimRetry is the shortest time, in milliseconds, after which a blocked read looks again at a group that had no
// pending entries.
const minClaimRetry = 100

// untilIdle returns the milliseconds after which a read that has found nothing can next claim an entry of the stream k.
// An entry that is delivered later cannot become idle before a.MinIdle has elapsed.
func (a *XReadGroupArgs) untilIdle(tx *engine.Tx, k engine.Key) int64 {
	e, _ := tx.LookupNoEffects(k) // the op has just found the stream and indexed its group
	s := e.Stream()
	delay := max(a.MinIdle, minClaimRetry)
	s.Group(a.Group).EachIdle(func(p stream.Pending) bool {
		if !hasEntry(s, p.ID) {
			return true
		}
		delay = a.MinIdle - max(tx.Wall()-p.Time, 0)
		return false
	})
	return delay
}
