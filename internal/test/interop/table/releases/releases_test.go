package releases

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/types"
)

// A service is the directory of the program, and the release that has added each acknowledged key.
type service struct {
	dir     string
	addedBy map[int64]string
}

func (s *service) command(t *testing.T, release, task string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), testenv.HangTimeout)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, os.Args[0], s.dir, release, task)
	cmd.Env = append(os.Environ(), childVariable+"=1")
	return cmd
}

// kill kills a release once it has printed n keys, and returns all that it has printed, and its log.
func (s *service) kill(t *testing.T, release, task string, n int) (keys []int64, log string) {
	cmd := s.command(t, release, task)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		key, err := strconv.ParseInt(lines.Text(), 10, 64)
		require.NoError(t, err)
		keys = append(keys, key)
		if len(keys) == n {
			require.NoError(t, cmd.Process.Kill())
		}
	}
	_ = cmd.Wait() // the keys show whether it ran until the kill
	require.GreaterOrEqual(t, len(keys), n, "%s: %s", release, &stderr)
	return keys, stderr.String()
}

// run runs a release until it has added some records, kills it, and returns its log.
func (s *service) run(t *testing.T, release string) (log string) {
	keys, log := s.kill(t, release, write, 300)
	for _, key := range keys {
		require.Empty(t, s.addedBy[key], "expected %s not to reuse the key %d", release, key)
		s.addedBy[key] = release
	}
	return log
}

func (s *service) requireRefusal(t *testing.T, release, want string) {
	output, err := s.command(t, release, dump).CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(output), want)
}

// TestReleasesLoseNoValue kills each release while it writes, and each migration halfway.
func TestReleasesLoseNoValue(t *testing.T) {
	s := service{t.TempDir(), map[int64]string{}}
	require.Empty(t, s.run(t, "first"))
	require.Empty(t, s.run(t, "add"))

	s.requireRefusal(t, "rename by mistake", "the field UserId is stored")
	require.Empty(t, s.run(t, "rename"))
	require.Empty(t, s.run(t, "first"))

	s.requireRefusal(t, "retype by mistake", "the field Price is stored as int64, but is now string")
	s.kill(t, "retype", stall, 1)
	require.Empty(t, s.run(t, "retype"))

	s.requireRefusal(t, "split by mistake", "the field Name is stored")
	s.kill(t, "split", stall, 1)
	require.Empty(t, s.run(t, "split"))

	s.requireRefusal(t, "remove by mistake", "the field Fax is stored")
	require.Empty(t, s.run(t, "remove"))
	require.Empty(t, s.run(t, "split"))

	output, err := s.command(t, "split", dump).Output()
	require.NoError(t, err)
	var rows []types.Pair[int64, split]
	require.NoError(t, json.Unmarshal(output, &rows))
	for _, row := range rows {
		want := newSplit(row.Key)
		switch s.addedBy[row.Key] {
		case "first":
			want.Email = ""
		case "remove":
			want.Fax = ""
		case "": // it was not acknowledged before a kill
			continue
		}
		require.Equal(t, want, row.Value)
		delete(s.addedBy, row.Key)
	}
	require.Empty(t, s.addedBy, "expected every acknowledged record")
}
