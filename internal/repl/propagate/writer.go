package propagate

import (
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/redisver"
	"github.com/residedb/reside/internal/effect"
)

// The Redis versions that introduced commands or formats used in replication. Valkey 8 has the commands of Redis72, and
// Valkey 9 those of Redis80.
const (
	Redis60 redisver.Version = 0x06_00_00
	Redis62 redisver.Version = 0x06_02_00
	Redis70 redisver.Version = 0x07_00_00
	Redis72 redisver.Version = 0x07_02_00
	Redis74 redisver.Version = 0x07_04_00
	Redis80 redisver.Version = 0x08_00_00
	Redis88 redisver.Version = 0x08_08_00
)

// ErrVersion is returned for an effect that the replica's Redis version cannot represent. The error names the
// command and the version that it requires. The replica is out of sync from then on.
var ErrVersion = asynclog.Errorf("propagate: write is not supported by the replica's Redis version")

// A Writer encodes records as Redis commands. The zero Writer targets Redis 6.0 and is at the start of a stream. A
// Writer is not safe for concurrent use.
type Writer struct {
	Version redisver.Version // version of the oldest replica, with patch number 0
	// LeaveOut omits functions and hash field TTLs if Version does not support them, instead of returning
	// ErrVersion.
	LeaveOut bool
	// Modules is set by Append if the commands need the JSON or Bloom module, and cleared otherwise.
	Modules bool
	// TooDeep is set by Append if the function TooDeep is true for an effect, and cleared otherwise.
	TooDeep bool

	buf           []byte
	shared        []byte // the effects, if their long arguments are not copied; see AppendShared
	gaps          []Gap
	in            effect.Reader
	size          int  // size of the current record in bytes
	selected      int  // selected database plus 1, or 0 if unknown
	open          bool // MULTI was written
	pendingClaims claims
}

// ResetDB makes the next record begin with SELECT, as a newly attached replica requires.
func (w *Writer) ResetDB() { w.selected = 0 }

// Append appends to dst the commands for a record's effects, which are in the encoding of package effect. An empty
// record yields no commands. On error nothing is appended; the error is ErrVersion, or effect.ErrMalformed for
// invalid effects. O(n).
func (w *Writer) Append(dst, effects []byte) ([]byte, error) {
	start := len(dst)
	selected := w.selected
	w.buf = dst
	w.size = len(effects)
	w.open = false
	w.Modules = false
	w.TooDeep = false
	w.in.Reset(effects)

	err := w.record()
	dst = w.buf
	w.buf = nil
	if w.size > largeRecord { // do not retain a large record or its scratch space
		w.in = effect.Reader{}
		w.pendingClaims = claims{}
	}

	if err != nil {
		// The output is discarded with any SELECT in it. If the writer remembered that SELECT, later commands would go
		// to the wrong database.
		w.selected = selected
		w.pendingClaims = claims{}
		return dst[:start], err
	}
	return dst, nil
}

// A Gap is a long argument that AppendShared has not copied. It belongs at the given offset of the commands.
type Gap struct {
	Offset int
	Bytes  []byte // aliases the effects
}

// AppendShared is like Append, but returns the long arguments as gaps, in order, instead of copying them.
func (w *Writer) AppendShared(dst, effects []byte) (commands []byte, gaps []Gap, err error) {
	w.shared = effects
	commands, err = w.Append(dst, effects)
	if err == nil {
		gaps = w.gaps
	}
	w.shared = nil
	w.gaps = nil
	return commands, gaps, err
}

// Portable reports whether effects consists of frequent effects that need neither a module nor a version after
// Redis60. It is much faster than Append, which must decide for all other effects.
func (w *Writer) Portable(effects []byte) bool {
	// The reader would retain a large record.
	if len(effects) > largeRecord {
		return false
	}
	w.in.Reset(effects)
	for w.in.More() {
		ef, ok := w.in.Next()
		if !ok || !portable(ef.Op) {
			return false
		}
	}
	return true
}

func portable(op effect.Op) bool {
	switch op {
	case effect.Delete, effect.Deadline, effect.StringPut, effect.StringWrite, effect.ListPush, effect.ListPop,
		effect.SetAdd, effect.SetRemove, effect.ZSetPut, effect.ZSetRemove, effect.HashPut, effect.HashDelete:
		return true
	}
	return false
}

func (w *Writer) record() error {
	for w.in.More() {
		ef, ok := w.in.Next()
		if !ok {
			return w.in.Err()
		}
		enc := encoderFor(ef.Op)
		if enc == nil {
			return malformed(ef)
		}

		// The encoders index their arguments without checking them.
		wrongInts := enc.ints != anyInts && len(ef.Ints) != enc.ints
		if wrongInts || len(ef.Blobs) < enc.blobs {
			return malformed(ef)
		}

		if w.size > largeRecord {
			if err := w.prepare(ef); err != nil {
				return err
			}
		}
		w.selectDB(ef.DB)

		// MULTI must precede the first command, so it depends on whether another effect follows. An encoder that turns
		// one effect into several commands calls beginMulti itself.
		if w.in.More() {
			w.beginMulti()
		}
		if err := enc.encode(w, ef); err != nil {
			return err
		}
		if w.Modules && TooDeep(ef) {
			w.TooDeep = true
		}
	}
	if w.open {
		w.command(0, "EXEC")
	}
	return nil
}

func malformed(ef *effect.Effect) error {
	return fmt.Errorf("%w: %s effect has invalid arguments (%d integers, %d byte strings)",
		effect.ErrMalformed, ef.Op, len(ef.Ints), len(ef.Blobs))
}

// missingHint returns the error for an effect that cannot be translated to Redis commands, because the earlier
// release that recorded it left out the necessary data.
func missingHint(ef *effect.Effect) error {
	return fmt.Errorf("%w: %s effect was recorded by an earlier release, without the data needed to replicate it",
		ErrVersion, ef.Op)
}

// largeRecord is the record size above which the output buffer is grown in advance, and scratch space is not
// retained.
const largeRecord = 64 << 10

// prepare grows the output buffer to fit the commands for ef, so that its data is copied only once.
func (w *Writer) prepare(ef *effect.Effect) error {
	const head, number = len("$536870912\r\n\r\n"), 32
	n := 256 + 4*(head+len(ef.Key)) + number*len(ef.Ints)
	for _, b := range ef.Blobs {
		if len(b) > effect.MaxString {
			return effect.ErrTooLong
		}
		n += head
		if w.shared == nil || len(b) < minGap {
			n += len(b)
		}
	}
	if n > cap(w.buf)-len(w.buf) {
		w.buf = slices.Grow(w.buf, max(n, len(w.buf))) // append would add only a quarter
	}
	return nil
}

// selectDB writes SELECT, unless db is already selected.
func (w *Writer) selectDB(db int) {
	if w.selected == db+1 {
		return
	}
	w.selected = db + 1
	w.command(1, "SELECT")
	w.number(int64(db))
}

// beginMulti writes MULTI, unless the current record already has one, so that the replica applies the following
// commands atomically.
func (w *Writer) beginMulti() {
	if !w.open {
		w.open = true
		w.command(0, "MULTI")
	}
}

// omits reports whether commands that need Redis version v are to be dropped, because w.LeaveOut is set and the
// target version is older than v.
func (w *Writer) omits(v redisver.Version) bool { return w.LeaveOut && w.Version < v }

// require returns ErrVersion, naming command, if the target version is older than v.
func (w *Writer) require(command string, v redisver.Version) error {
	if w.Version >= v {
		return nil
	}
	return w.versionError(command, v.MajorMinor())
}

func (w *Writer) versionError(command, needs string) error {
	return fmt.Errorf("%w: %s needs Redis %s, but the replica is %s",
		ErrVersion, command, needs, max(w.Version, Redis60).MajorMinor())
}

// Size limits of one command. Redis 6.0 accepts a million arguments, and a replica serves no clients while it reads
// a command.
const (
	maxArgs  = 64 << 10
	maxBytes = 64 << 20
)

// inBatches splits the arguments in parts into batches that each fit in one command, and calls write for every
// batch. One collection element takes perElement consecutive arguments, which always stay in the same batch.
func (w *Writer) inBatches(parts [][]byte, perElement int, write func(parts [][]byte)) {
	for len(parts) > 0 {
		n := len(parts)
		if n > maxArgs || w.size > maxBytes {
			n = batchLen(parts, perElement)
		}

		// The batches are one change, so the replica must not expose or retain only some of them.
		if n < len(parts) {
			w.beginMulti()
		}
		write(parts[:n])
		parts = parts[n:]
	}
}

// batchLen returns how many of the leading arguments in parts fit in one command. One collection element takes
// perElement arguments, and the result covers at least one whole element.
func batchLen(parts [][]byte, perElement int) int {
	bytes := 0
	for i, b := range parts {
		bytes += len(b)
		if i%perElement == perElement-1 && (bytes > maxBytes || i+perElement >= maxArgs) {
			return i + 1
		}
	}
	return len(parts)
}

// each writes the command "name key elements...", split into several commands if it is too large. perElement is the
// number of arguments that make up one element.
func (w *Writer) each(name string, key []byte, elements [][]byte, perElement int) {
	w.inBatches(elements, perElement, func(piece [][]byte) { w.keyCommand(name, key, piece...) })
}
