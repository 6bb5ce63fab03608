// Package console is what a command shows: results as text or as JSON, remarks, and
// progress on a terminal. No control character of the input reaches a terminal through it.
package console

import (
	"bytes"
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

// Print shows a result, with control characters escaped.
func (c *Console) Print(result fmt.Stringer) (err error) {
	var line []byte
	if !c.JSON {
		line = escape([]byte(result.String()))
	} else if line, err = Marshal(result); err != nil {
		return err
	}
	_, err = c.Write(append(line, '\n'))
	return err
}

// PrintRaw is like Print, but writes the text of a result unchanged to a file or a pipe.
func (c *Console) PrintRaw(result fmt.Stringer) error {
	if c.JSON || IsTerminal(c.Out) {
		return c.Print(result)
	}
	_, err := io.WriteString(c, result.String()+"\n")
	return err
}

// Write writes b unchanged to Out, after erasing the line of progress. It refuses to write
// control characters, and so any binary format, to a terminal.
func (c *Console) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if IsTerminal(c.Out) {
		if bytes.ContainsFunc(b, isControl) {
			return 0, UsageError("binary output is not written to a terminal; redirect it to a file or a pipe")
		}
		c.erase()
	}
	return c.Out.Write(b)
}

// Notef shows a remark, with control characters escaped.
func (c *Console) Notef(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.erase()
	fmt.Fprintf(Escaping(c.Err), format+"\n", args...)
}

func (c *Console) erase() {
	if c.drawn > 0 {
		fmt.Fprintf(c.Err, "\r%*s\r", c.drawn, "")
		c.drawn = 0
	}
}

// IsTerminal reports whether w is a character device other than the null device.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err != nil || info.Mode()&fs.ModeCharDevice == 0 {
		return false
	}
	null, err := os.Stat(os.DevNull)
	return err != nil || !os.SameFile(info, null)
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
