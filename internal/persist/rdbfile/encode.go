package rdbfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"unsafe"

	"github.com/residedb/reside/internal/effect"
)

// ErrTooOld is returned when a Writer is given a hash with field TTLs and Options.Version is less than 12.
var ErrTooOld = errors.New("rdb: hash field TTLs require RDB version 12 or later")

// ErrInvalid is returned when data cannot be written because a chunk or value is malformed, the number of keys
// differs from the declared count, or the RDB version is not supported.
var ErrInvalid = errors.New("rdb: invalid argument")

// keyState is the encoder's state for a partially written key.
type keyState struct {
	db        int
	kind      int64
	typ       *dataType
	left      int64 // remaining elements, or remaining bytes of a string
	timed     bool  // hash fields are written with TTLs
	minExpiry int64 // base time for field expiration times
	plain     bool  // omit field TTLs
	skipped   bool  // the key was excluded by Options.Keep
	open      bool  // the key is a list of unknown length
	head      []byte
	list      []byte

	wantVersion int // requested format version; 0 for any
	stream      streamWritten
	count       uint64
	bloom       bloomWritten
}

// valueEncoding describes how a value is written.
type valueEncoding struct {
	typ     valueType
	version int    // first format version that supports it; 0 for all
	head    []byte // bytes that precede the element count

	payload   int    // version to declare in a DUMP payload, if different; files use the encoding regardless
	needs     int    // first format version that has it, if a file may declare an older one
	uncounted bool   // no element count is written
	omits     string // describes data of the value that the encoding cannot hold
}

// chooseEncoding returns the RDB encoding for the value of the key being written. form holds the flags of the Build
// effect that creates the key, and the slice first holds the key's initial elements.
func (k *keyState) chooseEncoding(form int64, first [][]byte) valueEncoding {
	if k.typ.chooseEncoding == nil {
		return valueEncoding{typ: k.typ.writes}
	}
	return k.typ.chooseEncoding(k, form, first)
}

// encoder converts the effects of a chunk to RDB format.
type encoder struct {
	opts    *Options
	version int
	in      effect.Reader
	buf     []byte
	db      int // currently selected database; -1 if unknown
	keys    int64
	left    int64     // number of keys excluded by Options.Keep
	key     *keyState // nil between keys
	packed  []byte
	seen    *lzfTable

	minVersion int       // see Report.MinVersion
	omitted    []Skipped // in the current chunk
}

// chunk converts the effects of one snapshot chunk to RDB format and stores the result in e.buf, replacing its
// contents. The parameter key is the state of the key that the previous chunk left unfinished, or nil.
func (e *encoder) chunk(effects []byte, key *keyState) error {
	e.buf = e.buf[:0]
	e.db = -1
	e.keys = 0
	e.left = 0
	e.key = key
	e.omitted = nil
	if key != nil {
		e.db = key.db
	}
	e.in.Reset(effects)
	for ef, ok := e.in.Next(); ok; ef, ok = e.in.Next() {
		if err := e.effect(ef); err != nil {
			return fmt.Errorf("key %q in database %d: %w", ef.Key, ef.DB, err)
		}
	}
	return e.in.Err()
}

func (e *encoder) effect(ef *effect.Effect) error {
	switch {
	case ef.Op == effect.Extend && e.key != nil:
		return e.extend(ef.Blobs)
	case e.key != nil:
		return fmt.Errorf("%w: key starts before the previous key is complete", ErrInvalid)
	case ef.Op == effect.StringPut && len(ef.Ints) == 2 && len(ef.Blobs) == 1:
		if e.wants(ef, effect.String) {
			e.begin(ef, typeString, ef.Ints[0])
			e.str(ef.Blobs[0])
		}
		return nil
	case ef.Op == effect.Build && len(ef.Ints) == 4 && len(ef.Blobs) > 0:
		return e.build(ef)
	case ef.Op == effect.SetReplInfo:
		return e.replInfo(ef)
	case ef.Op == effect.Library && len(ef.Blobs) == 1:
		e.library(ef.Blobs[0])
		return nil
	}
	return fmt.Errorf("%w: cannot encode operation %s: an RDB file holds only whole keys and function libraries", ErrInvalid, ef.Op)
}

// library encodes the function library with the given source. It omits the library if the key filter Options.Keep
// is set, or if RDB version 9, which has no functions, was requested.
func (e *encoder) library(source []byte) {
	if e.opts.Keep == nil && e.opts.Version != firstVersion {
		e.buf = append(e.buf, opFunction2)
		e.minVersion = max(e.minVersion, functionVersion)
		e.str(source)
	}
}

// wants reports whether the key of ef passes Options.Keep, and counts it as written or excluded.
func (e *encoder) wants(ef *effect.Effect, kind int64) bool {
	if e.opts.Keep != nil && !e.opts.Keep(ef.DB, ef.Key, Kind(kind)) {
		e.left++
		return false
	}
	e.keys++
	return true
}

// begin encodes everything that precedes a value: the database selector and expiration time if needed, the type t
// and the key.
func (e *encoder) begin(ef *effect.Effect, t valueType, deadline int64) {
	if ef.DB != e.db {
		e.db = ef.DB
		e.buf = appendLength(append(e.buf, opSelectDB), uint64(ef.DB))
	}
	if deadline != 0 {
		e.buf = binary.LittleEndian.AppendUint64(append(e.buf, opExpiryMs), uint64(deadline))
	}
	e.buf = append(e.buf, byte(t))
	e.str(ef.Key)
}

// build starts encoding the key created by the Build effect ef, including its first elements.
func (e *encoder) build(ef *effect.Effect) error {
	kind := ef.Ints[0]
	deadline := ef.Ints[1]
	count := ef.Ints[3]
	state := &keyState{
		db:          ef.DB,
		kind:        kind,
		typ:         typeOfKind(kind),
		left:        count,
		wantVersion: e.opts.Version,
		plain:       e.opts.NoFieldDeadlines,
		open:        count == effect.Open && kind == effect.List,
	}
	if count == effect.Open && kind == effect.Stream {
		state.left = unknownCount
	}
	empty := state.left < 1 && !state.open
	if state.typ == nil || empty {
		return fmt.Errorf("%w: cannot encode a %s with %d elements", ErrInvalid, kindName(kind), count)
	}
	e.key = state
	state.skipped = !e.wants(ef, kind)
	if state.skipped {
		return e.extend(ef.Blobs)
	}
	how := state.chooseEncoding(ef.Ints[2], ef.Blobs)
	if e.version < how.version {
		return ErrTooOld
	}
	e.minVersion = max(e.minVersion, how.needs)
	if how.omits != "" {
		e.omitted = append(e.omitted, Skipped{What: how.omits, DB: ef.DB, Key: string(ef.Key)})
	}
	at := len(e.buf)
	e.begin(ef, how.typ, deadline)
	if state.open {
		state.head = append(state.head, e.buf[at:]...)
		e.buf = e.buf[:at]
		e.db = -1
		return e.extend(ef.Blobs)
	}
	e.buf = append(e.buf, how.head...)
	if !how.uncounted {
		e.buf = appendLength(e.buf, uint64(count))
	}
	return e.extend(ef.Blobs)
}

// unknownCount is the remaining element count of a stream of unknown length, which ends with an empty Extend
// effect.
const unknownCount = math.MaxInt64

// extend encodes further elements of the current key, and ends the key after its last element.
func (e *encoder) extend(blobs [][]byte) error {
	key := e.key
	each := e.key.typ.parts
	if len(blobs)%each != 0 {
		return fmt.Errorf("%w: collection element is missing a part, such as a field's value or a member's score", ErrInvalid)
	}
	switch {
	case key.open && len(blobs) == 0:
		e.close()
		return nil
	case key.left > unknownCount/2 && len(blobs) == 0:
		e.endKey()
		return nil
	case key.open:
		e.gather(blobs)
		return nil
	}
	for i := 0; i < len(blobs); i += each {
		n := sizeOf(key.kind, blobs[i:i+each])
		key.left -= n
		if key.left < 0 || n == 0 {
			return fmt.Errorf("%w: value does not match its declared size", ErrInvalid)
		}
		if key.skipped {
			continue
		}
		if err := key.typ.element(e, blobs[i:i+each]); err != nil {
			return err
		}
	}
	if key.left == 0 {
		e.endKey()
	}
	return nil
}

// endKey finishes the current key after its last element.
func (e *encoder) endKey() {
	if k := e.key; k.typ.end != nil && !k.skipped {
		k.typ.end(e)
	}
	e.key = nil
}

// gather encodes elements of a list of unknown length into a side buffer, where they stay until the list ends.
func (e *encoder) gather(blobs [][]byte) {
	k := e.key
	k.count += uint64(len(blobs))
	if k.skipped {
		return
	}
	at := len(e.buf)
	for _, b := range blobs {
		e.str(b)
	}
	k.list = append(k.list, e.buf[at:]...)
	e.buf = e.buf[:at]
}

// close ends a list of unknown length by writing its header, its element count and the buffered elements.
func (e *encoder) close() {
	k := e.key
	e.key = nil
	if k.skipped {
		return
	}
	if len(k.head) > 0 && k.head[0] != opSelectDB && e.db != k.db {
		e.buf = appendLength(append(e.buf, opSelectDB), uint64(k.db))
	}
	e.buf = append(e.buf, k.head...)
	e.buf = append(appendLength(e.buf, k.count), k.list...)
	e.db = k.db
}

// str encodes b as an RDB string in the shortest form: an integer, LZF data if compression is enabled, or raw
// bytes.
func (e *encoder) str(b []byte) {
	if n, ok := smallInt(b); ok {
		e.buf = appendInt(e.buf, n)
		return
	}
	if e.opts.Compress && len(b) > 20 {
		if e.seen == nil {
			e.seen = new(lzfTable)
		}
		var shorter bool
		if e.packed, shorter = lzfCompress(e.packed[:0], b, e.seen); shorter {
			e.buf = append(e.buf, 0xc0|codedLZF)
			e.buf = appendLength(appendLength(e.buf, uint64(len(e.packed))), uint64(len(b)))
			e.buf = append(e.buf, e.packed...)
			return
		}
	}
	e.buf = append(appendLength(e.buf, uint64(len(b))), b...)
}

// smallInt parses b and reports whether it is the canonical decimal form of a 32-bit integer.
func smallInt(b []byte) (int32, bool) {
	if len(b) == 0 || len(b) > 11 || b[0] > '9' {
		return 0, false
	}
	digits := b
	if b[0] == '-' {
		digits = b[1:]
	}
	if len(digits) == 0 || digits[0] < '0' || digits[0] > '9' {
		return 0, false
	}
	if digits[0] == '0' && len(b) > 1 {
		return 0, false
	}
	n, err := strconv.ParseInt(unsafe.String(unsafe.SliceData(b), len(b)), 10, 32)
	return int32(n), err == nil
}

func appendInt(dst []byte, n int32) []byte {
	switch {
	case n == int32(int8(n)):
		return append(dst, 0xc0|codedInt8, byte(n))
	case n == int32(int16(n)):
		return binary.LittleEndian.AppendUint16(append(dst, 0xc0|codedInt16), uint16(n))
	}
	return binary.LittleEndian.AppendUint32(append(dst, 0xc0|codedInt32), uint32(n))
}

func appendLength(dst []byte, n uint64) []byte {
	switch {
	case n < 1<<6:
		return append(dst, byte(n))
	case n < 1<<14:
		return append(dst, 0x40|byte(n>>8), byte(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(dst, 0x80), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(dst, 0x81), n)
}
