// Package cluster says where keys are in a cluster: the slot of a key, and the node of a slot.
package cluster

import "bytes"

// Count is how many slots a cluster has.
const Count = 16384

// KeySlot is the slot of a key. Of a key with a tag, "{user1}:cart", the tag alone counts.
func KeySlot(key []byte) int {
	if open := bytes.IndexByte(key, '{'); open >= 0 {
		if n := bytes.IndexByte(key[open+1:], '}'); n > 0 {
			key = key[open+1:][:n]
		}
	}
	return int(crc16(key) % Count)
}

// crc16 is the checksum of XMODEM. Its polynomial has so few terms that a byte takes no table.
func crc16(p []byte) (sum uint16) {
	for _, b := range p {
		x := sum>>8 ^ uint16(b)
		x ^= x >> 4
		sum = sum<<8 ^ x<<12 ^ x<<5 ^ x
	}
	return sum
}

// Range is the slots from First to Last, both included.
type Range struct{ First, Last int }

// EvenRange is what shard i of n gets if all get the same, as from redis-cli --cluster create.
func EvenRange(i, n int) Range {
	edge := func(i int) int { return (2*i*Count + n) / (2 * n) }
	return Range{edge(i), edge(i+1) - 1}
}
