package tagged

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/base/timetext"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/table/tuple"
)

// This file converts JSON to MessagePack. Its input is valid JSON without surrounding space.

var errTooDeep = fmt.Errorf("the record has more than %d levels", maxDepth)

// encodeValue appends the MessagePack encoding of value.
func encodeValue(dst, value []byte, depth int) ([]byte, error) {
	tag, content, isTagged := cutTag(value)
	if isTagged && tag != tagMap {
		dst, err := encodeTagged(dst, tag, content)
		if err != nil {
			return dst, fmt.Errorf("%.20q: %w", tag, err)
		}
		return dst, nil
	}
	if value[0] != '{' && value[0] != '[' {
		it, err := parseScalar(value)
		return msgpack.AppendItem(dst, it), err
	}

	switch {
	case depth == maxDepth:
		return dst, errTooDeep
	case isTagged:
		return encodePairs(dst, content, depth+1)
	case value[0] == '{':
		return encodeObject(dst, value, depth+1)
	}
	n := 0
	for range marshal.SplitJSON(value) {
		n++
	}
	return encodeAll(msgpack.AppendHeader(dst, n, false), value, depth+1)
}

// encodeAll appends the elements of array.
func encodeAll(dst, array []byte, depth int) (_ []byte, err error) {
	for _, value := range marshal.SplitJSON(array) {
		if dst, err = encodeValue(dst, value, depth); err != nil {
			return dst, err
		}
	}
	return dst, nil
}

func encodeObject(dst, object []byte, depth int) ([]byte, error) {
	members, err := Members(object)
	if err != nil {
		return dst, err
	}
	dst = msgpack.AppendHeader(dst, len(members), true)
	for _, m := range members {
		dst, err = encodeValue(msgpack.AppendString(dst, m.Name), m.Value, depth)
		if err != nil {
			return dst, inMember(m.Name, err)
		}
	}
	return dst, nil
}

// inMember adds the name of a member to an error about its value.
func inMember(name string, err error) error {
	if err == errTooDeep { // its path would be long
		return err
	}
	return fmt.Errorf("%.100q: %w", name, err)
}

// encodePairs appends the map for the content of the tag $map.
func encodePairs(dst, content []byte, depth int) (_ []byte, err error) {
	errPairs := errors.New(`"$map": want an array of [key, value] pairs`)
	if content[0] != '[' {
		return dst, errPairs
	}
	pairs := elements(content)
	dst = msgpack.AppendHeader(dst, len(pairs), true)
	for _, pair := range pairs {
		if len(elements(pair)) != 2 {
			return dst, errPairs
		}
		if dst, err = encodeAll(dst, pair, depth); err != nil {
			return dst, err
		}
	}
	return dst, nil
}

func parseScalar(value []byte) (msgpack.Item, error) {
	switch value[0] {
	case 'n':
		return msgpack.Item{Kind: msgpack.Nil}, nil
	case 'f':
		return msgpack.Item{Kind: msgpack.Bool}, nil
	case 't':
		return msgpack.Item{Kind: msgpack.Bool, Bits: 1}, nil
	case '"':
		text, err := Unquote(value)
		return msgpack.Item{Kind: msgpack.String, Data: text}, err
	}

	// jq prints the floats -0.0 and 1e20 without a fraction.
	if !bytes.ContainsAny(value, ".eE") && string(value) != "-0" {
		if it, err := parseInt(string(value)); err == nil {
			return it, nil
		}
	}
	return parseFloat(string(value), 64)
}

func parseInt(text string) (msgpack.Item, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return msgpack.Item{Kind: msgpack.Int, Bits: uint64(n)}, nil
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return msgpack.Item{}, errors.New("want an integer of at most 64 bits")
	}
	return msgpack.Item{Kind: msgpack.Uint, Bits: n}, nil
}

func parseFloat(text string, bits int) (msgpack.Item, error) {
	x, err := strconv.ParseFloat(text, bits)
	if err != nil {
		return msgpack.Item{}, fmt.Errorf("want a number in the range of a float%d", bits)
	}
	if bits == 32 {
		return msgpack.Item{Kind: msgpack.Float32, Bits: uint64(math.Float32bits(float32(x)))}, nil
	}
	return msgpack.Item{Kind: msgpack.Float64, Bits: math.Float64bits(x)}, nil
}

// encodeTagged appends the scalar with the given tag and content.
func encodeTagged(dst []byte, tag string, content []byte) ([]byte, error) {
	if tag == tagExt {
		it, err := parseExtension(content)
		return msgpack.AppendItem(dst, it), err
	}
	text, err := textOf(content)
	if err != nil {
		return dst, err
	}

	it := msgpack.Item{Kind: msgpack.Bytes}
	switch tag {
	case tagTime:
		t, err := parseTime(text)
		return msgpack.AppendTime(dst, t), err
	case tagBytes:
		it.Data = []byte(text)
	case tagUUID:
		it.Data, err = tuple.ParseHex(text, 16)
	case tagBase64:
		it.Data, err = decodeBase64(content)
	case tagString:
		it.Kind = msgpack.String
		it.Data, err = decodeBase64(content)
	case tagInt:
		it, err = parseInt(text)
	case tagFloat:
		it, err = parseFloat(text, 64)
	case tagFloat32:
		it, err = parseFloat(text, 32)
	default:
		err = errors.New(`unknown tag; write a map with only this key as {"$map":[[key, value]]}`)
	}
	return msgpack.AppendItem(dst, it), err
}

func parseExtension(content []byte) (msgpack.Item, error) {
	errExtension := errors.New("want a type from -128 to 127, and data in base64")
	typeAndData := elements(content)
	if len(typeAndData) != 2 {
		return msgpack.Item{}, errExtension
	}
	id, err := strconv.ParseInt(string(typeAndData[0]), 10, 8)
	if err != nil {
		return msgpack.Item{}, errExtension
	}
	data, err := decodeBase64(typeAndData[1])
	return msgpack.Item{Kind: msgpack.Extension, Type: int8(id), Data: data}, err
}

// textOf returns the text of a string or a number.
func textOf(value []byte) (string, error) {
	if isNumber(value) {
		return string(value), nil
	}
	text, err := Unquote(value)
	return string(text), err
}

func decodeBase64(value []byte) ([]byte, error) {
	text, err := Unquote(value)
	if err != nil {
		return nil, err
	}
	data, err := base64.StdEncoding.AppendDecode([]byte{}, text)
	if err != nil {
		return nil, errors.New("want base64")
	}
	return data, nil
}

// parseTime parses a time with its zone, or a date, which stands for midnight in UTC. Its error has no value.
func parseTime(text string) (time.Time, error) {
	if t, ok := parseDate(text); ok {
		return t, nil
	}
	t, err := timetext.Parse(text)
	if err != nil {
		return t, errors.New("want a date, or a time with its zone, such as 2026-11-29T12:00:00Z")
	}
	return t, nil
}

func parseDate(text string) (_ time.Time, ok bool) {
	t, err := time.Parse(time.DateOnly, strings.TrimSpace(text))
	return t, err == nil
}
