package snapio

import (
	"context"
	"io"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/persist"
)

// plain is a Stream that writes the effects of each chunk without framing.
type plain struct {
	to  io.Writer
	end func()
}

func (p plain) Write(c persist.Chunk) error {
	_, err := p.to.Write(c.Effects)
	return err
}

func (p plain) Close() error {
	p.end()
	return nil
}

func (plain) Abort() {}

// begin creates a temporary file that Commit renames to name.
func begin(t *testing.T, f *Files, name string, end func()) *File {
	w, err := f.Create(t.Context(), Plan{
		Name:    func([]string) string { return "new " + name },
		Begin:   func(to io.Writer) (Stream, error) { return plain{to, end}, nil },
		Publish: func(temp string) error { return f.FS.Rename(temp, name) },
	})
	require.NoError(t, err)
	return w
}

func isNew(name string) bool { return strings.HasPrefix(name, "new ") }

// TestSweepRemovesAbandonedFiles checks that files being written survive the sweeps of their own Files, but not
// those of another process.
func TestSweepRemovesAbandonedFiles(t *testing.T) {
	m := vfstest.NewMem()
	f := NewFiles(m, isNew)
	a, b, c := begin(t, f, "a", func() {}), begin(t, f, "b", func() {}), begin(t, f, "c", func() {})
	require.NoError(t, b.Commit())
	require.NoError(t, c.Abort())
	require.NoError(t, a.Commit())
	require.Error(t, a.Commit())
	begin(t, f, "d", func() {})
	names, err := NewFiles(m, isNew).Sweep()
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"a", "b", "new d"}, names)
	names, err = m.List()
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"a", "b"}, names)
}

// TestLateSyncErrorFailsCommit covers a background sync that fails after the last write.
func TestLateSyncErrorFailsCommit(t *testing.T) {
	m := vfstest.NewMem()
	faults, ended, first := vfstest.NewFaults(m), make(chan struct{}), true
	faults.Inject(func(c vfstest.Call) error {
		if c.Op != vfstest.OpSync || !first {
			return nil
		}
		first = false
		<-ended
		return syscall.EIO
	})
	w := begin(t, NewFiles(faults, isNew), "a", func() { close(ended) })
	require.NoError(t, w.Write(persist.Chunk{Effects: make([]byte, vfs.EarlyBytes)}))
	require.ErrorIs(t, w.Commit(), syscall.EIO)
	names, err := m.List()
	require.NoError(t, err)
	require.Empty(t, names)
}

// TestCreateWithCanceledContext checks that Create fails before it touches the file system.
func TestCreateWithCanceledContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := NewFiles(nil, isNew).Create(ctx, Plan{})
	require.ErrorIs(t, err, context.Canceled)
}
