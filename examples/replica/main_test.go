package main

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/replicate/replicatetest"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestRun(t *testing.T) {
	var out bytes.Buffer
	require.NoError(t, run(t.Context(), &out))
	require.Equal(t, []string{
		"the follower has 1000 visits, by a snapshot",
		"the follower has 2000 visits, by what was missed",
		"promoted, it counts 2001",
	}, strings.Split(strings.TrimSpace(out.String()), "\n"))
}

// TestLink runs the Follower conformance suite over a Link.
func TestLink(t *testing.T) {
	replicatetest.TestFollower(t, func(t *testing.T) replicatetest.Subject {
		s := store.New(store.Options{Follower: true})
		here, there := net.Pipe()
		var end sync.WaitGroup
		end.Go(func() { _ = Serve(t.Context(), there, s.Follower()) })
		t.Cleanup(func() {
			require.NoError(t, here.Close())
			end.Wait()
			require.NoError(t, s.Close())
		})
		return replicatetest.Subject{Follower: NewLink(here), Digest: s.Digest}
	})
}

func TestStreamOutlastsView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary := store.New(store.Options{})
		follower := store.New(store.Options{Follower: true})
		ctx, cancel := context.WithCancel(t.Context())
		var ends sync.WaitGroup
		dial := func() (net.Conn, error) {
			here, there := net.Pipe()
			ends.Go(func() { _ = Serve(ctx, there, follower.Follower()) })
			return here, nil
		}
		ends.Go(func() { _ = Stream(ctx, primary, dial) })
		synctest.Wait()

		ends.Go(func() {
			_ = follower.View(ctx, func(context.Context, *store.Tx) error {
				time.Sleep(10*time.Minute + 30*time.Second)
				return nil
			}, "visits")
		})
		synctest.Wait()
		for range 12 {
			_, err := types.NewCounter(primary, "visits").Incr(ctx)
			require.NoError(t, err)
			time.Sleep(time.Minute)
		}
		require.Equal(t, primary.Position(), follower.Position())

		cancel()
		ends.Wait()
		require.NoError(t, errors.Join(primary.Close(), follower.Close()))
	})
}

// TestOutside builds and tests this package in a separate module, to check that a follower needs no internal
// package.
func TestOutside(t *testing.T) {
	if testing.Short() {
		t.Skip("not with -short: it runs the go command")
	}
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(".")))
	for file, from := range map[string]string{"go.mod": "examples/go.mod", "go.sum": "examples/go.sum"} {
		b, err := os.ReadFile(filepath.Join(root, from))
		require.NoError(t, err)
		text := strings.ReplaceAll(string(b), "module github.com/residedb/reside/examples", "module example.org/replica")
		text = strings.ReplaceAll(text, "=> ../", "=> "+root)
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600))
	}
	cmd := exec.Command("go", "test", "-vet=off", "-gcflags=-N -l -dwarf=false", "-skip", "TestOutside", ".")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOWORK=off", "GOFLAGS=-mod=mod "+os.Getenv("GOFLAGS"), "GOPROXY=off")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "example.org/replica")
}
