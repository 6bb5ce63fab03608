package propagate

import (
	"errors"
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/effect"
)

// Version is a version of Redis: 704 is 7.4. Valkey 8 has the commands of 702, and Valkey 9
// those of 800.
type Version int

// The versions from which on there is something that effects need.
const (
	Redis60 Version = 600
	Redis62 Version = 602
	Redis70 Version = 700
	Redis72 Version = 702
	Redis74 Version = 704
	Redis80 Version = 800
)

// String is the version as Redis writes it, without its last number.
func (v Version) String() string { return fmt.Sprintf("%d.%d", v/100, v%100) }

// ErrVersion is returned for an effect that a replica of this version cannot be told. The error
// names the command and the version that it needs. The replica is behind from then on.
var ErrVersion = errors.New("phrase: not for a replica of this version")

// Writer says records as commands. The zero Writer is for Redis 6.0 at the beginning of a
// stream. It is for one goroutine.
type Writer struct {
	Version Version // of the replica, the oldest of them if there are more
	// LeaveOut says nothing of functions and of deadlines of fields to a replica that cannot have them,
	// where that is ErrVersion otherwise.
	LeaveOut bool

	buf           []byte
	in            effect.Reader
	size          int  // bytes of the record
	selected      int  // the database that commands are about, and 1 more; 0 if that is not known
	open          bool // MULTI was written
	pendingClaims claims
}

// ResetDB makes the next record begin with SELECT, as it must for a replica that was told nothing
// before.
func (w *Writer) ResetDB() { w.selected = 0 }

// Append appends the commands that say what a record does, none if it does nothing. The effects
// are in the layout of package effect. With an error nothing is appended: ErrVersion, or
// effect.ErrMalformed for what no store records. O(n).
func (w *Writer) Append(dst, effects []byte) ([]byte, error) {
	start, selected := len(dst), w.selected
	w.buf, w.size, w.open = dst, len(effects), false
	w.in.Reset(effects)
	err := w.record()
	dst, w.buf = w.buf, nil
	if w.size > largeRecord { // keep neither the record nor what was made for it
		w.in, w.pendingClaims = effect.Reader{}, claims{}
	}
	if err != nil {
		w.selected, w.pendingClaims = selected, claims{}
		return dst[:start], err
	}
	return dst, nil
}

func (w *Writer) record() error {
	for w.in.More() {
		ef, ok := w.in.Next()
		if !ok {
			return w.in.Err()
		}
		p := encoderFor(ef.Op)
		if p == nil || p.ints != anyInts && len(ef.Ints) != p.ints || len(ef.Blobs) < p.blobs {
			return malformed(ef)
		}
		if w.size > largeRecord {
			if err := w.prepare(ef); err != nil {
				return err
			}
		}
		w.selectDB(ef.DB)
		if w.in.More() {
			w.beginMulti()
		}
		if err := p.encode(w, ef); err != nil {
			return err
		}
	}
	if w.open {
		w.command(0, "EXEC")
	}
	return nil
}

func malformed(ef *effect.Effect) error {
	return fmt.Errorf("%w: %s of %d numbers and %d parts", effect.ErrMalformed, ef.Op, len(ef.Ints), len(ef.Blobs))
}

// missingHint is the error for an effect of an earlier release that no plain command can express.
func missingHint(ef *effect.Effect) error {
	return fmt.Errorf("%w: %s was recorded without its hint", ErrVersion, ef.Op)
}

// largeRecord is the size from which on the room for a record is made before it is written, and given
// back with it.
const largeRecord = 64 << 10

// prepare makes room for all that is said of an effect, so that it is copied once.
func (w *Writer) prepare(ef *effect.Effect) error {
	const head, number = len("$536870912\r\n\r\n"), 32
	n := 256 + 4*(head+len(ef.Key)) + number*len(ef.Ints)
	for _, b := range ef.Blobs {
		if len(b) > effect.MaxString {
			return effect.ErrTooLong
		}
		n += head + len(b)
	}
	w.buf = slices.Grow(w.buf, n)
	return nil
}

// selectDB selects a database.
func (w *Writer) selectDB(db int) {
	if w.selected == db+1 {
		return
	}
	w.selected = db + 1
	w.command(1, "SELECT")
	w.number(int64(db))
}

// beginMulti says that more than one command follows: nobody may see the replica between them.
func (w *Writer) beginMulti() {
	if !w.open {
		w.open = true
		w.command(0, "MULTI")
	}
}

// omits reports whether what needs a version is left out.
func (w *Writer) omits(v Version) bool { return w.LeaveOut && w.Version < v }

// require refuses a command that the replica does not have.
func (w *Writer) require(command string, v Version) error {
	if w.Version >= v {
		return nil
	}
	return w.versionError(command, v.String())
}

func (w *Writer) versionError(command, needs string) error {
	return fmt.Errorf("%w: %s needs Redis %s, and it is %s", ErrVersion, command, needs, max(w.Version, Redis60))
}

// What one command has at most. Redis 6.0 takes a million words; and a replica answers nobody
// while it reads one.
const (
	maxArgs  = 64 << 10
	maxBytes = 64 << 20
)

// inBatches calls say with elements of so many parts, as many as one command takes, until all
// are said.
func (w *Writer) inBatches(parts [][]byte, each int, write func(parts [][]byte)) {
	for len(parts) > 0 {
		n := len(parts)
		if n > maxArgs || w.size > maxBytes {
			n = batchLen(parts, each)
		}
		if n < len(parts) {
			w.beginMulti()
		}
		write(parts[:n])
		parts = parts[n:]
	}
}

// batchLen is how many parts go into one command: a whole element at least.
func batchLen(parts [][]byte, each int) int {
	bytes := 0
	for i, b := range parts {
		if bytes += len(b); i%each == each-1 && (bytes > maxBytes || i+each >= maxArgs) {
			return i + 1
		}
	}
	return len(parts)
}

// each is a command of a key and any number of elements.
func (w *Writer) each(name string, key []byte, elements [][]byte, parts int) {
	w.inBatches(elements, parts, func(piece [][]byte) { w.keyCommand(name, key, piece...) })
}
