package tagged

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/residedb/reside/internal/table/layout"
)

// This file takes JSON apart and puts it together. Unlike package json, it preserves the order of members and the
// digits of numbers. Its input is valid JSON without surrounding space.

// A Member is a member of a JSON object.
type Member struct {
	Name  string
	Value []byte // JSON
}

// Members returns the members of object. It fails if that is another value, or has a name twice.
func Members(object []byte) (members []Member, _ error) {
	if object[0] != '{' {
		return nil, errors.New("want a JSON object")
	}
	all := split(object)
	members = make([]Member, 0, len(all)/2)
	seen := make(map[string]bool, 8) // a small map stays on the stack
	for pair := range slices.Chunk(all, 2) {
		text, err := Unquote(pair[0])
		if err != nil {
			return nil, err
		}
		name := string(text)
		if seen[name] {
			return nil, fmt.Errorf("%.100q occurs twice", name)
		}
		seen[name] = true
		members = append(members, Member{name, pair[1]})
	}
	return members, nil
}

// elements returns the elements of an array, and nil for any other value.
func elements(array []byte) [][]byte {
	if array[0] != '[' {
		return nil
	}
	return split(array)
}

// parts returns an iterator over the names and values in an object, or the elements of an array.
func parts(container []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for part, rest := layout.CutJSON(container[1:]); part != nil; part, rest = layout.CutJSON(rest) {
			if !yield(part) {
				return
			}
		}
	}
}

// split returns the results of parts.
func split(container []byte) [][]byte {
	return slices.AppendSeq(make([][]byte, 0, 16), parts(container))
}

// cutTag returns the tag and the content of value. ok is false unless value has the form of a tagged value.
func cutTag(value []byte) (tag string, content []byte, ok bool) {
	if value[0] != '{' {
		return "", nil, false
	}
	name, rest := layout.CutJSON(value[1:])
	if !bytes.HasPrefix(name, []byte(`"$`)) {
		return "", nil, false
	}
	content, rest = layout.CutJSON(rest)
	if another, _ := layout.CutJSON(rest); another != nil {
		return "", nil, false
	}
	return string(name[1 : len(name)-1]), content, true
}

func isNumber(value []byte) bool { return value[0] == '-' || ('0' <= value[0] && value[0] <= '9') }

// Unquote returns the text of a JSON string, which may alias it. It fails for any other value.
func Unquote(value []byte) ([]byte, error) {
	if value[0] != '"' {
		return nil, errors.New("want a string")
	}
	if bytes.IndexByte(value, '\\') < 0 {
		return value[1 : len(value)-1], nil
	}
	var text string
	if err := json.Unmarshal(value, &text); err != nil {
		return nil, err
	}

	// Package json silently replaces half of a surrogate pair.
	const replacement = string(utf8.RuneError)
	if n := strings.Count(text, replacement); n > 0 {
		source := strings.ToLower(string(value))
		if n > strings.Count(source, replacement)+strings.Count(source, `\ufffd`) {
			return nil, errors.New("a string has an invalid surrogate pair")
		}
	}
	return []byte(text), nil
}

// AppendString appends the JSON string for s, which must be UTF-8. It escapes only what JSON requires, so that grep
// finds the text.
func AppendString(dst, s []byte) []byte {
	dst = append(dst, '"')
	start := 0
	for i, c := range s {
		if c >= ' ' && c != '"' && c != '\\' {
			continue
		}
		dst = append(dst, s[start:i]...)
		start = i + 1
		if short := strings.IndexByte("\"\\\n\r\t", c); short >= 0 {
			dst = append(dst, '\\', `"\nrt`[short])
		} else {
			dst = fmt.Appendf(dst, `\u%04x`, c)
		}
	}
	return append(append(dst, s[start:]...), '"')
}

// Plain returns the text of a string or of a tagged scalar, without quotes or tag. It returns other JSON as it is, also
// if it is in base64.
func Plain(value []byte) []byte {
	tag, content, isTagged := cutTag(value)
	if isTagged && content[0] == '"' && tag != tagBase64 && tag != tagString && tag != tagKey {
		value = content
	}
	if text, err := Unquote(value); err == nil {
		return text
	}
	return value
}

// Fields is like Members, but returns nil unless value is an object without a tag.
func Fields(value []byte) []Member {
	if _, _, isTagged := cutTag(value); isTagged {
		return nil
	}
	members, _ := Members(value)
	return members
}

// Merge returns value with the members of patch, also in nested objects. Any other patch replaces the value.
func Merge(value, patch []byte) ([]byte, error) { return merge(value, bytes.TrimSpace(patch), 0) }

func merge(value, patch []byte, depth int) ([]byte, error) {
	if _, _, isTagged := cutTag(patch); isTagged || patch[0] != '{' {
		return patch, nil
	}
	tag, content, _ := cutTag(value)
	if tag == tagMap || (tag == tagJSON && bytes.HasPrefix(content, []byte(`"{`))) { // its other entries would be lost
		return nil, fmt.Errorf("the stored value has the tag %q; give all of it, with that tag", tag)
	}
	members := Fields(value)
	if members == nil {
		return patch, nil
	}
	if depth == maxDepth {
		return nil, errTooDeep
	}
	changes, err := Members(patch)
	if err != nil {
		return nil, err
	}
	for _, change := range changes {
		i := slices.IndexFunc(members, func(m Member) bool { return m.Name == change.Name })
		if i < 0 {
			members = append(members, change)
			continue
		}
		members[i].Value, err = merge(members[i].Value, change.Value, depth+1)
		if err != nil {
			return nil, inMember(change.Name, err)
		}
	}

	merged := []byte{'{'}
	for i, m := range members {
		if i > 0 {
			merged = append(merged, ',')
		}
		merged = append(AppendString(merged, []byte(m.Name)), ':')
		merged = append(merged, m.Value...)
	}
	return append(merged, '}'), nil
}
