package redistest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"testing"

	"github.com/residedb/reside/internal/base/splitargs"
)

// Load runs a script of commands against the store, and calls t.Fatalf at the first command that fails. A script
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
// affected by faults, and is not recorded in Commands.
//
// The script must be UTF-8, with or without a byte order mark; UTF-16 and UTF-32 are fatal errors. Bytes that are
// not valid UTF-8 are passed through, since Redis strings are binary-safe.
func (s *Server) Load(t testing.TB, script string) {
	t = orPanicTB(t)
	t.Helper()
	s.load(t, "script", script)
}

// LoadReader is like Load but reads the script from r.
func (s *Server) LoadReader(t testing.TB, r io.Reader) {
	t = orPanicTB(t)
	t.Helper()
	script, err := io.ReadAll(r)
	if err != nil {
		t.Fatalf("redistest: script: %v", err)
	}
	s.load(t, "script", string(script))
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
	s.load(t, name, string(script))
}

// load runs the commands in script. Failure messages refer to the script by name.
func (s *Server) load(t testing.TB, name, script string) {
	t.Helper()
	script = strings.TrimPrefix(script, "\uFEFF")
	if other := wideEncoding(script); other != "" {
		t.Fatalf("redistest: %s is in %s: save it as UTF-8", name, other)
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	b := s.newAdminClient(ctx)
	defer b.close()
	n := 0
	for text := range strings.Lines(script) {
		n++
		if err := b.runLine(text); err != nil {
			if ctx.Err() != nil {
				err = fmt.Errorf("no reply after %v: the command may be blocking", waitTimeout)
			}
			t.Fatalf("redistest: %s:%d: %s: %v", name, n, truncate(strings.TrimSpace(text)), err)
		}
	}
}

// wideEncoding returns the name of text's encoding if it is UTF-16 or UTF-32, and "" otherwise. Without a byte
// order mark, it relies on the first character of a script being ASCII.
func wideEncoding(text string) string {
	for _, c := range []struct{ mark, name string }{
		{"\xff\xfe\x00\x00", "UTF-32LE"}, {"\x00\x00\xfe\xff", "UTF-32BE"}, {"\xff\xfe", "UTF-16LE"}, {"\xfe\xff", "UTF-16BE"},
	} {
		if strings.HasPrefix(text, c.mark) {
			return c.name
		}
	}
	switch {
	case len(text) < 2 || (text[0] == 0) == (text[1] == 0):
		return ""
	case text[0] == 0:
		return "UTF-16BE"
	}
	return "UTF-16LE"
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
