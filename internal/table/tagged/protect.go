package tagged

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/table/layout"
)

// This file has the replacers of a Form. Those that protect tag the values which an editor would change. Those that
// restore remove these tags, and undo the changes that the type of a field shows.

// mayHaveWholeFloat reports whether text, the JSON form of MessagePack, may have a float without a fraction.
func mayHaveWholeFloat(text []byte) bool {
	return bytes.Contains(text, []byte(".0")) || bytes.Contains(text, []byte("e+"))
}

// protectMsgpack tags a float that would come back as an integer.
func protectMsgpack(value []byte, p *layout.Part, depth int) ([]byte, error) {
	if !isNumber(value) {
		return rewriteTagged(value, p, protectMsgpack, depth)
	}
	isWhole := bytes.HasSuffix(value, []byte(".0")) || bytes.Contains(value, []byte("e+"))
	isRestored := p.Class() == layout.Float && string(value) != "-0.0" // JavaScript drops that sign
	if !isWhole || isRestored {
		return nil, nil
	}
	return appendTagged(nil, tagFloat, string(value)), nil
}

// restoreMsgpack gives a number or a time the form of its field.
func restoreMsgpack(value []byte, p *layout.Part, depth int) ([]byte, error) {
	switch class := p.Class(); {
	case class == layout.Float && isNumber(value) && isInteger(value):
		return append(bytes.Clone(value), ".0"...), nil
	case class == layout.Integer && isNumber(value):
		return asInteger(value), nil
	case value[0] == '{':
		if err := checkTagIsAlone(value, isMsgpackTag); err != nil {
			return nil, err
		}
	case class == layout.Time && value[0] == '"':
		return append(append([]byte(`{"`+tagTime+`":`), value...), '}'), nil
	}
	return rewriteTagged(value, p, restoreMsgpack, depth)
}

// checkTagIsAlone returns an error if object has a tag and other members. An editor has then set a field of the value
// that the tag stands for, and the tag would be stored as a name.
func checkTagIsAlone(object []byte, isTag func(name string) bool) error {
	if !bytes.Contains(object, []byte(`"$`)) {
		return nil
	}
	members, _ := Members(object) // rewrite reports an error
	for _, m := range members {
		if isTag(m.Name) && len(members) > 1 {
			return fmt.Errorf("the tag %q has other members beside it; change the value within the tag", m.Name)
		}
	}
	return nil
}

func isJSONTag(name string) bool { return name == tagJSON }

// rewriteTagged is a replacer for the tagged values of MessagePack, whose content rewrite must not take for a member. It
// applies replace to the entries of a $map.
func rewriteTagged(value []byte, p *layout.Part, replace replacer, depth int) ([]byte, error) {
	tag, content, isTagged := cutTag(value)
	if !isTagged {
		return nil, nil
	}
	pairs := elements(content)
	if tag != tagMap || len(pairs) == 0 || depth > maxDepth {
		return value, nil
	}
	out := []byte(`{"` + tagMap + `":[`)
	for _, pair := range pairs {
		keyAndValue := elements(pair)
		if len(keyAndValue) != 2 { // Codec.Encode reports it
			return value, nil
		}
		var err error
		if out, err = rewrite(append(out, '['), keyAndValue[0], nil, replace, depth+1); err != nil {
			return nil, err
		}
		if out, err = rewrite(append(out, ','), keyAndValue[1], p.Elem(), replace, depth+1); err != nil {
			return nil, err
		}
		out = append(out, "],"...)
	}
	return append(out[:len(out)-1], "]}"...), nil
}

func isInteger(number []byte) bool { return !bytes.ContainsAny(number, ".eE") }

// asInteger returns the integer that equals a number such as 30.0, or nil. Python writes the result of a division so.
func asInteger(number []byte) []byte {
	if isInteger(number) {
		return nil
	}
	x, err := strconv.ParseFloat(string(number), 64)
	if err != nil || x != math.Trunc(x) || math.Abs(x) >= maxExactInt {
		return nil
	}
	return strconv.AppendInt(nil, int64(x), 10)
}

// protectJSON puts a value of a JSON record into a string if an editor would change what the program reads.
func protectJSON(value []byte, p *layout.Part, depth int) ([]byte, error) {
	isOpaque := p.Class() == layout.Opaque // the program may see the text itself
	isSafe := true
	switch {
	case value[0] == '"':
		isSafe = isSafeString(value, isOpaque)
	case isNumber(value):
		isSafe = isStableNumber(value) || (p.Class() == layout.Float && string(value) != "-0")
	case value[0] == '[':
		isSafe = depth < maxDepth
	case value[0] == '{':
		isSafe = depth < maxDepth && isSafeObject(value, isOpaque)
	}
	if isSafe {
		return nil, nil
	}
	return appendTagged(nil, tagJSON, string(value)), nil
}

// isStableNumber reports whether all editors write number as it is. They differ in when and how they write an exponent.
func isStableNumber(number []byte) bool {
	x, err := strconv.ParseFloat(string(number), 64)
	if err != nil || math.Abs(x) > maxExactInt || math.Abs(x) < 1e-4 {
		return string(number) == "0"
	}
	return strconv.FormatFloat(x, 'f', -1, 64) == string(number)
}

// isSafeString reports whether restoreJSON gives back the text of value or, if isOpaque is set, its spelling.
func isSafeString(value []byte, isOpaque bool) bool {
	if bytes.IndexByte(value, '\\') < 0 {
		return true
	}
	text, err := Unquote(value)
	return err == nil && (!isOpaque || bytes.Equal(AppendString(nil, text), value))
}

// isSafeObject reports whether object keeps its names, none of which is a tag.
func isSafeObject(object []byte, isOpaque bool) bool {
	members, err := Members(object)
	if err != nil || slices.ContainsFunc(members, func(m Member) bool { return isJSONTag(m.Name) }) {
		return false
	}
	if !isOpaque {
		return true
	}
	for name := range marshal.SplitJSON(object) {
		_, err := strconv.ParseUint(string(name[1:len(name)-1]), 10, 32)
		isMoved := err == nil && len(members) > 1 // JavaScript puts such names first, and sorts them
		if isMoved || !isSafeString(name, true) {
			return false
		}
	}
	return true
}

var errNotJSON = errors.New(`"` + tagJSON + `": want a string that holds JSON`)

// restoreJSON is the inverse of protectJSON.
func restoreJSON(value []byte, p *layout.Part, _ int) ([]byte, error) {
	if tag, content, _ := cutTag(value); tag == tagJSON {
		text, err := Unquote(content)
		if err != nil || !json.Valid(text) {
			return nil, errNotJSON
		}
		return text, nil
	}
	if value[0] == '{' {
		return nil, checkTagIsAlone(value, isJSONTag)
	}
	if isNumber(value) && p.Class() == layout.Integer {
		return asInteger(value), nil
	}
	if value[0] != '"' {
		return nil, nil
	}

	text, err := Unquote(value)
	if err != nil {
		return nil, err
	}
	if p.Class() == layout.Time && new(time.Time).UnmarshalText(text) != nil {
		t, err := parseTime(string(text))
		return AppendString(nil, t.AppendFormat(nil, time.RFC3339Nano)), err
	}
	return AppendString(nil, text), nil
}
