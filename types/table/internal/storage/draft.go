package storage

import (
	"bytes"
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// A draftSource reads through a user's transaction on a server. It sends only commands for which that transaction
// does not download a large key.
type draftSource struct {
	tx         *Tx
	ctx        context.Context
	prefetched map[string][]byte // by field
}

func (tx *Tx) runDraft(ctx context.Context, mode Mode, step func() error) error {
	if err := tx.target.Tx.Check(mode.needs()); err != nil {
		return err
	}
	d := &draftSource{tx: tx, ctx: ctx, prefetched: map[string][]byte{}}
	tx.source = d
	tx.time = 0
	err := tx.try(func() error {
		err := step()
		if tx.nextExpiry != 0 {
			d.readTime() // for Expiry
		}
		return err
	})
	if err != nil {
		return err
	}
	return d.apply(&tx.batch)
}

func (d *draftSource) header() header {
	var first [2][]byte
	copy(first[:], d.members(nil, Span{Low: Meta.Append(nil), High: Keys.Append(nil), Limit: len(first)}))
	return readHeader(d, first[0], first[1])
}

func (d *draftSource) field(name []byte) []byte {
	if _, ok := d.prefetched[string(name)]; !ok {
		d.prefetch([][]byte{name})
	}
	return d.prefetched[string(name)]
}

func (d *draftSource) prefetch(names [][]byte) {
	if len(names) == 0 || d.tx.err != nil {
		return
	}
	key := d.tx.keys[recordsKey]
	args := command.FieldsArgs{Key: key, Fields: names}
	d.tx.fail(command.Do(d.ctx, d.tx.target, command.HMGet, key, args, func(values [][]byte) error {
		for i, value := range values {
			d.prefetched[string(names[i])] = bytes.Clone(value)
		}
		return nil
	}))
}

func (d *draftSource) numFields() int64 {
	key := d.tx.keys[recordsKey]
	n, err := command.Value(d.ctx, d.tx.target, command.HLen, key, command.KeyArgs{Key: key})
	d.tx.fail(err)
	return n
}

func (d *draftSource) rangeArgs(low, high []byte) command.ZRangeArgs {
	args := command.ZRangeArgs{Key: d.tx.keys[orderKey]}
	args.SetLex(command.LexBound{B: low}, command.LexBound{B: high, Open: true})
	return args
}

func (d *draftSource) members(dst [][]byte, s Span) [][]byte {
	if d.tx.err != nil {
		return dst
	}
	args := d.rangeArgs(s.Low, s.High)
	args.Rev = s.Reverse
	args.HasLimit = true
	args.Count = int64(s.Limit)
	var fields [][]byte
	d.tx.fail(command.Do(d.ctx, d.tx.target, command.ZRange, args.Key, args, func(found command.Scores) error {
		for _, e := range found.Entries {
			dst = append(dst, bytes.Clone(e.Member))
			if _, key := SplitMember(e.Member); s.Prefetch && key != nil {
				fields = append(fields, append(Keys.Append(nil), key...))
			}
		}
		return nil
	}))
	d.prefetch(fields)
	return dst
}

func (d *draftSource) count(low, high []byte) int64 {
	args := d.rangeArgs(low, high)
	n, err := command.Value(d.ctx, d.tx.target, command.ZLexCount, args.Key, args)
	d.tx.fail(err)
	return n
}

// now returns the server's time, which the engine with the transaction's copies follows.
func (d *draftSource) now() (now int64) {
	d.tx.fail(d.tx.target.Tx.Run(d.ctx, 0, nil, func(copies *engine.Tx) error {
		d.tx.time = expiryTime(copies, d.tx.keys[recordsKey])
		now = copies.Wall()
		return nil
	}))
	return now
}

func (d *draftSource) readTime() {
	if d.tx.time == 0 {
		d.now()
	}
}

func (d *draftSource) expired(deadline int64) bool {
	d.readTime()
	return deadline <= d.tx.time
}

// apply queues the writes of b in the transaction. A failed round trip ends the transaction, so it cannot commit a
// part of them. Only ctx could interrupt them otherwise.
func (d *draftSource) apply(b *batch) (err error) {
	if b.isEmpty() {
		return nil
	}
	ctx := context.WithoutCancel(d.ctx)
	target := d.tx.target
	records := d.tx.keys[recordsKey]
	order := d.tx.keys[orderKey]
	if b.drop {
		_, err = command.ValueKeys(ctx, target, command.Unlink, d.tx.keys[:], command.KeysArgs{Keys: d.tx.keys[:]})
		return err
	}

	if len(b.removed) > 0 {
		_, err = command.Value(ctx, target, command.ZRem, order, command.MembersArgs{Key: order, Members: b.removed})
	}
	if len(b.deleted) > 0 && err == nil {
		_, err = command.Value(ctx, target, command.HDel, records, command.FieldsArgs{Key: records, Fields: b.deleted})
	}
	if len(b.added) > 0 && err == nil {
		args := command.ZAddArgs{Key: order}
		for _, member := range b.added {
			args.Members = append(args.Members, command.Scored{Member: member})
		}
		_, err = command.Value(ctx, target, command.ZAdd, order, args)
	}
	if len(b.pairs) > 0 && err == nil {
		_, err = command.Value(ctx, target, command.HSet, records, command.HSetArgs{Key: records, Pairs: b.pairs})
	}
	if b.increment != 0 && err == nil {
		args := command.HIncrByArgs{Key: records, Field: counterField, By: b.increment}
		d.tx.counter, err = command.Value(ctx, target, command.HIncrBy, records, args)
	}
	return err
}
