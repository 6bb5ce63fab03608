package records

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// BenchmarkExportAndImport measures the commands on 50,000 records of about 500 bytes.
func BenchmarkExportAndImport(b *testing.B) {
	type user struct {
		Name, Bio string
		Price     float64
		Tags      []string
		At        time.Time
	}
	ctx := b.Context()
	o := Options{Console: &console.Console{Out: io.Discard, Err: io.Discard}}
	for name, codec := range map[string]types.Codec[user]{"msgpack": nil, "json": types.JSON[user]{}} {
		dir := b.TempDir()
		s := must(store.Open(dir, store.Options{}))
		users := must(table.OpenWith[int](ctx, s, "users", table.Options[user]{Codec: codec}))
		for i := range 50_000 {
			u := user{"Ada", strings.Repeat("x", 400), float64(i) / 2, []string{"a", "b"}, time.Unix(int64(i), 0)}
			require.NoError(b, users.Set(ctx, i, u))
		}
		require.NoError(b, s.Close())
		export := filepath.Join(b.TempDir(), "users.jsonl")
		require.NoError(b, o.Export(ctx, dir, "users", export))

		b.Run(name+"/export", func(b *testing.B) {
			for b.Loop() {
				require.NoError(b, o.Export(ctx, dir, "users", "-"))
			}
		})
		b.Run(name+"/import", func(b *testing.B) {
			for b.Loop() {
				to := b.TempDir()
				require.NoError(b, o.Import(ctx, to, "users", export, Allow{}))
				require.NoError(b, os.RemoveAll(to))
			}
		})
	}
}
