package propagate

import (
	"encoding/binary"
	"math"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/wire"
)

func (w *Writer) zsetPut(ef *effect.Effect) error {
	if len(ef.Ints) != len(ef.Blobs) {
		return malformed(ef)
	}
	scores := ef.Ints
	w.inBatches(ef.Blobs, 1, func(members [][]byte) {
		w.command(1+2*len(members), "ZADD")
		w.arg(ef.Key)
		for i, m := range members {
			w.member(m, uint64(scores[i]))
		}
		scores = scores[len(members):]
	})
	return nil
}

// member writes the score and the member m as arguments of ZADD. score holds the bits of a float64.
func (w *Writer) member(m []byte, score uint64) {
	var text [32]byte
	w.arg(wire.AppendDouble(text[:0], math.Float64frombits(score)))
	w.arg(m)
}

func (w *Writer) zsetRemoveRange(ef *effect.Effect) error {
	w.command(3, "ZREMRANGEBYRANK")
	w.arg(ef.Key)
	w.number(ef.Ints[0])
	w.number(ef.Ints[1])
	return nil
}

// encodeZSet writes the ZADD commands that create a sorted set. The effect's blobs alternate between members and
// 8-byte scores.
func (w *Writer) encodeZSet(ef *effect.Effect) error {
	for i := 1; i < len(ef.Blobs); i += 2 {
		if len(ef.Blobs[i]) != 8 {
			return malformed(ef)
		}
	}
	w.inBatches(ef.Blobs, 2, func(parts [][]byte) {
		w.command(1+len(parts), "ZADD")
		w.arg(ef.Key)
		for i := 0; i < len(parts); i += 2 {
			w.member(parts[i], binary.BigEndian.Uint64(parts[i+1]))
		}
	})
	return nil
}
