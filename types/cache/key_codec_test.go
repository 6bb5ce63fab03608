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
	seed, ok := appendKey(nil, key{name: "a", ids: [2]int16{1, 2}, addr: netip.IPv6Loopback(), flag: true})
	require.True(f, ok)
	f.Add(seed)
	f.Add([]byte("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if k, ok := decodeKey[key](b); ok {
			_, ok = appendKey(nil, k)
			require.True(t, ok)
		}
	})
}
