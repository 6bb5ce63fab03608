package rdbfile

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"io/fs"
	"math/bits"
	"strings"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/lua/shebang"
	"github.com/residedb/reside/persist"
)

// defaultParts is the default for Options.Parts.
const defaultParts = 64

// Reader converts an RDB file to chunks of effects. It is documented at rdb.Reader, to which a *Reader can be converted.
type Reader struct {
	in     input
	opts   Options
	about  persist.Snapshot
	report Report
	valkey bool // the file uses the value types of Valkey 9

	compressed   *input // the file that in decompresses, or nil
	frameChecked bool   // the compressed file has a checksum

	db        int
	key       []byte // current key, aliasing keyBuf; nil between keys
	keyBuf    []byte
	at        int64 // offset at which the current key starts
	expiry    int64 // expiration time of the next key; 0 for none
	hasExpiry bool
	meta      keyMeta // metadata of the next key
	value     value
	inside    bool // the current value is only partly read

	skip        func(Skipped) bool // see SkipFunc; may be nil
	ignoredMeta map[string]bool    // classes of optional key metadata that the report lists
	blessed     bool               // the report lists a key with opNoEvict

	parts    []*part
	ready    []persist.Chunk
	freeBufs [][]byte // recycled chunk buffers
	err      error    // sticky error
}

// part builds the chunks of one snapshot part.
type part struct {
	effect.Chunks
	from int64 // file offset of the chunk's first key; -1 if none
}

// NewReader reads the header and aux fields of an RDB file and returns a Reader for the rest. It returns a
// *persist.CorruptionError if the input is not an RDB file. Unless Options.Follows is set, only padding, such as
// zeros that fill the last page, may follow the file in the stream.
func NewReader(from io.Reader, o Options) (*Reader, error) {
	r := &Reader{in: input{src: from, name: o.name(), maxString: effect.MaxString}, opts: o, keyBuf: []byte{}}
	r.in.about = r.where
	r.report.Aux = map[string]string{}
	if err := r.begin(); err != nil {
		return nil, err
	}
	return r, nil
}

// where returns an error message suffix that names the current key and database, or "" between keys.
func (r *Reader) where() string {
	if r.key == nil {
		return ""
	}
	return fmt.Sprintf(" (in the key %q of database %d)", r.key, r.db)
}

// begin reads the file header and the leading aux fields, and sets up the snapshot metadata.
func (r *Reader) begin() error {
	if err := r.head(); err != nil {
		return err
	}
	for r.in.ensure(1) && r.in.buf[r.in.pos] == opAux {
		r.item()
	}
	if r.in.err == nil {
		var ok bool
		if r.about, ok = aboutOf(r.report.Aux, r.partCount()); !ok {
			r.in.corrupt("invalid snapshot metadata in aux fields")
		}
		if r.about.History != "" {
			r.in.maxString = effect.MaxLegacyString
		}
	}
	r.parts = make([]*part, max(r.about.Parts, 1))
	return r.failure()
}

func (r *Reader) partCount() int {
	if r.opts.Parts > 0 {
		return r.opts.Parts
	}
	return defaultParts
}

// About returns the snapshot's metadata. A file written by Redis has no history, position or key count.
func (r *Reader) About() persist.Snapshot { return r.about }

// Report returns a summary of the data read so far. O(1).
func (r *Reader) Report() Report {
	r.report.Bytes = cmp.Or(r.compressed, &r.in).offset()
	return r.report
}

// Next returns the next chunk. See rdb.Reader.Next for its errors.
func (r *Reader) Next() (persist.Chunk, error) { return r.NextInto(nil) }

// NextInto returns the next chunk, as Next does. It also takes ownership of buf and may reuse it for a later chunk.
// It does not reuse a buffer that is too small for a chunk, or too large to be worth retaining.
func (r *Reader) NextInto(buf []byte) (persist.Chunk, error) {
	if n := cap(buf); effect.ChunkTarget <= n && n <= effect.MaxReuse && len(r.freeBufs) < len(r.parts) {
		r.freeBufs = append(r.freeBufs, buf[:0])
	}
	for r.err == nil && len(r.ready) == 0 {
		r.advance()
	}
	if len(r.ready) > 0 {
		c := r.ready[0]
		r.ready = r.ready[1:]
		return c, nil
	}
	return persist.Chunk{}, r.err
}

// advance reads the next item, or the next portion of the current value. On error, it sets r.err and discards
// pending chunks.
func (r *Reader) advance() {
	if r.inside {
		r.inside = r.value.step()
		if !r.inside {
			r.endKey()
		}
	} else if r.item() {
		r.finish()
	}
	if r.in.err != nil {
		r.err = r.failure()
		r.ready = nil
	}
}

// Close makes later calls to Next fail. It does not close the underlying stream.
func (r *Reader) Close() error {
	if r.err == nil {
		r.err = fs.ErrClosed
	}
	r.ready = nil
	return nil
}

// item reads either one opcode that appears between keys, or a key and the start of its value. It reports whether
// it reached the EOF opcode.
func (r *Reader) item() (end bool) {
	r.key = nil
	r.at = r.in.offset()
	for {
		switch op := r.in.byte(); {
		case r.in.err != nil:
			return false
		case op == opEOF:
			return true
		case op == opExpiry:
			if b := r.in.take(4); b != nil {
				r.expires(int64(int32(binary.LittleEndian.Uint32(b))) * 1000)
			}
		case op == opExpiryMs:
			if b := r.in.take(8); b != nil {
				r.expires(int64(binary.LittleEndian.Uint64(b)))
			}
		case op == opIdle: // effects cannot carry LRU or LFU data
			r.in.count()
			r.report.Uses++
		case op == opFreq:
			r.in.byte()
			r.report.Uses++
		case op == opEnterpriseUse && !r.valkey:
			r.in.count()
			r.report.Uses++
		case op == opEnterpriseSlot && !r.valkey:
			r.in.count()
		case op == opKeyMeta && !r.valkey:
			r.in.skipKeyMeta(&r.meta)
		case op == opNoEvict && !r.valkey:
			r.meta.noEvict = true
		case op == opHashTemplate && !r.valkey:
			r.in.defineTemplate()
			return false
		case op >= opCommand:
			r.readOpcode(op)
			return false
		default:
			r.beginKey(typeOf(op, r.valkey))
			return false
		}
	}
}

// expires sets the expiration time of the next key to at, in Unix milliseconds. -1 means no TTL; any other value of
// 0 or less means already expired.
func (r *Reader) expires(at int64) {
	r.expiry = max(at, 1)
	r.hasExpiry = at != -1
}

// readOpcode reads the operands of op, an opcode that appears between keys, such as SELECTDB or AUX.
func (r *Reader) readOpcode(op byte) {
	switch op {
	case opSelectDB:
		n := r.in.count()
		if n > 1<<31-1 {
			r.in.corruptAt(r.at, fmt.Sprintf("database number %d is out of range", n))
		}
		r.db = int(n)
	case opResizeDB:
		r.in.counts(2)
	case opSlotInfo:
		r.in.counts(3)
	case opSlotImport:
		if r.opts.SlotImports || r.unsupported(r.describe("an unfinished cluster slot import", ""), true) {
			r.in.skipString()
			r.in.repeat(func() { r.in.counts(2) })
		}
	case opCommand:
		r.unsupported(r.describe("a command from a forkless full sync (run SAVE on the server)", ""), false)
	case opAux:
		name := string(r.in.str())
		value := string(r.in.str())
		if r.in.err == nil && len(r.report.Aux) < maxSkipped {
			r.report.Aux[name] = value
		}
	case opFunction2:
		r.library()
	case opFunctionPre:
		r.unsupported(r.describe("a function library in the format of a Redis 7.0 release candidate", ""), false)
	case opModuleAux:
		r.moduleAux()
	}
}

// library reads a function library and adds it to the chunk being built for snapshot part 0. If the key filter
// Options.Keep is set, it reads the library but discards it. A failure is recorded in r.in.err.
func (r *Reader) library() {
	source := r.in.str()
	if r.in.err != nil || r.opts.Keep != nil {
		return
	}
	name, err := shebang.Library(source)
	if err != nil {
		r.in.corruptAt(r.at, "invalid function library: "+strings.TrimPrefix(err.Error(), "ERR "))
		return
	}
	r.report.Libraries++
	p := r.partAt(0)
	if p.from < 0 {
		p.from = r.at
	}
	_ = p.Library([]byte(name), source) // its Emit never fails
}

// beginKey reads a key name and the start of its value, which has type t.
func (r *Reader) beginKey(t valueType) {
	how := readingOf(t)
	if how == nil {
		if name, _ := unsupportedType(t); name == "" { // it may be an opcode, so a key name need not follow
			r.in.unknownType(byte(t))
			return
		}
	}
	due := int64(0)
	if r.hasExpiry {
		due = r.expiry
	}
	meta := r.meta
	r.hasExpiry = false
	r.meta = keyMeta{}
	r.keyBuf = append(r.keyBuf[:0], r.in.str()...)
	r.key = r.keyBuf
	if r.in.err != nil {
		return
	}
	var module string
	if how == nil {
		how, module = r.in.moduleOf(t)
		if how == nil {
			r.unsupportedValue(t, module, due)
			return
		}
	}
	to := r.sink(how.kind, due)
	if to != (discard{}) && !r.discardMeta(meta) {
		return
	}
	made := effect.KeyInfo{DB: r.db, Key: r.key, Deadline: due}
	r.value.begin(&r.in, how, made, to)
	r.inside = r.value.unsupported == ""
	if !r.inside {
		r.unsupported(r.describe(r.value.unsupported, module), r.value.unsupported != whatLongTemplate)
	}
}

// sink returns the destination for the decoded value of the current key, whose type is kind and whose expiration
// time is due. Normally that is the snapshot part that the key belongs to. If the key has expired or Options.Keep
// excludes it, the destination discards the value.
func (r *Reader) sink(kind, due int64) sink {
	if r.excluded(kind, due) {
		return discard{}
	}
	p := r.part()
	if p.from < 0 {
		p.from = r.at
	}
	return p
}

// excluded reports whether the current key, whose type is kind and whose expiration time is due, has expired or is
// excluded by Options.Keep. It counts such a key in the report.
func (r *Reader) excluded(kind, due int64) bool {
	switch {
	case due != 0 && due < r.opts.Now:
		r.report.Expired++
	case r.opts.Keep != nil && !r.opts.Keep(r.db, r.key, Kind(kind)):
		r.report.Left++
	default:
		return false
	}
	return true
}

// part returns the snapshot part, one of the independent sequences of chunks, that receives the current key. Keys
// are assigned to parts in the same way as to engine stripes, because a chunk loads fastest if all its keys are in
// one stripe.
func (r *Reader) part() *part {
	i := 0
	if n := len(r.parts); n > 1 {
		i = int(effect.KeyHash(r.key)>>(64-bits.Len(uint(n-1)))) % n
	}
	return r.partAt(i)
}

func (r *Reader) partAt(i int) *part {
	if r.parts[i] == nil {
		p := &part{from: -1}
		p.Emit = func(keys int, effects []byte) error {
			r.ready = append(r.ready, persist.Chunk{Part: i, Keys: keys, Effects: effects, Offset: p.from})
			p.from = r.at
			p.SetBuffer(r.takeBuffer())
			return nil
		}
		r.parts[i] = p
	}
	return r.parts[i]
}

// takeBuffer returns an empty buffer for a chunk, recycling one if possible.
func (r *Reader) takeBuffer() []byte {
	last := len(r.freeBufs) - 1
	if last < 0 {
		return make([]byte, 0, effect.ChunkTarget)
	}
	buf := r.freeBufs[last]
	r.freeBufs = r.freeBufs[:last]
	return buf
}

// endKey counts a key in the report after its value has been read. If the key spanned several snapshot chunks,
// endKey also emits the last of them at once, ahead of the chunks of other parts.
//
// That order lets one goroutine pass the chunks straight to a Writer. A Writer blocks writes to other parts while a
// key is incomplete, so a chunk of another part that arrived first would block forever.
func (r *Reader) endKey() {
	switch {
	case r.in.err != nil || r.value.to == discard{}:
	case r.value.empty:
		r.report.Empty++
	default:
		r.report.Keys++
		if p := r.value.to.(*part); p.Spans() {
			_ = p.Flush() // so that a Writer given the chunks in this order never waits in the middle of a key
		}
	}
}

// finish verifies the checksum, trailing data and key count after the EOF opcode, and flushes the remaining chunks.
func (r *Reader) finish() {
	r.key = nil
	r.in.digest()
	sum := r.in.sum
	if r.report.Version < sumVersion {
		r.report.Unchecked = true
	} else if b := r.in.take(8); b != nil {
		stored := binary.LittleEndian.Uint64(b)
		r.report.Unchecked = stored == 0 && !r.frameChecked
		if stored != 0 && stored != sum {
			r.in.corruptAt(r.in.offset()-8, fmt.Sprintf("checksum mismatch: computed %016x, stored %016x", sum, stored))
		}
	}
	if !r.opts.Follows || r.compressed != nil { // only the end of a frame has its checksum
		r.in.expectEnd()
	}
	if r.in.err != nil {
		return
	}
	if r.about.History != "" && r.opts.Keep == nil && r.opts.Now == 0 && r.report.Keys != r.about.Keys {
		r.in.corrupt(fmt.Sprintf("snapshot has %d keys, but its header declares %d", r.report.Keys, r.about.Keys))
		return
	}
	for _, p := range r.parts {
		if p != nil {
			_ = p.Flush() // its Emit never fails
		}
	}
	r.replInfo()
	r.err = io.EOF
}
