package aof

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"time"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/internal/known"
	"github.com/residedb/reside/persist/rdb"
)

// Reader reads the data from its beginning to its end. One goroutine uses it.
//
//	r, err := aof.Open(path, aof.Options{})
//	if p := r.Preamble(); p != nil { ... p.Next() ... }    until io.EOF
//	for { commands, err := r.Next() ... }                  until io.EOF
type Reader struct {
	o     Options
	files []file // the first one is read

	exact    bool // see Check
	hasBOM   bool // the file begins with a byte-order mark
	in       source
	validEnd int64       // where the last thing that is whole has ended, annotations not counted
	preamble *rdb.Reader // until it is read
	batch    batch
	report   Report
	before   int64 // bytes of the files that were read
	err      error // for ever
}

// headSize is how many bytes tell what a file is.
const headSize = 9

// begin begins to read the first file, and finds out whether it has a preamble.
func begin(files []file, o Options) (*Reader, error) {
	r := &Reader{o: o, files: files}
	if len(files) == 0 {
		r.err = io.EOF
		return r, nil
	}
	r.open()
	var err error
	switch head, _ := r.in.in.Peek(headSize); {
	case rdb.Begins(head):
		r.preamble, err = rdb.NewReader(r.in.in, rdb.Options{Name: r.name(), Follows: true, Skip: r.o.Skip})
	case len(head) > 0 && head[0] != '*' && known.Detect(head) != "":
		err = r.corrupt(0, "not an append-only file"+known.Hint(head))
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

func (r *Reader) name() string { return r.files[0].name }

// open begins to read the first file.
func (r *Reader) open() {
	r.report.Files = append(r.report.Files, r.name())
	r.in, r.validEnd = newSource(r.files[0], 0), 0
	mark, _ := r.in.in.Peek(len(byteOrderMark))
	if r.hasBOM = string(mark) == byteOrderMark; r.hasBOM {
		n, _ := r.in.in.Discard(len(mark))
		r.in.offset, r.validEnd = int64(n), int64(n)
	}
}

// Preamble is the content that the commands follow, nil if there is none: the first file
// begins as an RDB file does. It is read to its end, io.EOF, before Next.
func (r *Reader) Preamble() *rdb.Reader { return r.preamble }

// Report says what was found so far. O(1).
func (r *Reader) Report() Report {
	n := r.report
	n.Bytes = r.before + r.in.offset
	if r.preamble != nil {
		n.Bytes = r.preamble.Report().Bytes
	}
	return n
}

// Next returns what was done next as one: a command, or those that stood between MULTI
// and EXEC, of which there may be none. They are borrowed until the next call. It returns
// io.EOF when all was read, *persist.CorruptionError for what is not as Redis writes it, and
// another error if the files cannot be read.
func (r *Reader) Next() ([]Command, error) {
	if r.preamble != nil && r.err == nil {
		r.leavePreamble()
	}
	for r.err == nil {
		done, err := r.step()
		switch {
		case err == io.EOF:
			r.nextFile()
		case err != nil:
			r.err = err
		case done:
			r.validEnd = r.in.offset
			all := r.batch.all(r.name())
			r.report.Commands += int64(len(all))
			return all, nil
		}
	}
	return nil, r.err
}

// leavePreamble goes on behind it.
func (r *Reader) leavePreamble() {
	if _, err := r.preamble.Next(); err != io.EOF {
		if err == nil {
			err = errors.New("aof: Next called before the RDB preamble was read to its end")
		}
		r.err = err
		return
	}
	r.validEnd = r.preamble.Report().Bytes
	r.in = newSource(r.preamble.Rest(), r.validEnd)
	r.preamble = nil
}

// nextFile goes on with the next file, or ends.
func (r *Reader) nextFile() {
	r.before += r.in.offset
	r.in.offset = 0
	err := r.files[0].Close()
	r.files = r.files[1:]
	switch {
	case err != nil:
		r.err = err
		return
	case len(r.files) == 0:
		r.err = io.EOF
		return
	}
	r.open()
	if head, _ := r.in.in.Peek(headSize); rdb.Begins(head) {
		r.err = r.corrupt(0, "unexpected RDB header: only the first file may be in RDB format")
	}
}

// step reads one thing. done is false for an annotation. io.EOF is the end of the file.
func (r *Reader) step() (done bool, err error) {
	r.batch.reset()
	begins := r.in.offset
	if r.exact {
		r.validEnd = begins
	}
	multi := false
	for {
		found, err := r.item()
		if what := unfinished(err, multi); what != "" {
			return false, r.torn(what)
		}
		switch {
		case err == io.EOF:
			return false, err
		case err == errLater:
			return false, r.stop(begins)
		case err != nil:
			return false, r.wrapError(err)
		case !found && !multi:
			return false, nil
		case !found:
		case r.exact && (multi && r.batch.lastIs("multi") || !multi && r.batch.lastIs("exec")):
			return false, r.corrupt(begins, "unbalanced MULTI and EXEC")
		case !multi && r.batch.lastIs("multi"):
			multi = true
			r.batch.dropLast()
		case multi && r.batch.lastIs("exec"):
			r.batch.dropLast()
			return true, nil
		case !multi:
			return true, nil
		}
	}
}

// unfinished says what an error leaves unfinished, "" for nothing.
func unfinished(err error, multi bool) (what string) {
	switch {
	case errors.Is(err, errTorn):
		what = "an unfinished command"
	case err == errZeros:
		what = "zeros"
	case err != io.EOF:
		return ""
	}
	switch {
	case !multi:
		return what
	case what == "":
		return "a MULTI without EXEC"
	}
	return "a MULTI without EXEC, and " + what
}

// errLater: what follows was done later than Options.Until.
var errLater = errors.New("aof: timestamp is later than Options.Until")

// item reads a command, or an annotation: then found is false.
func (r *Reader) item() (found bool, err error) {
	at := r.in.offset
	c, err := r.in.in.Peek(1)
	if err != nil {
		return false, err
	}
	if r.exact && (r.hasBOM || c[0] == '\r' || c[0] == '\n') {
		r.in.mark = at
		return false, malformed("blank line or byte-order mark, which Redis rejects")
	}
	switch c[0] {
	case '#':
		return false, r.annotation()
	case 0:
		return false, r.in.zeros()
	case '\r', '\n': // of a blank line, which an editor has added
		r.in.offset++
		_, err := r.in.in.Discard(1)
		return false, err
	}
	words, err := r.in.number('*', maxWords)
	if err == nil && words == 0 {
		err = malformed("empty command")
	}
	if err == nil {
		err = r.batch.read(&r.in, at, words)
	}
	return err == nil, err
}

// annotation reads one. Nothing is lost with one that is torn.
func (r *Reader) annotation() error {
	line, err := r.in.line()
	if err == nil {
		err = r.parseAnnotation(line)
	}
	if err == errTorn {
		err = nil
	}
	return err
}

// parseAnnotation takes an annotation; of those that are no time nobody says what they are.
func (r *Reader) parseAnnotation(line []byte) error {
	text, ok := bytes.CutPrefix(line, []byte("#TS:"))
	if seconds, err := strconv.ParseInt(string(text), 10, 64); ok && err == nil {
		return r.setTime(seconds)
	}
	return nil
}

// setTime says when what follows was done.
func (r *Reader) setTime(seconds int64) error {
	if !r.o.Until.IsZero() && seconds > r.o.Until.Unix() {
		return errLater
	}
	r.report.Time = time.Unix(seconds, 0)
	return nil
}

// stop ends the data before something later.
func (r *Reader) stop(at int64) error {
	r.report.Stopped = &Place{r.name(), at}
	err := closeAll(r.files[1:])
	if r.files = r.files[:1]; err != nil {
		return err
	}
	return io.EOF
}

// torn ends the data behind what is whole, where that may be.
func (r *Reader) torn(what string) error {
	at := r.validEnd
	switch {
	case len(r.files) > 1:
		return r.corrupt(at, what+" at the end of a file that is not the last")
	case r.o.Strict:
		return r.corrupt(at, what+" at the end of the file")
	}
	size, err := r.files[0].Size()
	if err != nil {
		return r.wrapError(err)
	}
	r.in.offset = size
	r.report.Cut = &Cut{Place{r.name(), at}, size - at, what}
	return io.EOF
}

func (r *Reader) corrupt(at int64, reason string) error {
	return &persist.CorruptionError{File: r.name(), Offset: at, Reason: reason}
}

// wrapError says where something is wrong.
func (r *Reader) wrapError(err error) error {
	var m malformed
	if errors.As(err, &m) {
		return r.corrupt(r.in.mark, string(m))
	}
	at := r.in.offset
	if errors.Is(err, persist.ErrTooLong) {
		at = r.in.mark
	}
	return fmt.Errorf("aof: cannot read %s at offset %d: %w", r.name(), at, err)
}

// Close ends the reading, wherever it is.
func (r *Reader) Close() error {
	if r.err == nil {
		r.err = fs.ErrClosed
	}
	files := r.files
	r.files = nil
	return closeAll(files)
}
