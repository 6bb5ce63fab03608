package zset

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// A run is a sorted list of n strings in one allocation. It consists of n+1 offsets, followed by the strings. String i
// extends from offset i to offset i+1, so the first offset also determines n. A nil run is empty.
type run []byte

// offsetSize is the size of an offset in bytes.
const offsetSize = 4

// allocRun returns size bytes, whose capacity is that of the allocation.
func allocRun(size int) run { return slices.Grow(run(nil), size)[:size] }

// makeRun returns the run of list[0], list[stride], list[2*stride], and so on.
func makeRun(list [][]byte, stride int) run {
	n := len(list) / stride
	at := (n + 1) * offsetSize
	size := at
	for i := range n {
		size += len(list[i*stride])
	}

	r := allocRun(size)
	for i := range n {
		r.setOffset(i, at)
		at += copy(r[at:], list[i*stride])
	}
	r.setOffset(n, at)
	return r
}

func (r run) offset(i int) int    { return int(binary.LittleEndian.Uint32(r[i*offsetSize:])) }
func (r run) setOffset(i, at int) { binary.LittleEndian.PutUint32(r[i*offsetSize:], uint32(at)) }

// len returns the number of strings.
func (r run) len() int {
	if len(r) == 0 {
		return 0
	}
	return r.offset(0)/offsetSize - 1
}

// at returns string i.
func (r run) at(i int) []byte {
	both := binary.LittleEndian.Uint64(r[i*offsetSize:])
	start, end := uint32(both), both>>32
	return r[start:end:end]
}

// appendTo appends the strings with indexes in [from, to) to list.
func (r run) appendTo(list [][]byte, from, to int) [][]byte {
	for i := from; i < to; i++ {
		list = append(list, r.at(i))
	}
	return list
}

// slice returns a new run of the strings with indexes in [from, to).
func (r run) slice(from, to int) run {
	return makeRun(r.appendTo(make([][]byte, 0, lexFanout), from, to), 1)
}

// search returns the number of strings that are less than s, and reports whether the next one equals s.
func (r run) search(s []byte) (i int, found bool) {
	lo, hi := 0, r.len()
	for lo < hi {
		mid := int(uint(lo+hi) / 2)
		switch c := bytes.Compare(r.at(mid), s); {
		case c < 0:
			lo = mid + 1
		case c > 0:
			hi = mid
		default:
			return mid, true
		}
	}
	return lo, false
}

// insert inserts s at index i and returns the result, which uses the memory of r if it fits. s must not alias r.
func (r run) insert(i int, s []byte) run {
	if len(r) == 0 {
		return makeRun([][]byte{s}, 1)
	}
	n := r.len()
	at := r.offset(i)
	growth := offsetSize + len(s)
	var dst run
	if size := len(r) + growth; size <= cap(r) {
		dst = r[:size]
	} else {
		dst = allocRun(size + runHeadroom)[:size]
	}

	// The parts move from the last to the first, because dst may be r.
	table := (n + 1) * offsetSize
	copy(dst[at+growth:], r[at:])
	copy(dst[table+offsetSize:], r[table:at])
	copy(dst[at+offsetSize:], s)
	for k := n; k >= i; k-- {
		dst.setOffset(k+1, r.offset(k)+growth)
	}
	for k := range i + 1 {
		dst.setOffset(k, r.offset(k)+offsetSize)
	}
	return dst
}

// runHeadroom is the number of spare bytes that a run gets when it grows. It trades memory for fewer allocations.
const runHeadroom = 32

// remove removes string i and returns the result. That uses the memory of r, unless much of it would be unused.
func (r run) remove(i int) run {
	n := r.len()
	start := r.offset(i)
	end := r.offset(i + 1)
	loss := offsetSize + end - start
	for k := range i {
		r.setOffset(k, r.offset(k)-offsetSize)
	}
	for k := i; k < n; k++ {
		r.setOffset(k, r.offset(k+1)-loss)
	}
	table := n * offsetSize
	copy(r[table:], r[table+offsetSize:start])
	copy(r[start-offsetSize:], r[end:])
	r = r[:len(r)-loss]

	// The margin keeps alternating insertions and removals from reallocating.
	if unused := cap(r) - len(r); unused > len(r)/4+2*runHeadroom {
		return slices.Clone(r)
	}
	return r
}
