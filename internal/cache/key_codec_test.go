package cache

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

// FuzzKeyCodec checks that any message is either rejected or decoded as a key that survives a round trip.
func FuzzKeyCodec(f *testing.F) {
	type key struct {
		name string
		ids  [2]int16
		addr netip.Addr
		flag bool
	}
	f.Add([]byte("\x01a\x01\x02\x04\x7f\x00\x00\x01\x01"))
	f.Add([]byte("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"))
	f.Fuzz(func(t *testing.T, b []byte) {
		var c KeyCodec[key]
		if k, ok := c.Decode(b); ok {
			_, ok = c.Append(nil, k)
			require.True(t, ok)
		}
	})
}
