package serve

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
)

// TestProgress checks that progress is printed at most once a second, and not during the first second.
func TestProgress(t *testing.T) {
	var out strings.Builder
	tell := progress(&out, time.Now().Add(-time.Minute))
	tell(store.Progress{Phase: "snapshot", Done: 50, Total: 200})
	tell(store.Progress{Phase: "snapshot", Done: 60, Total: 200})
	require.Equal(t, "Loading the snapshot: 50 of 200 keys (25%)\n", out.String())
	out.Reset()
	progress(&out, time.Now().Add(-time.Minute))(store.Progress{Phase: "log", Done: 70})
	require.Equal(t, "Loading the log: 70 so far\n", out.String())
	out.Reset()
	progress(&out, time.Now())(store.Progress{Phase: "log", Done: 70})
	require.Empty(t, out.String())
}
