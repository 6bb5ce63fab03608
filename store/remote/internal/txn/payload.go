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

// backdate makes a DUMP payload from a newer server readable, by lowering its RDB version number to the latest that
// package rdb supports. This is safe because new versions only add value types, and package rdb still rejects a
// type that it does not know. It is needed because a server marks every payload with its own version, even for old
// types.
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
