package vfstest

import (
	"math/rand/v2"
	"slices"
)

// A node models a file: the bytes that programs see, and the bytes that are durable.
//
//	disk   ▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓         at the last sync
//	data   ▓▓▓▓▓▓▓▓▓▓▓▓░░░░░░░░░░░░░░░░  now: truncated and then appended to
//	       0          kept
//
// The two slices share memory with each other and with copies of the node, so bytes are never overwritten. An
// append after a truncation reallocates.
type node struct {
	inode uint64
	data  []byte
	disk  []byte
	kept  int    // length of the common prefix of data and disk
	doubt []span // ranges whose sync failed, in order; no later sync makes them durable
}

// span is a half-open range of byte offsets.
type span struct{ from, to int }

func (n *node) copy() *node {
	return &node{n.inode, slices.Clip(n.data), n.disk, n.kept, slices.Clone(n.doubt)}
}

func (n *node) readAt(b []byte, at int64) int {
	if at >= int64(len(n.data)) {
		return 0
	}
	return copy(b, n.data[at:])
}

func (n *node) truncate(size int) {
	n.data = n.data[:size:size]
	n.kept = min(n.kept, size)
	for i := len(n.doubt) - 1; i >= 0 && n.doubt[i].to > size; i-- {
		n.doubt[i].to = size
		if n.doubt[i].from >= size {
			n.doubt = n.doubt[:i]
		}
	}
}

func (n *node) sync() {
	n.disk = n.data
	n.kept = len(n.data)
}

// syncFailed simulates a failed fsync: the system marks the unsynced bytes as clean and never writes them again.
func (n *node) syncFailed() {
	for i := len(n.doubt) - 1; i >= 0 && n.doubt[i].from >= n.kept; i-- {
		n.doubt = n.doubt[:i] // the new range includes it
	}
	if n.kept < len(n.data) {
		n.doubt = append(n.doubt, span{n.kept, len(n.data)})
	}
}

// afterCrash returns the file's contents after a simulated power failure.
func (n *node) afterCrash(rng *rand.Rand) []byte {
	if n.kept == len(n.data) && n.kept == len(n.disk) && len(n.doubt) == 0 {
		return n.data
	}
	switch rng.IntN(4) {
	case 0: // nothing since the last sync survives
		return n.disk
	case 1: // everything survives
		return n.data
	case 2: // torn write
		return n.data[:n.length(rng, len(n.data))]
	default: // blocks were written partially and out of order
		out := make([]byte, n.length(rng, max(len(n.data), len(n.disk))))
		copy(out, n.disk)
		copy(out, n.data)
		n.garble(rng, out, append(slices.Clip(n.doubt), span{n.kept, len(out)}))
		return out
	}
}

// length returns a random file length after a crash, between the length of the durable prefix and limit.
func (n *node) length(rng *rand.Rand, limit int) int {
	durable := n.kept
	for i := len(n.doubt) - 1; i >= 0 && n.doubt[i].to >= durable; i-- {
		durable = min(durable, n.doubt[i].from)
	}
	return durable + rng.IntN(limit-durable+1)
}

// garble simulates interrupted writes to the given spans of out. Each block randomly holds the new data, the old
// data, zeros or garbage.
func (n *node) garble(rng *rand.Rand, out []byte, spans []span) {
	block := [...]int{1 + rng.IntN(16), 512, 4096}[rng.IntN(3)]
	for _, s := range spans {
		for at := s.from; at < min(s.to, len(out)); at += block - at%block {
			piece := out[at:min(at-at%block+block, s.to, len(out))]
			switch rng.IntN(4) {
			case 0: // keep the new data
			case 1:
				copy(piece, n.disk[min(at, len(n.disk)):])
			case 2:
				clear(piece)
			default:
				for i := range piece {
					piece[i] = byte(rng.Uint32())
				}
			}
		}
	}
}
