package protocol

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// The ID of a cluster holds the facts about its bootstrap that nodes of every version must store and pass on:
//
//	Unix time (32 bits), random (27 bits), source (4 bits), 0 (1 bit)
//
// The source is the position in Founders, counted from 1, of the node that provides the initial data, or 0. The
// directories of releases up to 342697c6 have a random odd ID instead.
const (
	idTimeShift   = 32
	idRandomShift = 5
	idSourceShift = 1
	idSourceMask  = 1<<(idRandomShift-idSourceShift) - 1
)

// SetNewID gives c the ID of a cluster that is bootstrapped now. source is 0, or one of the first MaxCopies initial
// nodes.
func (c *Cluster) SetNewID(r *rand.Rand, now time.Time, source NodeID) {
	random := 1 + r.Uint64N(1<<(idTimeShift-idRandomShift)-1) // the ID 0 means no cluster
	position := uint64(slices.Index(c.Founders, source) + 1)
	c.ID = uint64(now.Unix())<<idTimeShift | random<<idRandomShift | position<<idSourceShift
}

// Source returns the initial node that provides the data from a backup, or 0 if all of them start empty.
func (c *Cluster) Source() NodeID {
	position := int(c.ID >> idSourceShift & idSourceMask)
	if c.ID%2 == 1 || position == 0 || position > len(c.Founders) {
		return 0
	}
	return c.Founders[position-1]
}

// Before reports whether c was bootstrapped before other. All nodes agree on the order, even if a clock was wrong.
func (c *Cluster) Before(other *Cluster) bool {
	// An odd ID has no time, and is older than all others.
	return cmp.Or(cmp.Compare(other.ID%2, c.ID%2), cmp.Compare(c.ID, other.ID)) < 0
}
