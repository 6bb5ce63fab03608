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

// Load runs a script of commands on the store, and ends the test at the first that
// fails. A script has one command a line, with words as redis-cli reads them:
//
//	# users
//	SET user:1 "Ada Lovelace"
//	HSET user:1:visits paris 3 "new york" 1
//	EXPIRE user:1 3600
//	SELECT 1
//	SET bin "\x00\xff\n" 'it''s'
//
// Spaces part words. In double quotes \n, \r, \t, \a, \b, \xHH, \" and \\ are what
// they are in Go, in single quotes only \' is. Empty lines and those that begin
// with # are left out. All lines are sent by one client, so SELECT and MULTI last;
// it needs no password, meets no faults, and its commands are not among Commands.
//
// The script is in UTF-8, with or without a byte-order mark; one in UTF-16 or UTF-32 ends the
// test. Other bytes are taken as they are, as Redis's strings may have any.
func (s *Server) Load(t testing.TB, script string) {
	t = orPanicTB(t)
	t.Helper()
	s.load(t, "script", script)
}

// LoadReader is Load of what a reader gives.
func (s *Server) LoadReader(t testing.TB, r io.Reader) {
	t = orPanicTB(t)
	t.Helper()
	script, err := io.ReadAll(r)
	if err != nil {
		t.Fatalf("redistest: script: %v", err)
	}
	s.load(t, "script", string(script))
}

// LoadFile is Load of a file: LoadFile(t, os.DirFS("testdata"), "users.redis"), or of
// an embed.FS.
func (s *Server) LoadFile(t testing.TB, fsys fs.FS, name string) {
	t = orPanicTB(t)
	t.Helper()
	script, err := fs.ReadFile(fsys, name)
	if err != nil {
		t.Fatalf("redistest: %v", err)
	}
	s.load(t, name, string(script))
}

// load runs a script.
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
				err = fmt.Errorf("no reply after %v: does it block?", waitTimeout)
			}
			t.Fatalf("redistest: %s:%d: %s: %v", name, n, truncate(strings.TrimSpace(text)), err)
		}
	}
}

// wideEncoding is the encoding of a text whose characters have two bytes or four, "" for another.
// Without a mark it is known by the first character, which is one of ASCII in a script.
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

// runLine runs a line of a script.
func (b *adminClient) runLine(text string) error {
	if strings.HasPrefix(strings.TrimSpace(text), "#") {
		return nil
	}
	command, ok := splitargs.Words(text)
	if !ok {
		return errors.New("quotes that do not close, or something right behind them")
	}
	if len(command) == 0 {
		return nil
	}
	_, err := b.do(command...)
	return err
}
