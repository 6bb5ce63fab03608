package redistest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"testing"

	"github.com/residedb/reside/internal/base/splitargs"
	"github.com/residedb/reside/internal/base/textfile"
)

// Load runs a script of commands against the fake, and calls t.Fatalf at the first command that fails. A script
// has one command per line, in the syntax of redis-cli:
//
//	# users
//	SET user:1 "Ada Lovelace"
//	HSET user:1:visits paris 3 "new york" 1
//	EXPIRE user:1 3600
//	SELECT 1
//	SET bin "\x00\xff\n" 'it\'s'
//
// Arguments are separated by spaces. In double quotes, \n, \r, \t, \a, \b, \xHH, \" and \\ have the same meaning as
// in Go; in single quotes the only escape is \'. Empty lines and lines that begin with # are skipped. All lines are
// sent on one connection, so SELECT and MULTI affect the following lines. That connection needs no password, is not
// affected by faults or pauses, and is not recorded in Commands. It is otherwise a client like any other, so
// commands such as ACL SETUSER, SCRIPT LOAD and CLIENT KILL take effect for the fake's clients.
//
// A byte order mark of UTF-8 or UTF-16 is honored. Bytes that are not valid UTF-8 are passed through, since Redis
// strings are binary-safe.
func (s *Server) Load(t testing.TB, script string) {
	t = orPanicTB(t)
	t.Helper()
	s.load(t, "script", strings.NewReader(script))
}

// LoadReader is like Load but reads the script from r.
func (s *Server) LoadReader(t testing.TB, r io.Reader) {
	t = orPanicTB(t)
	t.Helper()
	s.load(t, "script", r)
}

// LoadFile is like Load but reads the script from the named file in fsys, such as an embed.FS or
// os.DirFS("testdata").
func (s *Server) LoadFile(t testing.TB, fsys fs.FS, name string) {
	t = orPanicTB(t)
	t.Helper()
	script, err := fs.ReadFile(fsys, name)
	if err != nil {
		t.Fatalf("redistest: %v", err)
	}
	s.load(t, name, bytes.NewReader(script))
}

// load runs the script in r. Failure messages refer to the script by name.
func (s *Server) load(t testing.TB, name string, r io.Reader) {
	t.Helper()
	script, err := io.ReadAll(textfile.NewReader(r))
	if err != nil {
		t.Fatalf("redistest: %s: %v", name, err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	b := s.newAdminClient(ctx)
	defer b.close()
	n := 0
	for text := range strings.Lines(string(script)) {
		n++
		if err := b.runLine(text); err != nil {
			if ctx.Err() != nil {
				err = fmt.Errorf("no reply after %v: the command may be blocking", waitTimeout)
			}
			t.Fatalf("redistest: %s:%d: %s: %v", name, n, truncate(strings.TrimSpace(text)), err)
		}
	}
}

// runLine runs one line of a Load script. It skips comments and empty lines.
func (b *adminClient) runLine(text string) error {
	if strings.HasPrefix(strings.TrimSpace(text), "#") {
		return nil
	}
	command, ok := splitargs.Words(text)
	if !ok {
		return errors.New("unbalanced quotes, or no space after a closing quote")
	}
	if len(command) == 0 {
		return nil
	}
	_, err := b.do(command...)
	return err
}
