package layout

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"maps"
	"reflect"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/residedb/reside/internal/typeinfo"
)

// A Description describes the types with which a table's records have been written. It is a part of the stored schema.
// Its maps and slices must not be modified.
type Description struct {
	// Codecs has the names of the encodings.
	Codecs []string `json:"codecs"`
	// Key has the names of the fields of the key, if that is a struct.
	Key []string `json:"key,omitempty"`
	// Fields has the kinds of each part of a record, separated by "|", by its path. The record itself has the path "".
	Fields map[string]string `json:"fields"`
	// Aliases has the earlier name of each renamed field, by its path.
	Aliases map[string]string `json:"aliases,omitempty"`
	// Notes refines some of the kinds in JSON, with words that are separated by "|", by the path of their part.
	Notes map[string]string `json:"notes,omitempty"`
	// Checked has the fingerprints of the latest types that matched the table when they were opened, oldest first.
	Checked []string `json:"checked,omitempty"`
}

// The notes. They are stored.
const (
	noteNumber = "number" // the string is a json.Number
	noteQuoted = "quoted" // the string holds a number or a bool
	noteString = "string" // it has also been a plain string
	noteOpen   = "open"   // the struct takes any name
)

// Limits for the size of a description. Each call on a server compares the schema.
const (
	maxPaths   = 256 // for one type; deeper fields are checked only in the sample
	maxChecked = 32
)

// A path consists of the names of fields, separated by dots, and of these steps.
const (
	elemStep = "[]"    // an element of a list, or a value of a map
	keyStep  = "[key]" // a key of a map
)

// join returns the path of the field with the given name in the struct at path.
func join(path, name string) string {
	if path == "" {
		return escape(name)
	}
	return path + "." + escape(name)
}

// steps splits a path.
func steps(path string) []string {
	return strings.FieldsFunc(strings.ReplaceAll(path, "[", ".["), func(r rune) bool { return r == '.' })
}

// escape replaces the bytes of name that have a meaning in a path or a token, or in a terminal, by %XX.
func escape(name string) string {
	if !strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsLetter(r) }) {
		return name
	}
	var b strings.Builder
	for len(name) > 0 {
		r, size := utf8.DecodeRuneInString(name)
		if unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("_-$@", r) {
			b.WriteString(name[:size])
		} else {
			for _, c := range []byte(name[:size]) {
				fmt.Fprintf(&b, "%%%02X", c)
			}
		}
		name = name[size:]
	}
	return b.String()
}

// unescape is the inverse of escape.
func unescape(step string) []byte {
	var name []byte
	for i := 0; i < len(step); i++ {
		c := step[i]
		if c == '%' && i+2 < len(step) {
			_, _ = fmt.Sscanf(step[i+1:i+3], "%X", &c) // a malformed name matches no field
			i += 2
		}
		name = append(name, c)
	}
	return name
}

// flatten sets l.kinds, l.aliases and l.notes. It visits the outer fields first, and does not enter a type within itself.
func (l *Layout) flatten() {
	type visit struct {
		path  string
		node  *typeinfo.Type
		outer []*typeinfo.Type
	}
	l.kinds = map[string]string{}
	l.aliases = map[string]string{}
	l.notes = map[string]string{}
	for queue := []visit{{"", l.root, nil}}; len(queue) > 0 && len(l.kinds) < maxPaths; queue = queue[1:] {
		v := queue[0]
		l.kinds[v.path] = l.kind(v.node)
		if v.node.IsOpen {
			l.notes[v.path] = noteOpen
		}
		if l.codec == codecJSON && v.node.Go == reflect.TypeFor[json.Number]() {
			l.notes[v.path] = noteNumber
		}
		if v.node.Go == reflect.TypeFor[typeinfo.Quoted]() {
			l.notes[v.path] = noteQuoted
		}
		if slices.Contains(v.outer, v.node) {
			continue
		}

		outer := append(slices.Clip(v.outer), v.node)
		if v.node.Key != nil {
			queue = append(queue, visit{v.path + keyStep, v.node.Key, outer})
		}
		if v.node.Elem != nil {
			queue = append(queue, visit{v.path + elemStep, v.node.Elem, outer})
		}
		for _, f := range v.node.Fields {
			queue = append(queue, visit{join(v.path, f.Name), f.Type, outer})
		}
		for _, f := range v.node.All {
			if f.Name != f.Written {
				l.aliases[join(v.path, f.Written)] = escape(f.Name)
			}
		}
	}
}

// Fingerprint identifies the record type together with the given names of the key's fields. Stored
// fingerprints must keep their meaning, so it ignores aliases; see Problem.IsDroppedAlias.
func (l *Layout) Fingerprint(key []string) string {
	text := fmt.Sprint(l.codec, typeinfo.Indirect(l.typ).Name(), key, l.kinds) // fmt sorts the map
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(text)))
}

// HasKind reports whether a part has the given kind, or one whose name begins with it. d may be nil.
func (d *Description) HasKind(kind string) bool {
	if d == nil {
		return false
	}
	for _, kinds := range d.Fields {
		if strings.Contains("|"+kinds, "|"+kind) {
			return true
		}
	}
	return false
}

// HasChecked reports whether the types with the given fingerprint have matched the table before. d may be nil.
func (d *Description) HasChecked(fingerprint string) bool {
	return d != nil && slices.Contains(d.Checked, fingerprint)
}

// IsLatest reports whether no other types have begun to match the table after those with the given fingerprint.
func (d *Description) IsLatest(fingerprint string) bool {
	return slices.Index(d.Checked, fingerprint) == len(d.Checked)-1
}

// WithoutFields returns d for a table that has no records.
func (d *Description) WithoutFields() *Description {
	return &Description{Key: d.Key, Checked: d.Checked}
}

// WithChecked returns d with the fingerprint of types that have matched the table, and the names of their key's
// fields.
func (d *Description) WithChecked(fingerprint string, key []string) *Description {
	if d.HasChecked(fingerprint) {
		return d
	}
	changed := *d
	changed.Key = key
	changed.Checked = append(slices.Clone(d.Checked[max(len(d.Checked)-maxChecked+1, 0):]), fingerprint)
	return &changed
}

// Add returns the union of d and l. If d is nil, the result has the given names of the key's fields.
func (d *Description) Add(l *Layout, key []string) *Description {
	sum := &Description{Key: key, Fields: map[string]string{}}
	if d != nil {
		*sum = *d
		sum.Fields = map[string]string{}
		maps.Copy(sum.Fields, d.Fields)
	}
	if !slices.Contains(sum.Codecs, l.codec) {
		sum.Codecs = append(slices.Clone(sum.Codecs), l.codec)
	}

	for path, kind := range l.kinds {
		addWord(sum.Fields, path, kind)
	}
	return sum.WithAliases(l).WithNotes(l)
}

// addWord adds word to those that m has for path.
func addWord(m map[string]string, path, word string) {
	stored, ok := m[path]
	if !ok {
		m[path] = word
	} else if !slices.Contains(strings.Split(stored, "|"), word) {
		m[path] = stored + "|" + word
	}
}

// WithNotes returns d with the notes of l.
func (d *Description) WithNotes(l *Layout) *Description {
	if len(l.notes) == 0 && len(d.Notes) == 0 {
		return d
	}
	changed := *d
	changed.Notes = map[string]string{}
	maps.Copy(changed.Notes, d.Notes)
	for path := range d.Notes {
		if l.kinds[path] == kindString && l.notes[path] == "" {
			addWord(changed.Notes, path, noteString)
		}
	}
	for path, note := range l.notes {
		addWord(changed.Notes, path, note)
	}
	return &changed
}

// WithAliases returns d with the aliases of l.
func (d *Description) WithAliases(l *Layout) *Description {
	if len(l.aliases) == 0 {
		return d
	}

	// The stored alias wins, or two writers with different ones would replace it in turn.
	changed := *d
	changed.Aliases = maps.Clone(l.aliases)
	maps.Copy(changed.Aliases, d.Aliases)
	return &changed
}

// renamedField returns the field of n, a struct of l, that an earlier release has given the alias name, or nil. d may
// be nil.
func (l *Layout) renamedField(d *Description, n *typeinfo.Type, name []byte) *typeinfo.Field {
	if d == nil {
		return nil
	}
	for _, path := range slices.Sorted(maps.Keys(d.Aliases)) {
		dot := strings.LastIndexByte(path, '.')
		outer, missing, _ := l.resolve(path[:max(dot, 0)])
		if outer != n || missing != "" || d.Aliases[path] != escape(string(name)) {
			continue
		}
		if f := n.Find(lastName(path)); f != nil {
			return f
		}
	}
	return nil
}

var laterLayouts typeinfo.Cache[laterKey, *Layout] // the results of WithLaterNames

type laterKey struct {
	layout  *Layout
	aliases string
}

// WithLaterNames returns a layout that has, as aliases, the names which later releases have given the fields of l, or
// nil if there are none. After a rollback, it lets the type read the records of those releases.
func (l *Layout) WithLaterNames(d *Description) *Layout {
	if d == nil || len(d.Aliases) == 0 || l.codec != codecMsgpack || l.presumed {
		return nil
	}
	return laterLayouts.Get(laterKey{l, fmt.Sprint(d.Aliases)}, func(laterKey) (found *Layout) {
		later := build(l.typ, l.codec)

		// A field can be renamed twice, or within a renamed struct, so one name may lead to another.
		for again := true; again; {
			again = false
			for path, alias := range d.Aliases {
				outer, missing, _ := later.resolve(path)
				if missing == path && outer.AddAlias(string(unescape(alias)), lastName(path)) {
					again = true
					found = later
				}
			}
		}
		later.flatten()
		return found
	})
}

// lastName returns the name of the field at path.
func lastName(path string) []byte { return unescape(path[strings.LastIndexByte(path, '.')+1:]) }
