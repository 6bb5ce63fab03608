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

// A Stream is a handle for a key that holds an append-only log. Each entry has an ID, and each reader keeps its own
// position. An entry is a value of type T, which is stored as fields:
//
//   - A struct has one field per exported struct field, named by its msgpack tag if it has one.
//   - A map with string keys has one field per element.
//   - Any other type, including a pointer to a struct, has a single field, "value".
//
// An embedded struct of an exported type is one field, named after the type. The exported fields of another embedded
// struct are fields of the entry, unless their names clash with others. Decoding accepts both forms.
//
// Decoding ignores fields that T does not have, and leaves zero the struct fields that the entry does not have. An
// entry that has none of T's fields causes ErrDecode.
//
// Field values are encoded as in other handles, so pointers, interfaces, slices and nested structs are MessagePack.
// Text from other clients can be mistaken for that: after XADD s * n 5, a *int or an any field n is 53, because the
// byte '5' is the MessagePack for 53. For a stream that other clients share, use [NewStreamCodec] with [Text].
//
// The key is not deleted when its last entry is removed.
type Stream[T any] struct{ handle }

// NewStream returns a handle for the given key in db, which is a store or a transaction.
func NewStream[T any](db store.DB, key string) Stream[T] { return Stream[T]{open(db, key, 0)} }

// NewStreamCodec is like NewStream, but uses a custom codec. With [Text] and [Strict], an entry has the fields that
// [Stream] describes. Any other codec stores the whole value in the single field "value".
func NewStreamCodec[T any](db store.DB, key string, c Codec[T]) Stream[T] {
	return Stream[T]{openCodec(db, key, c)}
}

// In returns a copy of the handle that operates inside the transaction tx.
func (s Stream[T]) In(tx store.DB) Stream[T] { return Stream[T]{s.in(tx)} }

// An EntryID identifies a stream entry. IDs increase within a stream.
type EntryID struct {
	Ms  uint64 // the Unix time in milliseconds when the entry was added, unless the writer chose the ID
	Seq uint64 // a sequence number within that millisecond
}

// LastID is the largest possible ID. As a starting point it means the current end of the stream.
var LastID = EntryID{math.MaxUint64, math.MaxUint64}

// String returns the ID in Redis's notation, such as "1526919030474-55".
func (id EntryID) String() string { return command.EntryID(id).String() }

// Time returns the time that the ID's Ms field represents.
func (id EntryID) Time() time.Time { return time.UnixMilli(int64(id.Ms)) }

// An Entry is an entry of a stream.
type Entry[T any] struct {
	ID EntryID // the entry's ID
	V  T       // the entry's value
}

// Add appends an entry with an automatically generated ID, and returns the ID. O(1).
//
// Redis: XADD
func (s Stream[T]) Add(ctx context.Context, v T) (EntryID, error) {
	return s.add(ctx, v, command.XAddArgs{ID: []byte("*")})
}

// AddAs is like Add, but uses the given ID. It returns ErrOldID unless id is greater than every ID that the stream
// has ever had. O(1).
//
// Redis: XADD
func (s Stream[T]) AddAs(ctx context.Context, id EntryID, v T) error {
	_, err := s.add(ctx, v, command.XAddArgs{ID: []byte(id.String())})
	return err
}

// AddCapped is like Add, but also trims the stream to approximately maxLen entries. It deletes the oldest entries
// in blocks of about a hundred, which is very cheap, so the stream may keep somewhat more than maxLen. O(1).
//
// Redis: XADD with MAXLEN ~
func (s Stream[T]) AddCapped(ctx context.Context, maxLen int64, v T) (EntryID, error) {
	a := command.XAddArgs{ID: []byte("*")}
	a.ByLen, a.MaxLen, a.Operator = true, max(maxLen, 0), 2
	return s.add(ctx, v, a)
}

func (s Stream[T]) add(ctx context.Context, v T, a command.XAddArgs) (id EntryID, err error) {
	a.Key = s.key()
	if err := a.Prepare(); err != nil {
		return id, err
	}
	c := s.codec()
	err = c.encode(&v, func(pairs [][]byte) error {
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

// Len returns the number of entries, or 0 if the key does not exist. O(1).
//
// Redis: XLEN
func (s Stream[T]) Len(ctx context.Context) (int64, error) {
	return command.Value(ctx, s.tgt, command.XLen, s.key(), command.KeyArgs{Key: s.key()})
}

// Range returns the entries with IDs from first to last, inclusive. It returns at most n entries, or all if n is 0.
// The IDs need not exist: EntryID{} is before every entry, and LastID is after every entry. O(log n), plus O(1) per
// entry returned.
//
// If some entries cannot be decoded, Range returns the others together with ErrDecode. [Stream.After] yields the ID of
// each such entry.
//
// Redis: XRANGE
func (s Stream[T]) Range(ctx context.Context, first, last EntryID, n int64) ([]Entry[T], error) {
	r, err := s.read(ctx, command.XRange, first, last, n)
	if err != nil {
		return nil, err
	}
	var all []Entry[T]
	s.decodeEach(&r, func(e Entry[T], bad error) bool {
		if bad == nil {
			all = append(all, e)
		} else if err == nil {
			err = bad
		}
		return true
	})
	return all, err
}

// entries holds copies of stream entries that have not been decoded yet.
type entries struct {
	ids   []EntryID
	parts [][]byte
	ends  []int // the end of each entry's fields in parts
}

// take appends copies of the given entries to r.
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

// decodeEach decodes the entries in r, and passes each to yield with its decoding error. It returns false as soon as
// yield does.
func (s Stream[T]) decodeEach(r *entries, yield func(Entry[T], error) bool) bool {
	c, from := s.codec(), 0
	for i, end := range r.ends {
		e := Entry[T]{ID: r.ids[i]}
		if err := c.decode(r.parts[from:end], &e); !yield(e, err) {
			return false
		}
		from = end
	}
	return true
}

func (s Stream[T]) read(ctx context.Context, row *command.Def[command.XRangeArgs, command.Entries], first, last EntryID, n int64) (r entries, err error) {
	a := command.XRangeArgs{Key: s.key()}
	a.SetRange(command.EntryID(first), command.EntryID(last), n)
	err = command.Do(ctx, s.tgt, row, s.key(), a, func(all command.Entries) error {
		r.take(all)
		return nil
	})
	return r, err
}

// After returns an iterator over the entries with IDs greater than id. It ends at the end of the stream, including
// entries that are added during the iteration. It reads in batches and holds no lock while the loop body runs, so
// the body may modify the stream. O(log n) per batch, plus O(1) per entry.
//
// An entry that cannot be decoded is yielded with its ID and ErrDecode, and the iteration continues. Any other error
// ends it.
//
// Redis: XRANGE
func (s Stream[T]) After(ctx context.Context, id EntryID) iter.Seq2[Entry[T], error] {
	following := func(last EntryID) (EntryID, EntryID, bool) {
		next, ok := command.EntryID(last).Next()
		return EntryID(next), LastID, ok
	}
	return s.each(ctx, command.XRange, func() (EntryID, EntryID, bool) { return following(id) }, following)
}

// Follow is like After, but at the end of the stream it waits for new entries. If id is LastID, it yields the entries
// that are added after Follow returns, even before the loop begins; Follow then reads the store, and waits for a remote
// one. The iteration ends by yielding an error when ctx is done or the store is closed.
//
// Redis: XREAD
func (s Stream[T]) Follow(ctx context.Context, id EntryID) iter.Seq2[Entry[T], error] {
	var failure error
	if id == LastID {
		id, failure = s.newestID(ctx)
	}
	return func(yield func(Entry[T], error) bool) {
		if failure != nil {
			yield(Entry[T]{}, failure)
			return
		}
		after := []byte(id.String())
		for {
			a := command.XReadArgs{Keys: []engine.Key{s.key()}, IDs: [][]byte{after}, Count: batch, HasBlock: true}
			var r entries
			err := command.DoWait(ctx, s.tgt, command.XRead, a, func(all []command.StreamRead) error {
				r.take(all[0].Entries)
				return nil
			})
			if err != nil {
				yield(Entry[T]{}, err)
				return
			}
			if !s.decodeEach(&r, yield) {
				return
			}
			after = []byte(r.ids[len(r.ids)-1].String())
		}
	}
}

// newestID returns the ID of the newest entry, or the zero ID if there is none.
func (s Stream[T]) newestID(ctx context.Context) (EntryID, error) {
	if s.tgt.Remote != nil && s.tgt.Tx == nil {
		id, err := command.NewestRemoteID(ctx, s.tgt, s.key())
		return EntryID(id), err
	}
	r, err := s.read(ctx, command.XRevRange, EntryID{}, LastID, 1)
	if len(r.ids) == 0 {
		return EntryID{}, err
	}
	return r.ids[0], err
}

// Backward is like After, but iterates over all entries from newest to oldest. O(n).
//
// Redis: XREVRANGE
func (s Stream[T]) Backward(ctx context.Context) iter.Seq2[Entry[T], error] {
	return s.each(ctx, command.XRevRange, func() (EntryID, EntryID, bool) { return EntryID{}, LastID, true }, func(last EntryID) (EntryID, EntryID, bool) {
		previous, ok := command.EntryID(last).Previous()
		return EntryID{}, EntryID(previous), ok
	})
}

// each returns an iterator that reads stream entries in batches. The parameter row is the command to use, XRANGE or
// XREVRANGE. The first callback, begin, returns the ID range for the first batch. The second callback receives the
// ID of the last entry read and returns the range for the next batch. The iteration ends after a short batch or a
// failed read, or if a callback returns false for ok.
func (s Stream[T]) each(ctx context.Context, row *command.Def[command.XRangeArgs, command.Entries], begin func() (first, last EntryID, ok bool),
	from func(EntryID) (first, last EntryID, ok bool),
) iter.Seq2[Entry[T], error] {
	return func(yield func(Entry[T], error) bool) {
		var at EntryID
		for first, last, ok := begin(); ok; first, last, ok = from(at) {
			r, err := s.read(ctx, row, first, last, batch)
			if err != nil {
				yield(Entry[T]{}, err)
				return
			}
			if !s.decodeEach(&r, yield) || len(r.ids) < batch {
				return
			}
			at = r.ids[len(r.ids)-1]
		}
	}
}

// Remove deletes the entries with the given IDs and returns the number that existed. O(n).
//
// Redis: XDEL
func (s Stream[T]) Remove(ctx context.Context, ids ...EntryID) (removed int64, err error) {
	if len(ids) == 0 {
		return 0, ctx.Err()
	}
	return command.Value(ctx, s.tgt, command.XDel, s.key(), command.IDsArgs{Key: s.key(), IDs: idArgs(ids)})
}

// Trim deletes the oldest entries so that at most maxLen remain, and returns the number deleted. O(n) in that
// number.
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

// TrimBefore deletes the entries with IDs less than id, and returns the number deleted. O(n) in that number.
//
// Redis: XTRIM with MINID
func (s Stream[T]) TrimBefore(ctx context.Context, id EntryID) (removed int64, err error) {
	a := command.XTrimArgs{Key: s.key()}
	a.SetMinID(command.EntryID(id))
	return command.Value(ctx, s.tgt, command.XTrim, s.key(), a)
}

// TrimAcknowledged atomically deletes the oldest entries that all consumer groups have received and acknowledged, and
// returns the number deleted. It stops at the first entry that some group still needs, including a message that has
// reached its delivery limit. It deletes nothing if the stream has no group. O(n) in the number deleted, plus O(1) per
// group.
//
// Redis: XTRIM with MINID
func (s Stream[T]) TrimAcknowledged(ctx context.Context) (removed int64, err error) {
	a := command.XTrimArgs{Key: s.key()}
	a.Acknowledged = true
	return command.Value(ctx, s.tgt, command.XTrim, s.key(), a)
}
