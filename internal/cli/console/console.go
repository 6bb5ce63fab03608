// Package console writes the output of a command: results as text or JSON, warnings, and progress on a terminal. It
// never lets a control character from the input reach a terminal.
package console

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"sync"

	"golang.org/x/term"
)

// Console holds the standard streams of a command. It is safe for concurrent use.
type Console struct {
	In   io.Reader
	Out  io.Writer // for results
	Err  io.Writer // for warnings and progress
	JSON bool      // print each result as a line of JSON

	mu    sync.Mutex
	drawn int // width of the progress line on the screen
}

// Print writes result to Out as a line of text or JSON, with control characters escaped.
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

// PrintRaw writes result to Out without escaping control characters if Out is a file or a pipe. For a terminal, or
// in JSON mode, it is the same as Print.
func (c *Console) PrintRaw(result fmt.Stringer) error {
	if c.JSON || IsTerminal(c.Out) {
		return c.Print(result)
	}
	_, err := io.WriteString(c, result.String()+"\n")
	return err
}

// Write writes b unchanged to Out, after erasing the progress line. It refuses to write control characters, and so
// any binary format, to a terminal.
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

// Notef writes a formatted message to Err, with control characters escaped.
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

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// AnswerError is returned by a command that ran successfully but has a negative answer, such as a difference or a
// missing key.
type AnswerError string

// Error implements the error interface.
func (e AnswerError) Error() string { return string(e) }

// UsageError is returned for an invalid command line or configuration.
type UsageError string

// Error implements the error interface.
func (e UsageError) Error() string { return string(e) }

// Usagef returns a UsageError with a formatted message.
func Usagef(format string, args ...any) error { return UsageError(fmt.Sprintf(format, args...)) }
