package stream

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDetachedEntriesOutliveTheirBlocks(t *testing.T) {
	var want [][][]byte
	var entries []Entry
	var blocks []*block
	for _, texts := range [][]string{{"a 1 b x", "c 2", "a -5000 b y"}, {"d z", "d 3"}} {
		b := newBlock(ID{}, bytes.Fields([]byte(texts[0])), 0)
		for i, text := range texts {
			pairs := bytes.Fields([]byte(text))
			b.add(ID{Seq: uint64(i)}, pairs)
			want = append(want, pairs)
		}
		b.each(ID{}, func(e *entry) bool {
			entries = append(entries, e.Entry)
			return true
		})
		blocks = append(blocks, b)
	}
	entries = append(entries, Entry{}) // a pending entry that has been deleted
	want = append(want, nil)

	Detach(entries)
	for _, b := range blocks {
		clear(b.data)
	}
	for i := range entries {
		got, _ := entries[i].Append(nil, nil)
		require.Equal(t, want[i], got)
	}
}
