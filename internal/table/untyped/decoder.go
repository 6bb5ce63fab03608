package untyped

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/residedb/reside/internal/table/layout"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/internal/table/tagged"
	"github.com/residedb/reside/internal/table/tuple"
)

// A Decoder converts the parts of a table to JSON. The zero value guesses the types.
type Decoder struct {
	Schema *storage.Schema // may be nil
	Codec  tagged.Codec    // may be empty

	checker layout.Checker // for the types that Schema had at first
}

// NewDecoder returns the decoder for a stored schema, which may be missing or malformed.
func NewDecoder(schema []byte) Decoder {
	s, err := storage.ParseSchema(schema)
	if err != nil {
		return Decoder{}
	}
	return decoderFor(s)
}

func decoderFor(s *storage.Schema) Decoder { return Decoder{s, codecOf(s), s.Types.Checker()} }

// Form returns the form in which people edit the records.
func (d Decoder) Form() tagged.Form { return tagged.Form{Codec: d.Codec, Root: d.checker.Root()} }

// codecOf returns the codec of the latest type in s, or "" if s has none.
func codecOf(s *storage.Schema) tagged.Codec {
	if s.Types == nil || len(s.Types.Codecs) == 0 {
		return ""
	}
	return tagged.CodecNamed(s.Types.Codecs[len(s.Types.Codecs)-1])
}

// index returns the index with the given section, or nil.
func (d Decoder) index(s storage.Section) *storage.Index {
	if d.Schema == nil {
		return nil
	}
	i := slices.IndexFunc(d.Schema.Indexes, func(x storage.Index) bool { return x.Section == s })
	if i < 0 {
		return nil
	}
	return &d.Schema.Indexes[i]
}

// AppendKey appends the JSON form of a record's key.
func (d Decoder) AppendKey(dst, key []byte) []byte {
	if d.Schema == nil {
		return tagged.AppendKey(dst, tagged.GuessShape(key), key)
	}
	return tagged.AppendKey(dst, d.Schema.Key, key)
}

// AppendRecord appends r as a JSON object:
//
//	{"key":7,"value":{"Name":"Ada"},"expires":"2026-11-29T12:00:00Z"}
//
// It adds the member "codec" if that differs from the table's.
func (d Decoder) AppendRecord(dst []byte, r Record) []byte {
	dst = d.AppendKey(append(dst, `{"key":`...), r.Key)
	dst, codec := d.Form().Append(append(dst, `,"value":`...), r.Value)
	if d.Codec != "" && codec != d.Codec {
		dst = append(dst, `,"codec":"`+codec+`"`...)
	}
	if r.Deadline != 0 {
		dst = appendExpires(dst, r.Deadline)
	}
	return append(dst, '}')
}

// AppendLine appends r as a line that an import reads. If r does not fit the stored types, the line lists the tokens of
// its mismatches, so that an import can tell them from mistakes.
func (d Decoder) AppendLine(dst []byte, r Record) []byte {
	return d.addMismatches(d.AppendRecord(dst, r), r)
}

// AppendExported is like AppendLine, but adds a checksum of r, with which an import notices a later change.
func (d Decoder) AppendExported(dst []byte, r Record) []byte {
	start := len(dst)
	dst = d.AppendRecord(dst, r)
	return d.addMismatches(addMember(dst, "checksum", checksum(dst[start:])), r)
}

// checksum returns the checksum for the result of AppendRecord. That text is the same in a copy of the table, whose
// encoding may differ.
func checksum(text []byte) string { return strconv.FormatUint(xxhash.Sum64(text), 36) }

// addMember adds a string to the JSON object at the end of dst.
func addMember(dst []byte, name, value string) []byte {
	dst = append(dst[:len(dst)-len("}")], `,"`+name+`":`...)
	return append(tagged.AppendString(dst, []byte(value)), '}')
}

func (d Decoder) addMismatches(dst []byte, r Record) []byte {
	var tokens []string
	for _, m := range d.checker.Mismatches(r.Value) {
		tokens = append(tokens, m.Token)
	}
	if tokens == nil {
		return dst
	}
	return addMember(dst, "mismatch", strings.Join(tokens, " "))
}

func appendExpires(dst []byte, deadline int64) []byte {
	dst = append(dst, `,"expires":"`...)
	return append(time.UnixMilli(deadline).UTC().AppendFormat(dst, time.RFC3339Nano), '"')
}

// AppendField appends a field of the table's hash as a JSON object. value is nil if only the name is known.
func (d Decoder) AppendField(dst, name, value []byte) []byte {
	if section, key := storage.CutSection(name); section == storage.Keys {
		if value == nil {
			return append(d.AppendKey(append(dst, `{"key":`...), key), '}')
		}
		if r, ok := storage.ParseRecord(value); ok {
			return d.AppendRecord(dst, Record{Key: key, Record: r})
		}
	}
	if string(name) == storage.SchemaField && json.Valid(value) {
		dst, _ = tagged.JSON.AppendJSON(append(dst, `{"schema":`...), value)
		return append(dst, '}')
	}
	if n, err := strconv.ParseInt(string(value), 10, 64); err == nil && string(name) == storage.CounterField {
		return append(strconv.AppendInt(append(dst, `{"counter":`...), n, 10), '}')
	}

	dst, _ = tagged.Raw.AppendJSON(append(dst, `{"field":`...), name)
	if value != nil {
		dst, _ = tagged.Raw.AppendJSON(append(dst, `,"value":`...), value)
	}
	return append(dst, '}')
}

// AppendMember appends a member of the table's sorted set as one of these JSON objects:
//
//	{"complete":true}
//	{"key":7}
//	{"key":7,"index":"email","value":"ada@example.com"}
//	{"key":7,"pending":"email"}
//	{"key":7,"expires":"2026-11-29T12:00:00Z"}
//
// An unknown index has the number of its section instead of a name.
func (d Decoder) AppendMember(dst, member []byte) []byte {
	if string(member) == string(rune(storage.Meta)) {
		return append(dst, `{"complete":true}`...)
	}
	entry, key := storage.SplitMember(member)
	section, value := storage.CutSection(entry)
	if len(entry) == 0 || section == storage.Meta || section >= storage.MaxSection {
		dst, _ = tagged.Raw.AppendJSON(append(dst, `{"member":`...), member)
		return append(dst, '}')
	}

	dst = d.AppendKey(append(dst, `{"key":`...), key)
	switch {
	case section == storage.Pending:
		pendingFor, _ := storage.CutSection(value)
		dst = d.appendIndexName(append(dst, `,"pending":`...), pendingFor)
	case section == storage.Expiry:
		deadline, _, _ := tuple.CutInt(value)
		dst = appendExpires(dst, deadline)
	case section >= storage.FirstIndex:
		shape := tagged.GuessShape(value)
		if x := d.index(section); x != nil {
			shape = x.Type
		}
		dst = d.appendIndexName(append(dst, `,"index":`...), section)
		dst = tagged.AppendKey(append(dst, `,"value":`...), shape, value)
	}
	return append(dst, '}')
}

func (d Decoder) appendIndexName(dst []byte, s storage.Section) []byte {
	if x := d.index(s); x != nil {
		return tagged.AppendString(dst, []byte(x.Name))
	}
	return strconv.AppendInt(dst, int64(s), 10)
}
