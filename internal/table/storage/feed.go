package storage

import (
	"bytes"
	"context"
	"slices"

	"github.com/residedb/reside/internal/engine"
)

// A Feed delivers the transactions that change the records of a table. It is not safe for concurrent use.
type Feed struct {
	table   *Table
	records *engine.Version
	commits engine.Cursor

	// The consumer knows the records that were live in the snapshot, and those that the feed has delivered since. The
	// latter can have an expiration time before start too, as on a replica that lags.
	start          int64
	deliveredEarly map[string]bool
}

// A Change is the encoded value of a record before and after a transaction. A missing record is nil.
type Change struct{ Key, Old, New []byte }

// NewFeed returns a snapshot of t in database db of e, and a feed of all later transactions. The caller must close
// both.
func NewFeed(ctx context.Context, e *engine.Engine, t *Table, db int) (*Snapshot, *Feed, error) {
	keys := []engine.Key{t.records.In(db), t.order.In(db), t.records.In(db)}
	versions, now, err := pin(ctx, e, keys, engine.PinOptions{Follow: true})
	if err != nil {
		return nil, nil, err
	}
	s := new(Snapshot)
	s.init(versions, now)
	records := &versions[2]
	f := &Feed{table: t, records: records, commits: records.Follow(), start: now, deliveredEarly: map[string]bool{}}
	return s, f, nil
}

// Close releases the history that f needs.
func (f *Feed) Close() { f.records.Close() }

// Next waits for the next transaction that changes the value of a record, and returns one change for each such record.
// The caller must not modify their bytes. It returns ErrMigrating at the start of a migration into the table.
func (f *Feed) Next(ctx context.Context) ([]Change, error) {
	for {
		fields, err := f.commits.Next(ctx)
		if err != nil {
			return nil, err
		}

		if slices.ContainsFunc(fields, f.startsMigration) {
			return nil, ErrMigrating
		}

		var changes []Change
		for _, field := range coalesce(fields) {
			c, err := f.convert(field)
			if err != nil {
				return nil, err
			}
			if (c.Old == nil) != (c.New == nil) || !bytes.Equal(c.Old, c.New) {
				changes = append(changes, c)
			}
		}
		if len(changes) > 0 {
			return changes, nil
		}
	}
}

func (f *Feed) startsMigration(c engine.Change) bool {
	return bytes.Equal(c.Name, schemaField) && f.table.isMigrating(c.New)
}

// coalesce returns the net change of each record in changes, which it overwrites, in the order of their first changes.
func coalesce(changes []engine.Change) []engine.Change {
	changes = slices.DeleteFunc(changes, func(c engine.Change) bool {
		section, _ := CutSection(c.Name)
		return section != Keys
	})
	if len(changes) < 2 {
		return changes
	}

	net := changes[:0]
	indexes := make(map[string]int, len(changes))
	for _, c := range changes {
		if i, seen := indexes[string(c.Name)]; seen {
			net[i].New = c.New
			continue
		}
		indexes[string(c.Name)] = len(net)
		net = append(net, c)
	}
	return net
}

// convert returns the change of a record's value as the consumer must see it, given the change of its field.
func (f *Feed) convert(field engine.Change) (c Change, _ error) {
	var old, current Record
	if field.Old != nil && !old.parse(field.Old) {
		return c, ErrMalformed
	}
	if field.New != nil && !current.parse(field.New) {
		return c, ErrMalformed
	}
	_, c.Key = CutSection(field.Name)
	c.New = current.Value

	// A record that the snapshot has hidden does not exist for the consumer, even if it returns with the same value.
	if !f.hadExpired(&old) || f.deliveredEarly[string(c.Key)] {
		c.Old = old.Value
	}
	if f.hadExpired(&current) {
		f.deliveredEarly[string(c.Key)] = true
	} else {
		delete(f.deliveredEarly, string(c.Key))
	}
	return c, nil
}

// hadExpired reports whether r had expired at the time of the snapshot.
func (f *Feed) hadExpired(r *Record) bool { return r.Deadline != 0 && r.Deadline <= f.start }
