package exchange

import (
	"bytes"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
)

func TestImportFromWarnsOfOmittedMetadata(t *testing.T) {
	for _, name := range []string{"dump.rdb", "log.aof"} {
		data, err := os.ReadFile(filepath.Join("testdata/redis-8.12", name))
		require.NoError(t, err)
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
		var log bytes.Buffer
		o := store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}
		o.ImportFrom = store.RedisData(name)
		s, err := store.Open(dir, o)
		require.NoError(t, err)
		require.NoError(t, s.Close())
		require.Regexp(t, "WARN.*without some metadata.*(NO-EVICT|BLESS)", log.String())
	}
}

func TestImportFromNamesRemedyForUnsupportedKey(t *testing.T) {
	for _, name := range []string{"dump.rdb", "log.aof"} {
		data, err := os.ReadFile(filepath.Join("testdata/member-ttls", name))
		require.NoError(t, err)
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
		_, err = store.Open(dir, store.Options{Durability: store.Durability{ImportFrom: store.RedisData(name)}})
		require.ErrorContains(t, err, "reside convert --skip")
	}
}

func TestOpenRecognizesCompressedDump(t *testing.T) {
	data, err := os.ReadFile("testdata/lz4/dump.rdb")
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "state"), data, 0o600))
	_, err = store.Open(dir, store.Options{})
	require.ErrorIs(t, err, fs.ErrExist)
}

// TestImportFromAcceptsDumpAndAOFOfOneMoment checks that Open finds the two files of a real server equal.
func TestImportFromAcceptsDumpAndAOFOfOneMoment(t *testing.T) {
	for _, name := range testenv.Long([]string{"redis-7.2", "redis-8.8", "redis-8.12", "valkey-9.2"}, []string{"redis-7.2"}) {
		t.Run(name, func(t *testing.T) {
			own := t.TempDir()
			redis := oracle.NodeAt(t, oracle.StartOther(t, name, "--dir", own, "--appendonly", "yes", "--appendfsync", "always"))
			for _, command := range []string{
				"SET session a EX 1000", "INCRBYFLOAT sum 0.1", "SADD set 1 2 3", "SPOP set", "PFADD visitors a b", "PFCOUNT visitors",
				"XADD jobs * f 1", "XADD jobs * f 2", "XGROUP CREATE jobs g 0", "XREADGROUP GROUP g ada COUNT 1 STREAMS jobs >",
				"XREADGROUP GROUP g bob NOACK STREAMS jobs >", "XREADGROUP GROUP g eve STREAMS jobs >",
				"XREADGROUP GROUP g ada STREAMS jobs 0", "SAVE",
			} {
				redis.Must(command)
			}
			open := func() error {
				dir := filepath.Join(t.TempDir(), "data")
				require.NoError(t, os.CopyFS(dir, os.DirFS(own)))
				s, err := store.Open(dir, store.Options{Durability: store.Durability{ImportFrom: store.RedisData("dump.rdb")}})
				if err != nil {
					return err
				}
				return s.Close()
			}
			require.NoError(t, open())
			redis.Must("EXPIRE session 2000")
			require.ErrorIs(t, open(), fs.ErrExist)
		})
	}
}
