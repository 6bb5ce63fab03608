// Package console is what a command shows: results as text or as JSON, remarks, and
// progress on a terminal.
package console

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
)

// Console is where a command reads and writes. Its methods may be called from many goroutines.
type Console struct {
	In   io.Reader
	Out  io.Writer // for results
	Err  io.Writer // for remarks and progress
	JSON bool      // a result is a line of JSON

	mu    sync.Mutex
	drawn int // columns of the line of progress
}

// Print shows a result.
func (c *Console) Print(result fmt.Stringer) (err error) {
	var line []byte
	if !c.JSON {
		line = []byte(result.String())
	} else if line, err = Marshal(result); err != nil {
		return err
	}
	_, err = c.Write(append(line, '\n'))
	return err
}

// Write writes to Out, which the line of progress makes room for.
func (c *Console) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.drawn > 0 && IsTerminal(c.Out) {
		c.erase()
	}
	return c.Out.Write(b)
}

// Notef shows a remark.
func (c *Console) Notef(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.erase()
	fmt.Fprintf(c.Err, format+"\n", args...)
}

func (c *Console) erase() {
	if c.drawn > 0 {
		fmt.Fprintf(c.Err, "\r%*s\r", c.drawn, "")
		c.drawn = 0
	}
}

// IsTerminal reports whether w is a device, and so no file and no pipe.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&fs.ModeCharDevice != 0
}

// AnswerError is of a command that has done its work, and whose answer is no: something
// differs or is missing.
type AnswerError string

// Error says what was found.
func (e AnswerError) Error() string { return string(e) }

// UsageError is of a command line that makes no sense.
type UsageError string

// Error says what is wrong with it.
func (e UsageError) Error() string { return string(e) }

// Usagef makes a UsageError.
func Usagef(format string, args ...any) error { return UsageError(fmt.Sprintf(format, args...)) }
