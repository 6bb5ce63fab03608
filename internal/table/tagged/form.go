package tagged

import (
	"bytes"
	"encoding/json/jsontext"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/table/layout"
)

// A Form converts the records of a table to text that people and their programs edit, and back. Unlike the text of a
// Codec, it keeps its meaning in jq, JavaScript and Python, which read each number as a float64, write numbers and
// strings in their own way, and may reorder members.
type Form struct {
	Codec Codec        // it may be empty if it is unknown
	Root  *layout.Part // it may be nil
}

// Append appends the text of record, on one line. It returns the codec that Encode needs for that text.
func (f Form) Append(dst, record []byte) ([]byte, Codec) {
	start := len(dst)
	dst, codec := f.Codec.AppendJSON(dst, record)
	text := dst[start:]

	// These replacers do not fail.
	switch {
	case codec == JSON:
		dst, _ = rewrite(dst[:start], bytes.Clone(text), f.rootFor(codec), protectJSON, 0)
	case codec == Msgpack && mayHaveWholeFloat(text):
		dst, _ = rewrite(dst[:start], bytes.Clone(text), f.rootFor(codec), protectMsgpack, 0)
	}
	if len(dst)-start > maxText { // escapes and tags can make the text several times as long as the record
		return appendBase64(dst[:start], tagBase64, record), Raw
	}
	return dst, codec
}

// rootFor returns the part for a record of the given codec. A record of another codec than the table's has none.
func (f Form) rootFor(codec Codec) *layout.Part {
	if codec != f.Codec {
		return nil
	}
	return f.Root
}

// Encode is the inverse of Append. text must be valid JSON. An error names the cause and the field, but no value.
func (f Form) Encode(codec Codec, text []byte) (_ []byte, err error) {
	text = bytes.TrimSpace(text)
	switch codec {
	case JSON:
		text, err = rewrite(make([]byte, 0, len(text)+1), text, f.rootFor(codec), restoreJSON, 0)
	case Msgpack:
		text, err = rewrite(make([]byte, 0, len(text)+1), text, f.rootFor(codec), restoreMsgpack, 0)
	}
	if err != nil {
		return nil, err
	}
	return codec.Encode(text)
}

// Equal reports whether two records have the same text, apart from the order of members and the spelling of numbers and
// strings. Append has tagged the values whose spelling matters.
func (f Form) Equal(a, b []byte) bool {
	if bytes.Equal(a, b) {
		return true
	}
	var texts [2]jsontext.Value
	var codecs [2]Codec
	texts[0], codecs[0] = f.Append(nil, a)
	texts[1], codecs[1] = f.Append(nil, b)
	if codecs[0] != codecs[1] {
		return false
	}
	if bytes.Equal(texts[0], texts[1]) {
		return true
	}
	return texts[0].Canonicalize() == nil && texts[1].Canonicalize() == nil && bytes.Equal(texts[0], texts[1])
}

// A replacer returns the text that takes the place of value, which has the part p. If it returns nil, rewrite keeps a
// scalar, and descends into an object or an array.
type replacer func(value []byte, p *layout.Part, depth int) ([]byte, error)

// rewrite appends value with the replacements of replace.
func rewrite(dst, value []byte, p *layout.Part, replace replacer, depth int) ([]byte, error) {
	replacement, err := replace(value, p, depth)
	if replacement != nil || err != nil {
		return append(dst, replacement...), err
	}
	if (value[0] != '{' && value[0] != '[') || depth > maxDepth {
		return append(dst, value...), nil
	}
	if value[0] == '{' {
		return rewriteMembers(dst, value, p, replace, depth+1)
	}

	dst = append(dst, '[')
	elem := p.Elem()
	for _, element := range marshal.SplitJSON(value) {
		if dst, err = rewrite(dst, element, elem, replace, depth+1); err != nil {
			return dst, err
		}
		dst = append(dst, ',')
	}
	return append(bytes.TrimSuffix(dst, []byte(",")), ']'), nil
}

func rewriteMembers(dst, object []byte, p *layout.Part, replace replacer, depth int) ([]byte, error) {
	members, err := Members(object)
	if err != nil {
		return dst, err
	}
	dst = append(dst, '{')
	for i, m := range members {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(AppendString(dst, []byte(m.Name)), ':')
		if dst, err = rewrite(dst, m.Value, p.Member(m.Name), replace, depth); err != nil {
			return dst, inMember(m.Name, err)
		}
	}
	return append(dst, '}'), nil
}
