package replicate

import (
	"crypto/rand"
	"encoding/hex"
)

// followed is the first bit of a history ID that is sent to followers. It is 0 in the IDs that a store generates
// for its own persisted data.
const followed = 0x80

// NewHistory returns a random history ID for followers: 32 hexadecimal digits, of which the first is 8 to f.
func NewHistory() string {
	var b [16]byte
	_, _ = rand.Read(b[:])
	b[0] |= followed
	return hex.EncodeToString(b[:])
}

// IsHistory reports whether name has the format of an ID returned by NewHistory.
func IsHistory(name string) bool {
	b, err := hex.DecodeString(name)
	return err == nil && len(b) == 16 && b[0]&followed != 0
}
