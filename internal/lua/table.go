package lua

import (
	"math"
	"math/bits"
	"unsafe"
)

// A table is a Lua 5.1 table. It has an array part for the integer keys from 1, and a hash part, a chained scatter
// table with Brent's variation, for the rest. It grows, places keys and computes its length exactly as C Lua does,
// because scripts can observe this in the order of pairs, in cjson.encode, and in the length of tables with holes.
type table struct {
	array    []value
	nodes    []node // the length is zero or a power of two
	free     int    // all nodes from this index on are in use
	meta     *table
	heap     *heap
	readOnly bool
	seen     uint16 // epoch of the last memory measurement that counted it
}

// A node is an entry of the hash part. Its key is kept when the value is set to nil, so that next can continue from
// it.
type node struct {
	key, val value
	next     int32 // offset of the next node in the chain; 0 ends the chain
}

const nodeSize = int(unsafe.Sizeof(node{}))

func (t *table) hashOf(k *str) uint32 {
	if !k.hashed {
		t.heap.in.hash(k)
	}
	return k.cachedHash
}

// scanned counts the work of a loop over the slots of t toward the next cancellation check, once every 256
// iterations. i is the loop index.
func (t *table) scanned(i int) {
	if uint8(i) == 255 {
		t.spendBlock()
	}
}

// spendBlock counts the work of scanning 256 table slots toward the next cancellation check. It is a separate
// function so that its caller, t.scanned, can be inlined.
//
//go:noinline
func (t *table) spendBlock() { t.heap.in.spend(128) }

func (t *table) getStr(k *str) value {
	if len(t.nodes) == 0 {
		return value{}
	}
	h := t.hashOf(k)
	i := int(h) & (len(t.nodes) - 1)
	for {
		n := &t.nodes[i]
		if n.key.bits == kindString {
			if o := n.key.str(); o == k || (o.cachedHash == h && t.heap.in.equalStrings(o.text, k.text)) {
				return n.val
			}
		}
		if n.next == 0 {
			return value{}
		}
		t.heap.in.spend(1) // a script can choose keys that all collide
		i += int(n.next)
	}
}

func (t *table) getInt(i int) value {
	if uint(i-1) < uint(len(t.array)) {
		return t.array[i-1]
	}
	if len(t.nodes) == 0 {
		return value{}
	}
	if n := t.find(number(float64(i))); n != nil {
		return n.val
	}
	return value{}
}

func (t *table) get(k value) value {
	switch {
	case k.bits == kindString:
		return t.getStr(k.str())
	case k.isNumber():
		if i := int(k.float()); uint(i-1) < uint(len(t.array)) && float64(i) == k.float() {
			return t.array[i-1]
		}
	}
	if n := t.find(k); n != nil {
		return n.val
	}
	return value{}
}

// find returns the hash node for k, or nil if there is none.
func (t *table) find(k value) *node {
	if len(t.nodes) == 0 || k.isNil() {
		return nil
	}
	for i := t.mainPosition(k); ; i += int(t.nodes[i].next) {
		if n := &t.nodes[i]; t.heap.in.rawEqual(n.key, k) {
			return n
		} else if n.next == 0 {
			return nil
		}
		t.heap.in.spend(1)
	}
}

// mainPosition returns the index of the node that k hashes to.
func (t *table) mainPosition(k value) int {
	size := uint32(len(t.nodes))
	odd := (size - 1) | 1
	switch {
	case k.isNumber():
		f := k.float()
		if f == 0 {
			return 0
		}
		b := math.Float64bits(f)
		return int((uint32(b) + uint32(b>>32)) % odd)
	case k.bits == kindString:
		return int(t.hashOf(k.str()) & (size - 1))
	case k.bits < kindString:
		return int(uint32(k.bits-kindFalse) & (size - 1))
	}
	return int(uint32(uintptr(k.ptr)>>4) % odd)
}

func (t *table) setStr(k *str, v value) { t.set(text(k), v) }

// replace sets t[k] = v and returns true if k already has a non-nil value. Otherwise it returns false and changes
// nothing.
func (t *table) replace(k *str, v value) bool {
	if len(t.nodes) == 0 {
		return false
	}
	h := t.hashOf(k)
	i := int(h) & (len(t.nodes) - 1)
	for {
		n := &t.nodes[i]
		if n.key.bits == kindString {
			if o := n.key.str(); o == k || (o.cachedHash == h && t.heap.in.equalStrings(o.text, k.text)) {
				if n.val.isNil() {
					return false
				}
				n.val = v
				return true
			}
		}
		if n.next == 0 {
			return false
		}
		t.heap.in.spend(1)
		i += int(n.next)
	}
}

func (t *table) setInt(i int, v value) {
	if uint(i-1) < uint(len(t.array)) {
		t.array[i-1] = v
		return
	}
	t.set(number(float64(i)), v)
}

// set sets t[k] = v. k must not be nil or NaN.
func (t *table) set(k, v value) {
	if k.isNumber() {
		if i := int(k.float()); uint(i-1) < uint(len(t.array)) && float64(i) == k.float() {
			t.array[i-1] = v
			return
		}
	}
	if n := t.find(k); n != nil {
		n.val = v
		return
	}
	t.newKey(k, v)
}

// newKey inserts key, which must not be in t, with its value. If the node that key hashes to holds a key that hashes
// elsewhere, that one moves to a free node and key takes its place. In any other collision, key gets a free node.
// newKey rehashes if no node is free.
func (t *table) newKey(key, value value) {
	if len(t.nodes) == 0 {
		t.rehash(key)
		t.set(key, value)
		return
	}
	at := t.mainPosition(key)
	if mp := &t.nodes[at]; !mp.val.isNil() {
		free := t.freePos()
		if free < 0 {
			t.rehash(key)
			t.set(key, value)
			return
		}
		if home := t.mainPosition(mp.key); home != at {
			for home+int(t.nodes[home].next) != at {
				t.heap.in.spend(1)
				home += int(t.nodes[home].next)
			}
			t.nodes[home].next = int32(free - home)
			t.nodes[free] = *mp
			if mp.next != 0 {
				t.nodes[free].next += int32(at - free)
			}
			*mp = node{}
		} else {
			if mp.next != 0 {
				t.nodes[free].next = int32(at + int(mp.next) - free)
			} else {
				t.nodes[free].next = 0
			}
			mp.next = int32(free - at)
			at = free
		}
	}
	t.nodes[at].key = key
	t.nodes[at].val = value
}

func (t *table) freePos() int {
	for t.free > 0 {
		t.scanned(t.free)
		t.free--
		if t.nodes[t.free].key.isNil() {
			return t.free
		}
	}
	return -1
}

// arrayIndex returns k as an int if it is an integer that can be stored in the array part, and 0 otherwise.
func arrayIndex(k value) int {
	if k.isNumber() {
		if f := k.float(); f >= 1 && f <= 1<<26 && f == math.Trunc(f) {
			return int(f)
		}
	}
	return 0
}

// rehash resizes t to hold its current keys plus one new key, extra. The array part gets the largest power-of-two
// size that is more than half full.
func (t *table) rehash(extra value) {
	var counts [27]int // keys k with 2^(i-1) < k <= 2^i
	ints := 0
	all := 1
	count := func(k value) {
		if i := arrayIndex(k); i > 0 {
			counts[bits.Len(uint(i-1))]++
			ints++
		}
	}
	for i, v := range t.array {
		t.scanned(i)
		if !v.isNil() {
			counts[bits.Len(uint(i))]++
			ints++
			all++
		}
	}
	for i := range t.nodes {
		t.scanned(i)
		if !t.nodes[i].val.isNil() {
			count(t.nodes[i].key)
			all++
		}
	}
	count(extra)
	size := 0
	in := 0
	sum := 0
	power := 1
	for i := 0; power/2 < ints && i < len(counts); i++ {
		sum += counts[i]
		if counts[i] > 0 && sum > power/2 {
			size = power
			in = sum
		}
		if sum == ints {
			break
		}
		power *= 2
	}
	t.resize(size, all-in)
}

// resize sets the sizes of the array and hash parts and reinserts the entries. If the script is canceled or runs
// out of memory meanwhile, t is unchanged.
func (t *table) resize(array, hash int) {
	if hash > 0 {
		hash = 1 << bits.Len(uint(hash-1))
	}
	t.heap.charge(max(array-len(t.array), 0)*valueSize + hash*nodeSize)
	var nodes []node
	if hash > 0 {
		nodes = make([]node, hash)
	}
	if len(t.nodes) == 0 && array == len(t.array) { // no entry moves
		t.nodes = nodes
		t.free = hash
		return
	}
	next := table{array: t.array, nodes: nodes, free: hash, heap: t.heap}
	if array != len(t.array) {
		next.array = make([]value, array)
		t.heap.in.copyValues(next.array, t.array)
	}
	for i := array; i < len(t.array); i++ {
		t.heap.in.spend(1)
		if !t.array[i].isNil() {
			next.setInt(i+1, t.array[i])
		}
	}
	for i := len(t.nodes) - 1; i >= 0; i-- {
		t.heap.in.spend(1)
		if !t.nodes[i].val.isNil() {
			next.set(t.nodes[i].key, t.nodes[i].val)
		}
	}
	t.array = next.array
	t.nodes = next.nodes
	t.free = next.free
}

// copyValues is like copy but charges its work and polls for cancellation. dst and src must not overlap.
func (m *meter) copyValues(dst, src []value) {
	for len(dst) > 0 && len(src) > 0 {
		n := copy(dst, src[:min(len(src), sliceSize/valueSize)])
		m.spend(n * valueSize / bytesPerStep)
		dst, src = dst[n:], src[n:]
	}
}

// length returns #t: an index n such that t[n] is non-nil (or n is 0) and t[n+1] is nil.
func (t *table) length() int {
	j := len(t.array)
	if j > 0 && t.array[j-1].isNil() {
		return border(0, j, func(i int) bool { return !t.array[i-1].isNil() })
	}
	if len(t.nodes) == 0 {
		return j
	}
	i := j
	j++
	for ; !t.getInt(j).isNil(); j *= 2 {
		i = j
		if j > math.MaxInt32/2-1 { // as C Lua, give up before j overflows
			for i = 0; !t.getInt(i + 1).isNil(); i++ {
				t.heap.in.spend(1)
			}
			return i
		}
	}
	return border(i, j, func(i int) bool { return !t.getInt(i).isNil() })
}

// border returns an index n in [i, j) such that present(n) is true and present(n+1) is false, by binary search.
// present is assumed to be true at i and false at j.
func border(i, j int, present func(int) bool) int {
	for j-i > 1 {
		if m := i + (j-i)/2; present(m) {
			i = m
		} else {
			j = m
		}
	}
	return i
}

// next returns the entry that follows k in iteration order, or a nil key after the last entry. ok is false if k is
// not in t.
func (t *table) next(k value) (key, val value, ok bool) {
	i, ok := t.indexAfter(k)
	if ok {
		key, val, _ = t.entryFrom(i)
	}
	return key, val, ok
}

// indexAfter returns the iteration index that follows key k, for use with entryFrom. A nil key yields 0. ok is
// false if k is not in t.
func (t *table) indexAfter(k value) (i int, ok bool) {
	if k.isNil() {
		return 0, true
	}
	if i := arrayIndex(k); i > 0 && i <= len(t.array) {
		return i, true
	}
	n := t.find(k)
	if n == nil {
		return 0, false
	}
	at := (uintptr(unsafe.Pointer(n)) - uintptr(unsafe.Pointer(&t.nodes[0]))) / unsafe.Sizeof(node{})
	return len(t.array) + int(at) + 1, true
}

// A cursor caches the position of an iteration over a table. It is valid until the table is resized.
type cursor struct {
	at    int
	array int
	nodes *node
}

// next returns the entry of t that follows key k, as Lua's next does. The cursor remembers its position, so k is
// looked up only on the first call and after t was resized. ok is false if k is not in t.
func (c *cursor) next(t *table, k value) (key, val value, ok bool) {
	if c.at == 0 || len(t.array) != c.array || unsafe.SliceData(t.nodes) != c.nodes {
		if c.at, ok = t.indexAfter(k); !ok {
			return value{}, value{}, false
		}
		c.array = len(t.array)
		c.nodes = unsafe.SliceData(t.nodes)
	}
	key, val, c.at = t.entryFrom(c.at)
	return key, val, true
}

// entryFrom returns the first entry at or after iteration index i, and the index that follows it. The key is nil if
// no entry is left.
func (t *table) entryFrom(i int) (key, val value, after int) {
	for ; i < len(t.array); i++ {
		if v := t.array[i]; !v.isNil() {
			return number(float64(i + 1)), v, i + 1
		}
		t.scanned(i)
	}
	i -= len(t.array)
	for ; i < len(t.nodes); i++ {
		if n := &t.nodes[i]; !n.val.isNil() {
			return n.key, n.val, len(t.array) + i + 1
		}
		t.scanned(i)
	}
	return value{}, value{}, len(t.array) + i
}
