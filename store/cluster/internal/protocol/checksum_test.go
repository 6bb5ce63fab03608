package protocol

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func sampleHistory() History {
	return History{Member: 7, Epoch: 8, Start: 2, Checksums: []Checksum{{2, 1, 0}, {5, 3, 300}}}
}

func TestHistoryFormatIsStable(t *testing.T) {
	stored := []byte{7, 8, 2, 2, 2, 1, 0, 5, 3, 0xac, 2}
	require.Equal(t, stored, sampleHistory().Encode())
	require.Equal(t, sampleHistory(), DecodeHistory(append(stored, 9)))
	for n := range stored {
		require.Zero(t, DecodeHistory(stored[:n]))
	}
}

func TestMalformedHistoryIsUnknown(t *testing.T) {
	for name, change := range map[string]func(*History){
		"no start":        func(h *History) { h.Start = 0 },
		"before start":    func(h *History) { h.Start = 3 },
		"repeated index":  func(h *History) { h.Checksums[1].Index = 2 },
		"decreasing term": func(h *History) { h.Checksums[0].Term = 4 },
	} {
		h := sampleHistory()
		change(&h)
		require.Zero(t, DecodeHistory(h.Encode()), name)
	}
}

func FuzzDecodeHistory(f *testing.F) {
	f.Add(sampleHistory().Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		h := DecodeHistory(b)
		require.LessOrEqual(t, len(h.Checksums), MaxChecksums)
		require.Equal(t, h, DecodeHistory(h.Encode()))
	})
}
