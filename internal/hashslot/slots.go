// Package hashslot maps keys to hash slots and hash slots to nodes, as Redis Cluster does.
package hashslot

import "bytes"

// Count is the number of hash slots in a cluster.
const Count = 16384

// KeySlot returns the hash slot of key. If the key has a hash tag, as in "{user1}:cart", only the tag is hashed.
func KeySlot(key []byte) int {
	if open := bytes.IndexByte(key, '{'); open >= 0 {
		if n := bytes.IndexByte(key[open+1:], '}'); n > 0 {
			key = key[open+1:][:n]
		}
	}
	return int(crc16(0, key) % Count)
}

// crc16 adds p to the CRC-16/XMODEM checksum sum. The polynomial has so few terms that no lookup table is needed.
func crc16(sum uint16, p []byte) uint16 {
	for _, b := range p {
		x := sum>>8 ^ uint16(b)
		x ^= x >> 4
		sum = sum<<8 ^ x<<12 ^ x<<5 ^ x
	}
	return sum
}

// A Range is the slots from First to Last, inclusive.
type Range struct{ First, Last int }

// EvenRange returns the slots of shard i when all slots are divided evenly among n shards, as by redis-cli
// --cluster create.
func EvenRange(i, n int) Range {
	edge := func(i int) int { return (2*i*Count + n) / (2 * n) }
	return Range{edge(i), edge(i+1) - 1}
}
