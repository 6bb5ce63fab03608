package types

import (
	"context"
	"iter"
	"math"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// Stream is a key that holds entries in the order in which they came, each with an ID: a log
// that many read, each from where he is. An entry is a value of type T:
//
//   - a struct has its exported fields, under the names that msgpack tags give them
//   - a map with strings as keys has its elements
//   - anything else is one field, "value"
//
// Fields are stored as values of other handles are. What reads passes over fields that T does
// not have, and leaves zero what the entry does not have. A stream stays when it loses its
// last entry.
type Stream[T any] struct{ handle }

// NewStream makes a handle for a key of a store or transaction.
func NewStream[T any](db store.DB, key string) Stream[T] { return Stream[T]{open(db, key, 0)} }

// In is the same handle inside a transaction.
func (s Stream[T]) In(tx store.DB) Stream[T] { return Stream[T]{s.in(tx)} }

// EntryID is the ID of an entry. IDs grow.
type EntryID struct {
	Ms  uint64 // when the entry came, in unix milliseconds, unless its writer chose the ID
	Seq uint64 // which of that millisecond's it is
}

// LastID is behind every entry.
var LastID = EntryID{math.MaxUint64, math.MaxUint64}

// String is the ID as Redis writes it, "1526919030474-55".
func (id EntryID) String() string { return command.EntryID(id).String() }

// Time is the time in the ID.
func (id EntryID) Time() time.Time { return time.UnixMilli(int64(id.Ms)) }

// Entry is one of a stream.
type Entry[T any] struct {
	ID EntryID // by which it is found
	V  T       // what was added
}

// Add appends an entry and returns its ID, which the store gives it. O(1).
//
// Redis: XADD
func (s Stream[T]) Add(ctx context.Context, v T) (EntryID, error) {
	return s.add(ctx, v, command.XAddArgs{ID: []byte("*")})
}

// AddAs is Add with an ID of the caller's. ErrOldID if it is not behind that of the last
// entry that there ever was. O(1).
//
// Redis: XADD
func (s Stream[T]) AddAs(ctx context.Context, id EntryID, v T) error {
	_, err := s.add(ctx, v, command.XAddArgs{ID: []byte(id.String())})
	return err
}

// AddCapped is Add that drops the oldest entries when there are many more than most. They go
// by the hundred, so that this costs next to nothing. O(1).
//
// Redis: XADD with MAXLEN ~
func (s Stream[T]) AddCapped(ctx context.Context, maxLen int64, v T) (EntryID, error) {
	a := command.XAddArgs{ID: []byte("*")}
	a.ByLen, a.MaxLen, a.Operator = true, max(maxLen, 0), 2
	return s.add(ctx, v, a)
}

func (s Stream[T]) add(ctx context.Context, v T, a command.XAddArgs) (id EntryID, err error) {
	a.Key = s.key()
	if err := a.Ready(); err != nil {
		return id, err
	}
	f := newFieldCodec[T](s.Key())
	err = f.encode(&v, func(pairs [][]byte) error {
		a.Pairs = pairs
		r, err := command.Value(ctx, s.tgt, command.XAdd, s.key(), a)
		id = EntryID(r.ID)
		return err
	})
	if err != nil {
		return EntryID{}, err
	}
	return id, nil
}

// Len is how many entries there are, 0 if the key is missing. O(1).
//
// Redis: XLEN
func (s Stream[T]) Len(ctx context.Context) (int64, error) {
	return command.Value(ctx, s.tgt, command.XLen, s.key(), command.KeyArgs{Key: s.key()})
}

// Range returns the entries from one ID to another, both included, and n at most, all for 0.
// The IDs need not be there: EntryID{} is before every entry, and LastID behind. O(log(n)) and
// those that are returned.
//
// Redis: XRANGE
func (s Stream[T]) Range(ctx context.Context, first, last EntryID, n int64) ([]Entry[T], error) {
	return s.read(ctx, command.XRange, first, last, n)
}

// entries are those that were read, as bytes.
type entries struct {
	ids   []EntryID
	parts [][]byte
	ends  []int // of each, in parts
}

// take copies entries.
func (r *entries) take(all command.Entries) {
	var scratch []byte
	for i := range all {
		from := len(r.parts)
		r.parts, scratch = all[i].Append(r.parts, scratch)
		for j, p := range r.parts[from:] {
			r.parts[from+j] = append([]byte(nil), p...)
		}
		scratch = scratch[:0]
		r.ids, r.ends = append(r.ids, EntryID(all[i].ID)), append(r.ends, len(r.parts))
	}
}

// decode makes values of them. Those that can be read are returned with the error of another.
func decodeEntries[T any](f *fieldCodec, r *entries) (all []Entry[T], err error) {
	from := 0
	for i, end := range r.ends {
		e := Entry[T]{ID: r.ids[i]}
		if bad := f.decode(r.parts[from:end], &e.V); bad == nil {
			all = append(all, e)
		} else if err == nil {
			err = bad
		}
		from = end
	}
	return all, err
}

func (s Stream[T]) read(ctx context.Context, row *command.Row[command.XRangeArgs, command.Entries], first, last EntryID, n int64) ([]Entry[T], error) {
	a := command.XRangeArgs{Key: s.key()}
	a.Between(command.EntryID(first), command.EntryID(last), n)
	var r entries
	err := command.Do(ctx, s.tgt, row, s.key(), a, func(all command.Entries) error {
		r.take(all)
		return nil
	})
	if err != nil {
		return nil, err
	}
	f := newFieldCodec[T](s.Key())
	return decodeEntries[T](&f, &r)
}

// After yields the entries behind an ID, batch by batch, up to the last one that is there when
// the loop comes to the end. No lock is held while the loop's body runs, and the body may write to the
// stream. The first error ends the loop. O(log(n)) for each batch, and the entries.
//
// Redis: XRANGE
func (s Stream[T]) After(ctx context.Context, id EntryID) iter.Seq2[Entry[T], error] {
	following := func(last EntryID) (EntryID, EntryID, bool) {
		next, ok := command.EntryID(last).Next()
		return EntryID(next), LastID, ok
	}
	return s.each(ctx, command.XRange, func() (EntryID, EntryID, bool) { return following(id) }, following)
}

// Follow yields the entries behind an ID, and those that come later, until ctx ends, whose error
// it yields then, or the store closes. LastID stands for the last entry that is there. Otherwise it is After.
//
// Redis: XREAD
func (s Stream[T]) Follow(ctx context.Context, id EntryID) iter.Seq2[Entry[T], error] {
	return func(yield func(Entry[T], error) bool) {
		after := []byte(id.String())
		if id == LastID {
			after = []byte("$")
		}
		f := newFieldCodec[T](s.Key())
		for {
			a := command.XReadArgs{Keys: []engine.Key{s.key()}, IDs: [][]byte{after}, Count: batch, HasBlock: true}
			var r entries
			err := command.DoWait(ctx, s.tgt, command.XRead, a, func(all []command.StreamRead) error {
				r.take(all[0].Entries)
				return nil
			})
			var all []Entry[T]
			if err == nil {
				all, err = decodeEntries[T](&f, &r)
			}
			for _, e := range all {
				if !yield(e, nil) {
					return
				}
			}
			if err != nil {
				yield(Entry[T]{}, err)
				return
			}
			after = []byte(all[len(all)-1].ID.String())
		}
	}
}

// Backward yields the entries from the last one to the first. Otherwise it is After. O(n).
//
// Redis: XREVRANGE
func (s Stream[T]) Backward(ctx context.Context) iter.Seq2[Entry[T], error] {
	return s.each(ctx, command.XRevRange, func() (EntryID, EntryID, bool) { return EntryID{}, LastID, true }, func(last EntryID) (EntryID, EntryID, bool) {
		previous, ok := command.EntryID(last).Previous()
		return EntryID{}, EntryID(previous), ok
	})
}

// each yields range after range: the first one, and those that follow the entry that was read last.
func (s Stream[T]) each(ctx context.Context, row *command.Row[command.XRangeArgs, command.Entries], begin func() (first, last EntryID, ok bool),
	from func(EntryID) (first, last EntryID, ok bool),
) iter.Seq2[Entry[T], error] {
	return func(yield func(Entry[T], error) bool) {
		var at EntryID
		for first, last, ok := begin(); ok; first, last, ok = from(at) {
			all, err := s.read(ctx, row, first, last, batch)
			for _, e := range all {
				if !yield(e, nil) {
					return
				}
				at = e.ID
			}
			if err != nil {
				yield(Entry[T]{}, err)
				return
			}
			if len(all) < batch {
				return
			}
		}
	}
}

// Remove deletes entries and returns how many were there. O(n).
//
// Redis: XDEL
func (s Stream[T]) Remove(ctx context.Context, ids ...EntryID) (removed int64, err error) {
	if len(ids) == 0 {
		return 0, ctx.Err()
	}
	return command.Value(ctx, s.tgt, command.XDel, s.key(), command.IDsArgs{Key: s.key(), IDs: idArgs(ids)})
}

// Trim deletes the oldest entries, so that most are left, and returns how many went. O(n) of
// those.
//
// Redis: XTRIM with MAXLEN
func (s Stream[T]) Trim(ctx context.Context, maxLen int64) (removed int64, err error) {
	if maxLen < 0 {
		return 0, store.ErrCount
	}
	a := command.XTrimArgs{Key: s.key()}
	a.ByLen, a.MaxLen = true, maxLen
	return command.Value(ctx, s.tgt, command.XTrim, s.key(), a)
}

// TrimBefore deletes the entries before an ID, and returns how many went. O(n) of those.
//
// Redis: XTRIM with MINID
func (s Stream[T]) TrimBefore(ctx context.Context, id EntryID) (removed int64, err error) {
	a := command.XTrimArgs{Key: s.key()}
	a.Before(command.EntryID(id))
	return command.Value(ctx, s.tgt, command.XTrim, s.key(), a)
}
