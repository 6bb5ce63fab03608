package aof

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/residedb/reside/internal/base/splitargs"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

// manifestSuffix is the file name extension of a manifest.
const manifestSuffix = ".manifest"

// Size limits in bytes for a manifest line, including its terminator, and for a whole manifest. The latter is
// enough for a million files.
const (
	maxManifestLine = 1024
	maxManifestSize = 64 << 20
)

// manifestEntry is a file listed in a manifest.
type manifestEntry struct {
	name string
	at   int64 // offset of the manifest line that lists the file
}

// manifest is a parsed AOF manifest. (Redis: aofLoadManifestFromFile)
type manifest struct {
	name    string
	base    manifestEntry // name is empty if there is no base file
	incr    []manifestEntry
	last    int64 // sequence number of the last incremental file
	history int   // number of history files, which are ignored
}

// files returns the files to load, in order: the base file, if any, then the incremental files.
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

func isLineEnd(c rune) bool { return c == '\r' || c == '\n' }

// isManifest reports whether text looks like the start of an AOF manifest.
func isManifest(text string) bool {
	for line := range strings.FieldsFuncSeq(strings.TrimPrefix(text, byteOrderMark), isLineEnd) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		word, _, more := strings.Cut(strings.ToLower(line), " ")
		return more && (word == "file" || word == "seq" || word == "type")
	}
	return false
}

// parseManifest parses text, the contents of the manifest file name. Unlike Redis, it tolerates the changes that
// text editors make: the byte order mark of UTF-8, blank lines, a missing final newline and other line
// endings.
func parseManifest(name, text string) (*manifest, error) {
	m := &manifest{name: name}
	if strings.TrimSpace(text) == "" {
		return nil, m.corrupt(0, "manifest is empty")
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
			err := m.parseLine(int64(at), words)
			if err != nil && !utf8.ValidString(line) {
				return nil, m.corrupt(at, "manifest is not valid UTF-8: save it as UTF-8")
			}
			if err != nil {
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

// parseLine parses the manifest line at offset at and adds its file to m. A line consists of key-value pairs;
// unknown keys are ignored.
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
	case !vfs.IsName(name) || strings.Contains(name, `\`): // Redis rejects backslashes on every platform
		return m.corrupt(int(at), "manifest file name is invalid or contains a path")
	}
	return m.add(manifestEntry{name, at}, seq, kind[0])
}

// add adds the file l to the manifest. kind is 'b' (base), 'i' (incremental) or 'h' (history), and seq is the
// file's sequence number.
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
		m.incr = append(m.incr, l)
		m.last = seq
	default:
		return m.corrupt(int(l.at), "manifest lists a file of unknown type")
	}
	return nil
}

// missingError reports that a file to be read does not exist.
type missingError struct {
	manifestEntry
	error
}

// Unwrap returns the underlying error.
func (e *missingError) Unwrap() error { return e.error }

// missing converts a *missingError into a corruption error that points to the manifest line and also matches
// fs.ErrNotExist. It returns other errors unchanged.
func (m *manifest) missing(err error) error {
	if e, ok := errors.AsType[*missingError](err); ok {
		reason := "manifest lists the file " + strconv.Quote(e.name) + ", which is missing"
		err = fmt.Errorf("%w (%w)", &persist.CorruptionError{File: m.name, Offset: e.at, Reason: reason}, fs.ErrNotExist)
	}
	return err
}
