package aof

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/persist/filetype"
	"github.com/residedb/reside/internal/persist/rdbfile"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/rdb"
)

// Reader reads append-only data sequentially. It is not safe for concurrent use.
//
//	r, err := aof.Open(path, aof.Options{})
//	if p := r.Preamble(); p != nil { ... p.Next() ... }    until io.EOF
//	for { commands, err := r.Next() ... }                  until io.EOF
type Reader struct {
	opts  Options
	files []file // remaining files; files[0] is the current one

	exact    bool // be as strict as Redis; see Check
	hasBOM   bool // an editor has put a byte order mark before the first command
	in       source
	validEnd int64           // offset after the last complete command or transaction, ignoring annotations
	preamble *rdbfile.Reader // nil once it has been read
	batch    batch
	report   Report
	before   int64 // total size of the finished files
	err      error // sticky error
}

// headSize is the number of leading bytes needed to detect the format of a file.
const headSize = 9

// begin returns a Reader for files, and detects whether the first file has an RDB preamble. On error, it closes the
// files.
func begin(files []file, o Options) (*Reader, error) {
	r := &Reader{opts: o, files: files}
	if len(files) == 0 {
		r.err = io.EOF
		return r, nil
	}
	r.open()
	var err error
	switch head, _ := r.in.in.Peek(headSize); {
	case rdbfile.Begins(head):
		r.preamble, err = rdbfile.NewReader(r.in.in, rdbfile.Options{Name: r.name(), Follows: true, Skip: r.opts.Skip})
	case len(head) > 0 && head[0] != '*' && filetype.Detect(head) != "":
		err = r.corrupt(0, "not an append-only file"+filetype.Hint(head))
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

func (r *Reader) name() string { return r.files[0].name }

// byteOrderMark is the mark that some editors put before UTF-8. These files are binary, and errors report their offsets,
// so they cannot be read through package textfile.
const byteOrderMark = "\ufeff"

// open starts reading r.files[0], after a byte order mark if there is one.
func (r *Reader) open() {
	r.report.Files = append(r.report.Files, r.name())
	r.in = newSource(r.files[0], 0)
	r.validEnd = 0
	mark, _ := r.in.in.Peek(len(byteOrderMark))
	r.hasBOM = string(mark) == byteOrderMark
	if r.hasBOM {
		n, _ := r.in.in.Discard(len(mark))
		r.in.offset = int64(n)
		r.validEnd = int64(n)
	}
}

// Preamble returns a reader for the RDB data that precedes the commands, or nil if the first file does not start
// with an RDB header. The caller must read it to io.EOF before calling Next.
func (r *Reader) Preamble() *rdb.Reader { return (*rdb.Reader)(r.preamble) }

// Report returns a summary of the data read so far. O(1).
func (r *Reader) Report() Report {
	n := r.report
	n.Bytes = r.before + r.in.offset
	if r.preamble != nil {
		n.Bytes = r.preamble.Report().Bytes
	}
	return n
}

// Next returns the next atomic unit: a single command, or the commands between MULTI and EXEC, of which there may
// be none. The result is valid until the next call. Next returns io.EOF at the end of the data, a
// *persist.CorruptionError if the data is malformed, and another error if a file cannot be read.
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

// leavePreamble positions r at the first command after the RDB preamble. It sets r.err if the preamble has not been
// read to its end.
func (r *Reader) leavePreamble() {
	if _, err := r.Preamble().Next(); err != io.EOF {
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

// nextFile closes the current file and starts the next one. It sets r.err to io.EOF if there is none.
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
	if head, _ := r.in.in.Peek(headSize); rdbfile.Begins(head) {
		r.err = r.corrupt(0, "unexpected RDB header: only the first file may be in RDB format")
	}
}

// step reads one command, transaction or annotation. done is true if r.batch holds a command or transaction. step
// returns io.EOF at the end of the current file.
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
		case r.exact && multi && r.batch.lastIs("multi"),
			r.exact && !multi && r.batch.lastIs("exec"):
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

// unfinished returns a description of a file's incomplete tail, such as "an unfinished command", given the error
// that stopped reading. The parameter multi is true if a MULTI has been read without its EXEC. The result is "" if
// the file ended cleanly, or if err does not indicate a truncated file.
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
		return "a transaction without its end"
	}
	return "a transaction without its end, and " + what
}

// errLater signals a timestamp annotation later than Options.Until.
var errLater = errors.New("aof: internal signal: stop reading, because the next timestamp is later than Options.Until")

// item reads one command into r.batch. If it reads an annotation or a blank line instead, found is false.
func (r *Reader) item() (found bool, err error) {
	at := r.in.offset
	c, err := r.in.in.Peek(1)
	if err != nil {
		return false, err
	}
	if r.exact && (r.hasBOM || c[0] == '\r' || c[0] == '\n') {
		r.in.mark = at
		return false, malformed("blank line or byte order mark, which Redis rejects")
	}
	switch c[0] {
	case '#':
		return false, r.annotation()
	case 0:
		return false, r.in.zeros()
	case '\r', '\n': // a blank line added by an editor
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

// annotation reads an annotation line. A truncated annotation is not an error, since no data is lost.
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

// parseAnnotation processes a "#TS:" timestamp annotation. It ignores other annotations, which have no defined
// meaning.
func (r *Reader) parseAnnotation(line []byte) error {
	text, ok := bytes.CutPrefix(line, []byte("#TS:"))
	if seconds, err := strconv.ParseInt(string(text), 10, 64); ok && err == nil {
		return r.setTime(seconds)
	}
	return nil
}

// setTime records the Unix time of the commands that follow. It returns errLater if that is after Options.Until.
func (r *Reader) setTime(seconds int64) error {
	if !r.opts.Until.IsZero() && seconds > r.opts.Until.Unix() {
		return errLater
	}
	r.report.Time = time.Unix(seconds, 0)
	return nil
}

// stop ends reading at offset at of the current file because Options.Until was reached. It closes the later files
// and returns io.EOF.
func (r *Reader) stop(at int64) error {
	r.report.Stopped = &Place{r.name(), at}
	err := closeAll(r.files[1:])
	r.files = r.files[:1]
	if err != nil {
		return err
	}
	return io.EOF
}

// torn handles a file that ends in an incomplete command or transaction, as given in description. If Options.Strict
// is set or this is not the last file, it returns a corruption error. Otherwise it records the incomplete tail in
// the report and returns io.EOF.
func (r *Reader) torn(description string) error {
	at := r.validEnd
	switch {
	case len(r.files) > 1:
		return r.corrupt(at, description+" at the end of a file that is not the last")
	case r.opts.Strict:
		return r.corrupt(at, description+" at the end of the file")
	}
	size, err := r.files[0].Size()
	if err != nil {
		return r.wrapError(err)
	}
	r.in.offset = size
	r.report.Cut = &Cut{Place{r.name(), at}, size - at, description}
	return io.EOF
}

func (r *Reader) corrupt(at int64, reason string) error {
	return &persist.CorruptionError{File: r.name(), Offset: at, Reason: reason}
}

// wrapError adds the current file name and offset to err. A syntax error (the type malformed) becomes a
// *persist.CorruptionError.
func (r *Reader) wrapError(err error) error {
	if m, ok := errors.AsType[malformed](err); ok {
		return r.corrupt(r.in.mark, string(m))
	}
	at := r.in.offset
	if errors.Is(err, persist.ErrTooLong) {
		at = r.in.mark
	}
	return fmt.Errorf("aof: cannot read %s at offset %d: %w", r.name(), at, err)
}

// Close closes the files. It may be called before the end of the data.
func (r *Reader) Close() error {
	if r.err == nil {
		r.err = fs.ErrClosed
	}
	files := r.files
	r.files = nil
	return closeAll(files)
}
