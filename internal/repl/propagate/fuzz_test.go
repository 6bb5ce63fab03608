package propagate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/redisver"
	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/effect"
)

// FuzzAppend checks that Append never panics on arbitrary records, and that it writes only complete commands and
// transactions.
func FuzzAppend(f *testing.F) {
	x := stream.New()
	x.Add(stream.ID{Ms: 1}, [][]byte{[]byte("f"), []byte("v")}, stream.DefaultLimits())
	x.SetGroup([]byte("g"), stream.ID{Ms: 1}, 1)
	g := x.Group([]byte("g"))
	x.Deliver(g, x.AddConsumer(g, []byte("c"), 5, 5), stream.Pending{ID: stream.ID{Ms: 1}, Time: 5, Count: 1})
	var pieces []string
	x.Pieces(func(piece []byte) { pieces = append(pieces, string(piece)) })
	for _, r := range []record{
		record(nil).and(effect.Replace, 0, "s", numbers(effect.Stream, 0, 3), pieces...),
		record(nil).and(effect.Replace, 0, "z", numbers(effect.ZSet, 9, 0), "m", "12345678"),
		record(nil).and(effect.Replace, 0, "h", numbers(effect.Hash, 0, 1), "f", "v", "12345678", "g", "v", ""),
		record(nil).and(effect.StringPut, 0, "k", numbers(0, 0), "v").and(effect.Rename, 0, "k", numbers(1), "l"),
		record(nil).and(effect.HashPut, 0, "h", nil, "f", "v").and(effect.HashDeadline, 0, "h", numbers(9), "f"),
		record(nil).and(effect.StreamDeliver, 0, "s", numbers(1, 0, 5, 1, 2, 0, 6, 1), "g", "c"),
	} {
		for _, v := range []redisver.Version{0, Redis80} {
			w := Writer{Version: v}
			_, err := w.Append(nil, r)
			if v > 0 {
				require.NoError(f, err)
			}
			f.Add(int(v), []byte(r))
		}
	}
	f.Fuzz(func(t *testing.T, version int, b []byte) {
		w := Writer{Version: redisver.Version(version)}
		got, err := w.Append(nil, b)
		if w.Portable(b) {
			require.NotErrorIs(t, err, ErrVersion)
			require.False(t, w.Modules)
		}
		if err != nil {
			require.Empty(t, got)
			return
		}
		open := false
		for _, words := range commands(t, got) {
			require.NotEmpty(t, words)
			require.Equal(t, words[0] == "EXEC", open && words[0] == "EXEC")
			open = words[0] == "MULTI" || open && words[0] != "EXEC"
		}
		require.False(t, open)
	})
}
