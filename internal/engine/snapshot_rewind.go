package engine

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/residedb/reside/internal/ds/stream"
)

// Rewind adapts a fork to a clock that is the given number of milliseconds behind that of its origin. It moves the
// expiration times of keys and fields and the times in consumer groups back, so that TTLs and idle times stay the same.
// A time that is closer to the fork's clock than to the origin's is not moved.
func (e *Engine) Rewind(millis int64) error {
	tx := e.Begin(Plan{AllKeys: true})
	defer tx.Commit()

	r := rewinder{tx: tx, millis: millis, after: tx.Now() + millis/2}
	for db := range e.Databases() {
		_ = tx.EachEntry(db, func(entry *Entry) error {
			r.plan(db, entry)
			return nil
		})
	}

	var err error
	for _, change := range r.changes {
		err = errors.Join(err, change())
	}
	return err
}

// A rewinder collects the changes of Rewind, which must not be made while the keys are being visited.
type rewinder struct {
	tx      *Tx
	millis  int64
	after   int64 // only later times are moved
	changes []func() error
}

func (r *rewinder) move(at int64) int64 {
	if at > r.after {
		return at - r.millis
	}
	return at
}

func (r *rewinder) plan(db int, e *Entry) {
	fields := e.hasFieldTTLs()
	if e.Deadline() == 0 && !fields && e.Kind() != Stream {
		return
	}

	// The changes run later and can move packed entries, so they must not refer to the entry's bytes.
	k := KeyOf(bytes.Clone(e.Key()))
	k.DB = db
	if fields {
		e.Each(func(parts ...[]byte) {
			field := bytes.Clone(parts[0])
			at := int64(binary.BigEndian.Uint64(parts[2]))
			if at != 0 {
				r.changes = append(r.changes, func() error { return r.tx.HashDeadline(k, r.move(at), field) })
			}
		})
	}
	if e.Kind() == Stream {
		for _, g := range e.Stream().Groups() {
			r.planGroup(k, g)
		}
	}
	if at := e.Deadline(); at != 0 {
		r.changes = append(r.changes, func() error {
			_, err := r.tx.SetDeadline(k, r.move(at))
			return err
		})
	}
}

func (r *rewinder) planGroup(k Key, g *stream.Group) {
	group := []byte(g.Name)
	for _, c := range g.Consumers() {
		name := []byte(c.Name)
		seen := r.move(max(c.Seen, c.Polled))
		active := r.move(c.Active)
		r.changes = append(r.changes, func() error { return r.tx.StreamConsumer(k, group, name, seen, active) })
	}
	g.Each(stream.ID{}, func(p stream.Pending) bool {
		owner := []byte(g.Owner(p).Name)
		p.Time = r.move(p.Time)
		r.changes = append(r.changes, func() error { return r.tx.StreamDeliver(k, group, owner, p) })
		return true
	})
}
