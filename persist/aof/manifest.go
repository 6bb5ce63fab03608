package aof

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/base/splitargs"
	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist"
)

// manifestSuffix is how the name of a manifest ends.
const manifestSuffix = ".manifest"

// Lines of a manifest have up to so many bytes, their end included, and a manifest is not
// larger than that: a million files are in it.
const (
	maxManifestLine = 1024
	maxManifestSize = 64 << 20
)

// manifestEntry is a file that a manifest names.
type manifestEntry struct {
	name string
	at   int64 // where the line is that names it
}

// manifest is what one says. (Redis: aofLoadManifestFromFile)
type manifest struct {
	name    string
	base    manifestEntry // no name if there is none
	incr    []manifestEntry
	last    int64 // the number of the last incremental file
	history int   // files that do not count
}

// files are those that count, in the order of their content.
func (m *manifest) files() []manifestEntry {
	if m.base.name == "" {
		return m.incr
	}
	return append([]manifestEntry{m.base}, m.incr...)
}

func readFile(from vfs.FS, name string) (text string, err error) {
	f, err := from.Open(name)
	if err != nil {
		return "", err
	}
	b, err := io.ReadAll(io.LimitReader(f, maxManifestSize))
	return string(b), errors.Join(err, f.Close())
}

// byteOrderMark is what some editors put in front of a text.
const byteOrderMark = "\ufeff"

func isLineEnd(c rune) bool { return c == '\r' || c == '\n' }

// isManifest reports whether a text begins as a manifest does.
func isManifest(text string) bool {
	for line := range strings.FieldsFuncSeq(strings.TrimPrefix(text, byteOrderMark), isLineEnd) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		word, _, more := strings.Cut(strings.ToLower(line), " ")
		return more && (word == "file" || word == "seq" || word == "type")
	}
	return false
}

// parseManifest reads one. It may have been through an editor, which Redis would not take:
// a mark in front, blank lines, a last line without its end, or other ends of lines.
func parseManifest(name, text string) (*manifest, error) {
	m := &manifest{name: name}
	switch {
	case strings.TrimSpace(text) == "":
		return nil, m.corrupt(0, "manifest is empty")
	case strings.HasPrefix(text, "\xff\xfe"), strings.HasPrefix(text, "\xfe\xff"):
		return nil, m.corrupt(0, "manifest is encoded in UTF-16: save it as UTF-8")
	}
	at := 0
	for line := range strings.FieldsFuncSeq(text, isLineEnd) {
		at += strings.Index(text[at:], line)
		words := strings.TrimSpace(strings.TrimPrefix(line, byteOrderMark))
		switch {
		case len(line) >= maxManifestLine:
			return nil, m.corrupt(at, "line is too long")
		case words == "" || words[0] == '#':
		default:
			if err := m.parseLine(int64(at), words); err != nil {
				return nil, err
			}
		}
		at += len(line)
	}
	return m, nil
}

func (m *manifest) corrupt(at int, reason string) error {
	return &persist.CorruptionError{File: m.name, Offset: int64(at), Reason: reason}
}

// parseLine reads a line: pairs of words, of which those that nobody knows are passed over.
func (m *manifest) parseLine(at int64, line string) error {
	pairs, ok := splitargs.Words(line)
	if !ok || len(pairs) < 6 || len(pairs)%2 != 0 {
		return m.corrupt(int(at), "manifest line must have at least three key-value pairs")
	}
	var name, kind string
	var seq int64
	for i := 0; i < len(pairs); i += 2 {
		switch strings.ToLower(pairs[i]) {
		case "file":
			name = pairs[i+1]
		case "seq":
			seq, _ = strconv.ParseInt(pairs[i+1], 10, 64)
		case "type":
			kind = strings.ToLower(pairs[i+1])
		}
	}
	switch {
	case name == "" || seq == 0 || kind == "":
		return m.corrupt(int(at), "manifest line lacks a file name, sequence number or type")
	case !vfs.IsName(name) || strings.Contains(name, `\`): // which Redis refuses everywhere
		return m.corrupt(int(at), "manifest file name is invalid or contains a path")
	}
	return m.add(manifestEntry{name, at}, seq, kind[0])
}

// add takes a file.
func (m *manifest) add(l manifestEntry, seq int64, kind byte) error {
	switch {
	case kind == 'b' && m.base.name != "":
		return m.corrupt(int(l.at), "manifest lists a second base file")
	case kind == 'b':
		m.base = l
	case kind == 'h':
		m.history++
	case kind == 'i' && seq <= m.last:
		return m.corrupt(int(l.at), "sequence numbers of incremental files are not increasing")
	case kind == 'i':
		m.incr, m.last = append(m.incr, l), seq
	default:
		return m.corrupt(int(l.at), "manifest lists a file of unknown type")
	}
	return nil
}

// missingError is the error of a file that is not there.
type missingError struct {
	manifestEntry
	error
}

// Unwrap is the reason.
func (e *missingError) Unwrap() error { return e.error }

// missing is the error of a manifest that names such a file; it is fs.ErrNotExist too.
func (m *manifest) missing(err error) error {
	var e *missingError
	if errors.As(err, &e) {
		reason := "manifest lists the file " + strconv.Quote(e.name) + ", which is missing"
		err = fmt.Errorf("%w (%w)", &persist.CorruptionError{File: m.name, Offset: e.at, Reason: reason}, fs.ErrNotExist)
	}
	return err
}
