package backup

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/residedb/reside/persist"
)

// A Kind says what an entry adds to the chain.
type Kind string

// The kinds of entries.
const (
	KindClaim    Kind = "claim"    // a store has become the writer
	KindRecords  Kind = "records"  // the body has the records up to Position
	KindSnapshot Kind = "snapshot" // Base is new, and the records continue without a gap
	KindReset    Kind = "reset"    // Base is new, and the records before it are missing
	KindClose    Kind = "close"    // the writer has uploaded everything and stopped
)

// An Entry is the header of an object in the chain. Each entry describes the whole backup, so that a reader or a new
// writer needs only the last one, the head. The package comment of persist/bucket explains the fields.
type Entry struct {
	Sequence int64  `msgpack:"sequence"` // see entryName
	ID       string `msgpack:"id"`       // random
	Previous string `msgpack:"previous"` // ID of the entry before
	Writer   string `msgpack:"writer"`   // ID of the newest claim, which may be this entry
	Kind     Kind   `msgpack:"kind"`     // what the entry adds
	Time     int64  `msgpack:"time"`     // when it was written, in Unix ms

	History   string `msgpack:"history"`   // of the data after this entry
	Position  int64  `msgpack:"position"`  // of that data
	After     int64  `msgpack:"after"`     // the position before this entry
	Clock     int64  `msgpack:"clock"`     // latest time of any record or reset since Period, in Unix ms
	Period    int64  `msgpack:"period"`    // the entry since which Clock has not decreased, or 0 if unknown
	Until     int64  `msgpack:"until"`     // in a reset, the last time at which the previous data was current
	Databases int    `msgpack:"databases"` // of the writer
	Interval  int64  `msgpack:"interval"`  // of the writer, in ms

	Base   Snapshot `msgpack:"base"`   // the newest snapshot
	Oldest Snapshot `msgpack:"oldest"` // the oldest snapshot that is retained
	Weight int64    `msgpack:"weight"` // the cost of replaying the entries after Base, in bytes
	Claim  int64    `msgpack:"claim"`  // the newest claim before this entry, or 0
	Rewind int64    `msgpack:"rewind"` // the newest entry with a lower position than its predecessor, or 0
	Pruned int64    `msgpack:"pruned"` // only claims remain before this entry

	Size int64  `msgpack:"size"` // of the body
	Sum  uint64 `msgpack:"sum"`  // checksum of the body
}

// A Snapshot refers to the data from which the replay of entries starts.
type Snapshot struct {
	Name     string `msgpack:"name"`     // of the object, or "" for an empty store
	Size     int64  `msgpack:"size"`     // of the object
	Position int64  `msgpack:"position"` // of the data
	Clock    int64  `msgpack:"clock"`    // when it was taken, in Unix ms
	Entry    int64  `msgpack:"entry"`    // the entry that made it the base
	From     int64  `msgpack:"from"`     // no earlier entry has later records
	Claim    int64  `msgpack:"claim"`    // the newest claim before From, or 0

	Daily   int64 `msgpack:"daily"`             // Entry of the first snapshot of its day, or 0 if unknown; see snapshotPeriod
	Interim bool  `msgpack:"interim,omitempty"` // it is deleted once there are two newer ones
}

// WasThinned reports whether err, the result of reading s, only says that the writer has deleted s as planned.
func (s *Snapshot) WasThinned(err error) bool { return s.Interim && errors.Is(err, errMissing) }

// hasBase reports whether the store's data can be restored from the chain that ends with e.
func (e *Entry) hasBase() bool { return e.Base.Entry != 0 }

// Name returns the name of the entry's object.
func (e *Entry) Name() string { return entryName(e.Sequence) }

// lastClaim returns the sequence number of the newest claim up to and including e.
func (e *Entry) lastClaim() int64 {
	if e.Kind == KindClaim {
		return e.Sequence
	}
	return e.Claim
}

// next returns a successor of e that changes nothing yet. The successor of the zero Entry is the first of a chain.
func (e *Entry) next(kind Kind, now int64) Entry {
	next := *e
	next.Sequence++
	next.ID = newID()
	next.Previous = e.ID
	next.Kind = kind
	next.Time = now
	next.After = e.Position
	next.Until = 0
	next.Period = cmp.Or(e.Period, next.Sequence)
	next.Claim = e.lastClaim()
	next.Weight += entryWeight
	return next
}

// clockTolerance is how many milliseconds a time may precede an earlier one before the clock counts as set back.
const clockTolerance = 1000

// setClock records the latest time of e's data.
func (e *Entry) setClock(clock int64) {
	if clock < e.Clock-clockTolerance {
		e.Period = e.Sequence
		e.Clock = clock
	}
	e.Clock = max(e.Clock, clock)
}

// entryWeight is the number of bytes that take about as long to download as one more of the parallel requests.
const entryWeight = 8 << 10

func newID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

// The folders of a bucket.
const (
	entryPrefix     = "log/"
	snapshotPrefix  = "snapshots/"
	heartbeatPrefix = "heartbeats/"
)

const sequenceDigits = 20

func entryName(sequence int64) string {
	return fmt.Sprintf("%s%0*d", entryPrefix, sequenceDigits, sequence)
}

// newSnapshotName returns a unique name for a snapshot whose upload begins when sequence is the next entry.
func newSnapshotName(sequence int64) string { return objectName(snapshotPrefix, sequence, newID()) }

// objectName returns the name of a snapshot or a heartbeat.
func objectName(prefix string, number int64, id string) string {
	return fmt.Sprintf("%s%0*d-%s", prefix, sequenceDigits, number, id)
}

// parseEntryName returns the sequence number in an entry's name. ok is false for any other name.
func parseEntryName(name string) (sequence int64, ok bool) {
	sequence, _ = strconv.ParseInt(strings.TrimPrefix(name, entryPrefix), 10, 64)
	return sequence, sequence > 0 && entryName(sequence) == name
}

func parseSnapshotName(name string) (int64, bool)  { return parseObjectName(snapshotPrefix, name) }
func parseHeartbeatName(name string) (int64, bool) { return parseObjectName(heartbeatPrefix, name) }

// parseObjectName returns the number in a result of objectName. ok is false for any other name.
func parseObjectName(prefix, name string) (sequence int64, ok bool) {
	rest, hasPrefix := strings.CutPrefix(name, prefix)
	number, id, _ := strings.Cut(rest, "-")
	sequence, ok = parseEntryName(entryPrefix + number)
	return sequence, ok && hasPrefix && isID(id)
}

// isID reports whether s has the form of an entry's ID or a history ID.
func isID(s string) bool { return len(s) == 32 && strings.Trim(s, "0123456789abcdef") == "" }

const (
	magic   = "RBKUP\n"
	version = 1

	prefixSize    = 16 // magic, version and a checksum of both
	maxHeaderSize = 64 << 10
)

// encode sets e's description of body, and returns the bytes that precede body in e's object.
func (e *Entry) encode(body []byte) []byte {
	e.Size = int64(len(body))
	e.Sum = xxhash.Sum64(body)
	var header bytes.Buffer
	enc := msgpack.NewEncoder(&header)
	enc.UseCompactInts(true)
	_ = enc.Encode(e) // every field can be encoded

	b := binary.LittleEndian.AppendUint16([]byte(magic), version)
	b = binary.LittleEndian.AppendUint64(b, xxhash.Sum64(b))
	b = binary.LittleEndian.AppendUint32(b, uint32(header.Len()))
	b = append(b, header.Bytes()...)
	return binary.LittleEndian.AppendUint64(b, xxhash.Sum64(b))
}

// readHeader reads the header of the entry with the given sequence number, and leaves r at its body.
func readHeader(r io.Reader, sequence int64) (Entry, error) {
	name := entryName(sequence)
	b, err := readUpTo(r, prefixSize+4)
	switch {
	case err != nil:
		return Entry{}, err
	case len(b) < prefixSize+4:
		return Entry{}, corrupt(name, int64(len(b)), "the header is truncated")
	case string(b[:len(magic)]) != magic:
		return Entry{}, corrupt(name, 0, "not an entry of a backup")
	case binary.LittleEndian.Uint64(b[8:]) != xxhash.Sum64(b[:8]):
		return Entry{}, corrupt(name, 0, "format version checksum mismatch")
	}
	if v := binary.LittleEndian.Uint16(b[len(magic):]); v != version {
		return Entry{}, fmt.Errorf("%w: %s has version %d, but the newest supported version is %d",
			persist.ErrVersion, name, v, version)
	}

	size := int64(binary.LittleEndian.Uint32(b[prefixSize:]))
	if size > maxHeaderSize {
		return Entry{}, corrupt(name, prefixSize, "the length of the header is invalid")
	}
	rest, err := readUpTo(r, size+8)
	if err != nil {
		return Entry{}, err
	}
	if int64(len(rest)) < size+8 {
		return Entry{}, corrupt(name, int64(len(b)+len(rest)), "the header is truncated")
	}
	header := rest[:size]
	if binary.LittleEndian.Uint64(rest[size:]) != xxhash.Sum64(append(b, header...)) {
		return Entry{}, corrupt(name, prefixSize, "header checksum mismatch")
	}
	return parseHeader(header, sequence)
}

// parseHeader decodes and validates the fields of the entry with the given sequence number.
func parseHeader(header []byte, sequence int64) (Entry, error) {
	var e Entry
	if err := msgpack.Unmarshal(header, &e); err != nil || !e.isValid() {
		return Entry{}, corrupt(entryName(sequence), prefixSize, "the header is invalid")
	}
	if e.Sequence != sequence {
		return Entry{}, corrupt(entryName(sequence), prefixSize, "the header is that of "+e.Name())
	}
	return e, nil
}

// isValid reports whether e's references lead backward, so that following them ends, and its other fields are usable.
func (e *Entry) isValid() bool {
	kinds := []Kind{KindClaim, KindRecords, KindSnapshot, KindReset, KindClose}
	if !slices.Contains(kinds, e.Kind) || !isID(e.ID) || !isID(e.Writer) {
		return false
	}
	if min(e.Size, e.Position, e.After) < 0 || e.Databases < 0 {
		return false
	}
	if e.Claim >= e.Sequence || max(e.Rewind, e.Period) > e.Sequence || e.Pruned < 0 {
		return false
	}
	movesPosition := e.Kind == KindRecords || e.Kind == KindReset
	if !movesPosition && e.Position != e.After {
		return false
	}
	if e.Kind == KindRecords && e.Position <= e.After {
		return false
	}
	if !e.hasBase() {
		return !movesPosition
	}
	inOrder := e.Oldest.Entry <= e.Base.Entry && e.Base.Entry <= e.Sequence && e.Base.Position <= e.Position
	return inOrder && isID(e.History) && e.Base.isValid() && e.Oldest.isValid()
}

func (s *Snapshot) isValid() bool {
	_, named := parseSnapshotName(s.Name)
	isEmpty := s.Name == "" && s.Position == 0
	inOrder := s.Claim < s.From && 0 < s.From && s.From <= s.Entry && s.Daily <= s.Entry
	return inOrder && (named || isEmpty)
}

// readBody reads and checks the body of e, which follows its header in r.
func readBody(r io.Reader, e *Entry) ([]byte, error) {
	// One more byte shows whether the object is too long.
	body, err := readUpTo(r, e.Size+1)
	if err != nil {
		return nil, err
	}
	if int64(len(body)) != e.Size || xxhash.Sum64(body) != e.Sum {
		return nil, corrupt(e.Name(), 0, "body checksum mismatch")
	}
	return body, nil
}

// readUpTo returns the next n bytes of r, or fewer at its end. A false n allocates at most maxBodyBytes. Unlike
// io.ReadFull, it keeps a short object apart from a broken connection, which may return io.ErrUnexpectedEOF.
func readUpTo(r io.Reader, n int64) ([]byte, error) {
	var b bytes.Buffer
	b.Grow(int(max(0, min(n, maxBodyBytes))) + bytes.MinRead)
	_, err := b.ReadFrom(io.LimitReader(r, n))
	return b.Bytes(), err
}
