package repl

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
)

// replIDs is the history that a content is of, and those that have led to it. It stands in bookmarks as
// MessagePack.
type replIDs struct {
	ID      string     `msgpack:"-"`
	Former  []formerID `msgpack:"former,omitempty"`  // the newest first
	Part    Part       `msgpack:"part"`              // that the content is of its primary's
	Strayed bool       `msgpack:"strayed,omitempty"` // the content is not what the stream has led to

	Wrote     Write     `msgpack:"wrote"`
	Signature signature `msgpack:"signature"`
	Source    string    `msgpack:"source,omitempty"`    // the primary that the store has a claim on, see Link.Claim
	Floor     int64     `msgpack:"floor,omitempty"`     // see Ancestry
	Confirmed bool      `msgpack:"confirmed,omitempty"` // see Ancestry
	Idle      bool      `msgpack:"idle,omitempty"`      // the stream has ended; only the guard needs the lineage

	generated bool   // here, since the start
	announced bool   // to a replica
	source    string // Source before the store started as a primary, for retract
}

// formerID is a history that has ended here.
type formerID struct {
	ID      string `msgpack:"id"`
	End     int64  `msgpack:"end"`               // up to which it is this one, or nowhere
	Restart bool   `msgpack:"restart,omitempty"` // has ended it, so what is behind the end was lost
	Last    int64  `msgpack:"last,omitempty"`    // End before it became nowhere
}

// reached returns the offset up to which the store received the history.
func (f formerID) reached() int64 { return max(f.End, f.Last) }

// noOffset is the end of a history from which no replica can go on.
const noOffset = -1

// maxFormerIDs is how many histories are remembered.
const maxFormerIDs = 16

// IDLength is that of an id, in hexadecimal digits.
const IDLength = 40

func newID() string {
	var b [IDLength / 2]byte
	_, _ = rand.Read(b[:])
	return hex.EncodeToString(b[:])
}

// A signature begins each id that a store draws, so that after a restart it recognizes an id that it did not save.
type signature struct {
	Node  uint32 `msgpack:"node"`  // random, and drawn again at a full sync; 0 before the first id
	Epoch uint16 `msgpack:"epoch"` // the number of promotions and confirmations since then
}

// The numbers of digits that a signature's Node, and all of it, take in an id.
const (
	nodeDigits      = 8
	signatureDigits = 12
)

func newSignature() signature {
	var b [4]byte
	_, _ = rand.Read(b[:])
	return signature{Node: binary.BigEndian.Uint32(b[:]) | 1}
}

func (s signature) newID() string {
	return fmt.Sprintf("%08x%04x", s.Node, s.Epoch) + newID()[signatureDigits:]
}

// sameSigner reports whether id was drawn by the store that drew own, and not in an earlier epoch.
func sameSigner(id, own string) bool {
	return len(id) == IDLength && id[:nodeDigits] == own[:nodeDigits] && id[:signatureDigits] >= own[:signatureDigits]
}

// rename goes on under another id from an offset on.
func (l *replIDs) rename(id string, offset int64) {
	if len(l.Former) >= maxFormerIDs {
		l.Floor = max(l.Floor, l.Former[maxFormerIDs-1].reached())
	}
	l.Former = slices.Insert(l.Former[:min(len(l.Former), maxFormerIDs-1)], 0, formerID{ID: l.ID, End: offset})
	l.ID, l.generated, l.announced = id, false, false
}

// branch begins a history of the store's own. Replicas cannot go on into it if the content has strayed.
func (l *replIDs) branch(offset int64) {
	if l.Signature.Node == 0 {
		l.Signature = newSignature()
	}
	l.rename(l.Signature.newID(), offset)
	if l.generated = true; l.Strayed {
		for i, f := range l.Former {
			l.Former[i].End, l.Former[i].Last = noOffset, f.reached()
		}
	}
	l.Strayed = false
}

// retract takes back the history that a restart has begun, if no replica knows it, so that a replica whose store was
// opened as a primary can resume. The claim returns too, unless the store has changed since.
func (l *replIDs) retract(offset int64) (end int64) {
	if !l.generated || l.announced || len(l.Former) == 0 || !l.Former[0].Restart || l.Former[0].End == noOffset {
		return offset
	}
	f := l.Former[0]
	if l.Wrote.ID != l.ID {
		l.Source = l.source
	}
	l.ID, l.Former, l.generated, l.Strayed = f.ID, l.Former[1:], false, f.End != offset
	return f.End
}

// find says what is known of a history, when the stream is at an offset.
func (l *replIDs) find(id string, offset int64) (f formerID, known bool) {
	if id == l.ID {
		return formerID{ID: id, End: offset}, true
	}
	if i := slices.IndexFunc(l.Former, func(f formerID) bool { return f.ID == id }); i >= 0 {
		return l.Former[i], true
	}
	return f, false
}
