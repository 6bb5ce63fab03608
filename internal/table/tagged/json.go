package tagged

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/marshal"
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
	members = make([]Member, 0, 8)
	seen := make(map[string]bool, 8) // a small map stays on the stack
	for key, value := range marshal.SplitJSON(object) {
		text, err := Unquote(key)
		if err != nil {
			return nil, err
		}
		name := string(text)
		if seen[name] {
			return nil, fmt.Errorf("%.100q occurs twice", name)
		}
		seen[name] = true
		members = append(members, Member{name, value})
	}
	return members, nil
}

// elements returns the elements of an array, and nil for any other value.
func elements(array []byte) [][]byte {
	if array[0] != '[' {
		return nil
	}
	all, _ := marshal.SplitArray(array)
	return all
}

// cutTag returns the tag and the content of value. ok is false unless value has the form of a tagged value.
func cutTag(value []byte) (tag string, content []byte, ok bool) {
	if value[0] != '{' || !bytes.HasPrefix(bytes.TrimSpace(value[1:]), []byte(`"$`)) {
		return "", nil, false
	}
	for name, member := range marshal.SplitJSON(value) {
		if content != nil {
			return "", nil, false
		}
		tag = string(name[1 : len(name)-1])
		content = member
	}
	return tag, content, true
}

func isNumber(value []byte) bool { return value[0] == '-' || ('0' <= value[0] && value[0] <= '9') }

// Unquote returns the text of a JSON string, which may alias it. It fails for any other value.
func Unquote(value []byte) ([]byte, error) {
	if value[0] != '"' {
		return nil, errors.New("want a string")
	}
	text, err := marshal.UnquoteJSON(value)
	if err != nil {
		return nil, errors.New("a string has an invalid surrogate pair")
	}
	return text, nil
}

// AppendString appends the JSON string for s, which must be UTF-8. It escapes only what JSON requires, so that grep
// finds the text. The checksums in exports depend on its escapes, which are not those of jsontext.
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
