package txn

import (
	"encoding/binary"
	"hash/crc64"
	"slices"
)

// The latest versions of DUMP payloads that package rdb reads.
const (
	redisPayload  = 12
	valkeyPayload = 80 // Valkey's own versions begin here
)

// backdate relabels the payload of a newer server with the latest version that package rdb reads. A new version only
// adds types of values, which the reader still refuses, and the server labels all values with it.
func backdate(payload []byte) []byte {
	const footer = 10 // a version of 2 bytes, and a checksum of 8
	if len(payload) < footer {
		return payload
	}
	body := payload[:len(payload)-footer]
	version, known := binary.LittleEndian.Uint16(payload[len(body):]), uint16(redisPayload)
	if version >= valkeyPayload {
		known = valkeyPayload
	}
	if version <= known {
		return payload
	}
	const jones = 0x95ac9329ac4bc9b5 // Redis's polynomial, reversed; Redis inverts neither the start nor the result
	relabeled := binary.LittleEndian.AppendUint16(slices.Clip(body), known)
	return binary.LittleEndian.AppendUint64(relabeled, ^crc64.Update(^uint64(0), crc64.MakeTable(jones), relabeled))
}
