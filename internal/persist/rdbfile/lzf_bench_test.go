package rdbfile

import (
	"math/rand/v2"
	"testing"
)

// BenchmarkPack measures LZF compression of incompressible 64-byte values.
func BenchmarkPack(b *testing.B) {
	random := rand.NewChaCha8([32]byte{})
	values := make([]byte, 64<<10)
	_, _ = random.Read(values)
	var out []byte
	table := new(lzfTable)
	b.SetBytes(64)
	for i := range b.N {
		at := i * 64 % len(values)
		out, _ = lzfCompress(out[:0], values[at:at+64], table)
	}
}
