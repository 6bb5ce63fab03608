package rdbfile

import (
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
)

var zsetType = dataType{
	name: "zset", parts: 2,
	reads: []layout{
		typeZSet:         counted(func(v *value) { scoredMember(v, (*input).scoreText) }),
		typeZSet2:        counted(func(v *value) { scoredMember(v, (*input).scoreBits) }),
		typeZSetZiplist:  packed{walkZiplist, 2, packedMember},
		typeZSetListpack: packed{walkListpack, 2, packedMember},
	},
	writes: typeZSet2, element: (*encoder).member,
}

// scoredMember decodes a member that is followed by its score. The callback read decodes the score.
func scoredMember(v *value, read func(*input) (score float64, ok bool)) {
	v.first = append(v.first[:0], v.in.str()...)
	at := v.in.offset()
	score, ok := read(v.in)
	if !ok {
		v.in.corruptAt(at, "sorted set score is not a number")
		return
	}
	v.member(v.first, score)
}

// scoreBits reads a score stored as an 8-byte float. ok is false for NaN.
func (in *input) scoreBits() (score float64, ok bool) {
	if b := in.take(8); b != nil {
		score = math.Float64frombits(binary.LittleEndian.Uint64(b))
	}
	return score, !math.IsNaN(score)
}

// scoreText reads a score stored as text, as in old RDB versions. ok is false if it is not a number.
func (in *input) scoreText() (score float64, ok bool) {
	switch n := in.byte(); n {
	case 253:
		return 0, false
	case 254:
		return math.Inf(1), true
	case 255:
		return math.Inf(-1), true
	default:
		return parseScore(in.take(uint64(n)))
	}
}

func parseScore(b []byte) (float64, bool) {
	f, err := strconv.ParseFloat(string(b), 64)
	return f, err == nil && !math.IsNaN(f)
}

func packedMember(v *value, at int64, words *[3][]byte) {
	score, ok := parseScore(words[1])
	if !ok {
		v.in.corruptAt(at, "score of a sorted set member is not a number")
		return
	}
	v.member(words[0], score)
}

// member passes the decoded sorted set member m and its score to v's destination.
func (v *value) member(m []byte, score float64) {
	binary.BigEndian.PutUint64(v.number[:], math.Float64bits(score))
	v.parts[0] = m
	v.parts[1] = v.number[:]
	v.put(v.parts[:2]...)
}

// member encodes one sorted set member. parts holds the member and the bits of its score.
func (e *encoder) member(parts [][]byte) error {
	if len(parts[1]) != 8 {
		return fmt.Errorf("%w: sorted set score has %d bytes, expected 8", ErrInvalid, len(parts[1]))
	}
	e.str(parts[0])
	e.buf = binary.LittleEndian.AppendUint64(e.buf, binary.BigEndian.Uint64(parts[1]))
	return nil
}
