package types

import (
	"cmp"
	"context"
	"iter"
	"math"
	"time"

	"github.com/residedb/reside/internal/command"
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
func (s Stream[T]) In(tx store.DB) Stream[T] { return Stream[T]{s.raw.in(tx)} }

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
	return xadd(ctx, &s.raw, &command.XAddArgs{ID: nextID}, encodeEntry(&s.raw, v))
}

// AddAs is like Add, but uses the given ID. It returns ErrOldID unless id is greater than every ID that the stream
// has ever had. O(1).
//
// Redis: XADD
func (s Stream[T]) AddAs(ctx context.Context, id EntryID, v T) error {
	_, err := xadd(ctx, &s.raw, &command.XAddArgs{ID: []byte(id.String())}, encodeEntry(&s.raw, v))
	return err
}

// AddCapped is like Add, but also trims the stream to approximately maxLen entries. It deletes the oldest entries
// in blocks of about a hundred, which is very cheap, so the stream may keep somewhat more than maxLen. O(1).
//
// Redis: XADD with MAXLEN ~
func (s Stream[T]) AddCapped(ctx context.Context, maxLen int64, v T) (EntryID, error) {
	return xadd(ctx, &s.raw, cappedArgs(maxLen), encodeEntry(&s.raw, v))
}

// nextID is the argument of XADD that generates the ID.
var nextID = []byte("*")

func cappedArgs(maxLen int64) *command.XAddArgs {
	a := &command.XAddArgs{ID: nextID}
	a.ByLen = true
	a.MaxLen = max(maxLen, 0)
	a.Operator = 2 // "~"
	return a
}

func xadd(ctx context.Context, h *rawHandle, a *command.XAddArgs, pairs *operands) (EntryID, error) {
	defer pairs.free()
	a.Key = h.key()
	if err := a.Prepare(); err != nil {
		return EntryID{}, err
	}
	if pairs.err != nil {
		return EntryID{}, pairs.err
	}
	a.Pairs = pairs.parts
	r, err := command.Value(ctx, h.tgt, command.XAdd, h.key(), *a)
	if failed(err) {
		return EntryID{}, err
	}
	return EntryID(r.ID), err
}

// Len returns the number of entries, or 0 if the key does not exist. O(1).
//
// Redis: XLEN
func (s Stream[T]) Len(ctx context.Context) (int64, error) {
	return readLen(ctx, &s.raw, command.XLen)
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
	r, err := xrange(ctx, &s.raw, command.XRange, first, last, n, 0)
	if err != nil {
		return nil, err
	}
	d := entryDecoder{entryCodec: entryCodecFor[T](&s.raw)}
	all := make([]Entry[T], len(r))
	decoded := 0
	for i := range r {
		if decodeErr := decodeEntry(&d, r[i:], &all[decoded]); decodeErr != nil {
			err = cmp.Or(err, decodeErr)
			continue
		}
		decoded++
	}
	if decoded == 0 {
		return nil, err
	}
	return all[:decoded], err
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
	return readEntries[T](ctx, streamReader{raw: s.raw, mode: readForward, position: id})
}

// Follow is like After, but at the end of the stream it waits for new entries. If id is LastID, it yields the entries
// that are added after Follow returns, even before the loop begins; Follow then reads the store, and waits for a remote
// one. The iteration ends by yielding an error when ctx is done or the store is closed.
//
// Redis: XREAD
func (s Stream[T]) Follow(ctx context.Context, id EntryID) iter.Seq2[Entry[T], error] {
	return readEntries[T](ctx, newFollower(ctx, s.raw, id))
}

// Backward is like After, but iterates over all entries from newest to oldest. O(n).
//
// Redis: XREVRANGE
func (s Stream[T]) Backward(ctx context.Context) iter.Seq2[Entry[T], error] {
	return readEntries[T](ctx, streamReader{raw: s.raw, mode: readBackward, position: LastID})
}

// Remove deletes the entries with the given IDs and returns the number that existed. O(n).
//
// Redis: XDEL
func (s Stream[T]) Remove(ctx context.Context, ids ...EntryID) (removed int64, err error) {
	return xdel(ctx, &s.raw, ids)
}

func xdel(ctx context.Context, h *rawHandle, ids []EntryID) (removed int64, err error) {
	if len(ids) == 0 {
		return 0, ctx.Err()
	}
	return command.Value(ctx, h.tgt, command.XDel, h.key(), command.IDsArgs{Key: h.key(), IDs: idArgs(ids)})
}

// Trim deletes the oldest entries so that at most maxLen remain, and returns the number deleted. O(n) in that
// number.
//
// Redis: XTRIM with MAXLEN
func (s Stream[T]) Trim(ctx context.Context, maxLen int64) (removed int64, err error) {
	return xtrimMaxLen(ctx, &s.raw, maxLen)
}

func xtrimMaxLen(ctx context.Context, h *rawHandle, maxLen int64) (removed int64, err error) {
	if maxLen < 0 {
		return 0, store.ErrCount
	}
	a := command.XTrimArgs{Key: h.key()}
	a.ByLen = true
	a.MaxLen = maxLen
	return command.Value(ctx, h.tgt, command.XTrim, h.key(), a)
}

// TrimBefore deletes the entries with IDs less than id, and returns the number deleted. O(n) in that number.
//
// Redis: XTRIM with MINID
func (s Stream[T]) TrimBefore(ctx context.Context, id EntryID) (removed int64, err error) {
	return xtrimMinID(ctx, &s.raw, id)
}

func xtrimMinID(ctx context.Context, h *rawHandle, id EntryID) (removed int64, err error) {
	a := command.XTrimArgs{Key: h.key()}
	a.SetMinID(command.EntryID(id))
	return command.Value(ctx, h.tgt, command.XTrim, h.key(), a)
}

// TrimAcknowledged atomically deletes the oldest entries that all consumer groups have received and acknowledged, and
// returns the number deleted. It stops at the first entry that some group still needs, including a message that has
// reached its delivery limit. It deletes nothing if the stream has no group. O(n) in the number deleted, plus O(1) per
// group.
//
// Redis: XTRIM with MINID
func (s Stream[T]) TrimAcknowledged(ctx context.Context) (removed int64, err error) {
	return xtrimAcknowledged(ctx, &s.raw)
}

func xtrimAcknowledged(ctx context.Context, h *rawHandle) (removed int64, err error) {
	a := command.XTrimArgs{Key: h.key()}
	a.Acknowledged = true
	return command.Value(ctx, h.tgt, command.XTrim, h.key(), a)
}
