package records

import (
	"cmp"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/base/timetext"
	"github.com/residedb/reside/internal/table/tagged"
	"github.com/residedb/reside/internal/table/untyped"
)

// This file encodes the records of an import.

// A row is an encoded record of the input.
type row struct {
	Key, Value []byte
	Deadline   int64
	Checksum   string

	line       int
	hasExpires bool     // the line has the member, which may be null
	isUntagged bool     // see rowParser
	known      []string // the tokens of the mismatches that the exported record had
}

func (r row) record() untyped.Record {
	return untyped.Record{Key: r.Key, Deadline: r.Deadline, Value: r.Value, Checksum: r.Checksum}
}

// A rowParser encodes the lines of one export, or lines without a header.
type rowParser struct {
	shape string      // of the keys
	form  tagged.Form // in which the lines were written

	// isUntagged reports that release e8c63f24 has written the lines. It has other rules for tags, and lists no
	// mismatches.
	isUntagged bool
}

func (p rowParser) parse(members []tagged.Member) (r row, err error) {
	codec := p.form.Codec
	var value []byte
	for _, member := range members {
		switch member.Name {
		case "key":
			if string(member.Value) == "null" {
				return r, errors.New(`"key" is null; a filter must keep or drop the lines that have "schema"`)
			}
			r.Key, err = tagged.EncodeKey(p.shape, member.Value)
		case "value":
			value = member.Value
		case "codec":
			codec = tagged.Codec(tagged.Plain(member.Value))
		case "expires":
			r.hasExpires = true
			r.Deadline, err = parseDeadline(member.Value)
		case "checksum":
			r.Checksum = string(tagged.Plain(member.Value))
		case "mismatch":
			r.known = strings.Fields(string(tagged.Plain(member.Value)))
		default:
			err = errors.New(`a line has only "key", "value", "expires", "codec", "checksum" and "mismatch"`)
		}
		if err != nil {
			return r, fmt.Errorf("%.100q: %w", member.Name, err)
		}
	}
	if r.Key == nil || value == nil {
		return r, errors.New(`a line needs "key" and "value"`)
	}

	if p.isUntagged {
		r.Value, err = codec.Encode(value)
	} else {
		r.Value, err = p.form.Encode(codec, value)
	}
	if err != nil {
		return r, fmt.Errorf(`"value": %w`, err)
	}
	return r, untyped.CheckSize(r.record())
}

func parseDeadline(value []byte) (int64, error) {
	if string(value) == "null" {
		return 0, nil
	}
	t, err := timetext.Parse(string(tagged.Plain(value)))
	return max(t.UnixMilli(), 1), err // 0 would mean no TTL
}

// A keySet finds two lines with the same key. It takes 16 bytes for each line, whatever the size of its key.
type keySet []hashedKey

// A hashedKey has 96 bits of a key's hash, which make a collision among a billion keys less likely than 1 in 10^11.
type hashedKey struct {
	high      uint64
	low, line uint32
}

var keySeeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

func (s *keySet) add(key []byte, line int) {
	*s = append(*s, hashedKey{maphash.Bytes(keySeeds[0], key), uint32(maphash.Bytes(keySeeds[1], key)), uint32(line)})
}

// check returns an error for the first line whose key an earlier line has.
func (s keySet) check() error {
	slices.SortFunc(s, func(a, b hashedKey) int {
		return cmp.Or(cmp.Compare(a.high, b.high), cmp.Compare(a.low, b.low), cmp.Compare(a.line, b.line))
	})
	first := -1
	for i := 1; i < len(s); i++ {
		isRepeated := s[i].high == s[i-1].high && s[i].low == s[i-1].low
		if isRepeated && (first < 0 || s[i].line < s[first].line) {
			first = i
		}
	}
	if first < 0 {
		return nil
	}
	return fmt.Errorf("line %d: line %d has the same key", s[first].line, s[first-1].line)
}
