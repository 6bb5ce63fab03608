package debug

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

// openIn opens a store on the file system fs.
func openIn(ctx context.Context, fs vfs.FS, o store.Options) (*store.Store, error) {
	return store.OpenContext(ctx, "", bridge.WithFS(o, fs))
}

var alerts = regexp.MustCompile(`(?s)role="alert">(.*?)</div>`)

// problemsOn returns the text of the problems that h shows, one a line.
func problemsOn(t *testing.T, h http.Handler) string {
	t.Helper()
	var lines []string
	for _, m := range alerts.FindAllStringSubmatch(get(t, h, ""), -1) {
		lines = append(lines, plain(m[1]))
	}
	return strings.Join(lines, "\n")
}

// requireCause checks that h shows a problem that matches pattern, and withholds nothing.
func requireCause(t *testing.T, h http.Handler, pattern string) {
	t.Helper()
	shown := problemsOn(t, h)
	require.Regexp(t, pattern, shown)
	require.NotRegexp(t, "hidden|withheld|secret", shown)
}

func TestFullDiskIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewMem()
		disk.SetLimit(1 << 20)
		s := must(openIn(t.Context(), disk, store.Options{Logger: asynclog.PanicsOnly}))
		t.Cleanup(func() { _ = s.Close() })
		h := newHandler(t, s, Options{})
		value := make([]byte, 8<<10)
		noise := rand.NewChaCha8([32]byte{}) // it cannot be compressed
		var err error
		for i := 0; err == nil; i++ {
			must(noise.Read(value))
			err = types.NewString[[]byte](s, "secret"+strconv.Itoa(i)).Set(t.Context(), value)
		}
		require.ErrorIs(t, err, store.ErrDisk)
		requireCause(t, h, syscall.ENOSPC.Error()+` for the next snapshot: \d+ KiB are free`)

		disk.SetLimit(1 << 30)
		time.Sleep(time.Minute)
		require.Empty(t, problemsOn(t, h))
	})
}

func TestLostDirectoryIsNamed(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows cannot remove a directory with open files")
	}
	for _, d := range []store.Durability{{}, {NoLog: true}} {
		for _, replace := range []bool{false, true} {
			dir := filepath.Join(t.TempDir(), "data")
			s := must(store.Open(dir, store.Options{Durability: d, Logger: asynclog.PanicsOnly}))
			t.Cleanup(func() { _ = s.Close() })
			require.NoError(t, os.RemoveAll(dir))
			if replace {
				require.NoError(t, os.Mkdir(dir, 0o700))
			}
			requireCause(t, newHandler(t, s, Options{}), vfs.ErrReplaced.Error())
		}
	}
}

func TestLostBucketIsNamed(t *testing.T) {
	for want, replace := range map[string]func(dir string) error{
		"directory .* does not exist": func(string) error { return nil },
		"is not a directory":          func(dir string) error { return os.WriteFile(dir, nil, 0o600) },
	} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			s := openStore(t, store.Durability{Backup: store.Backup{To: bucket.Dir(dir)}})
			h := newHandler(t, s, Options{})
			require.NoError(t, s.SyncBackup(t.Context()))
			require.Contains(t, plain(get(t, h, "")), "Backup lag 0")
			require.Empty(t, problemsOn(t, h))

			require.NoError(t, os.Rename(dir, dir+".away"))
			require.NoError(t, replace(dir))
			set(t, s, "secret", "secret")
			time.Sleep(maxBackupLag / 2)
			requireCause(t, h, "The continuous backup has failed. Cause: .*"+want)
			require.NotContains(t, problemsOn(t, h), "is behind")
			time.Sleep(maxBackupLag)
			require.Contains(t, problemsOn(t, h), "Error: The continuous backup is behind")

			require.NoError(t, os.RemoveAll(dir))
			require.NoError(t, os.Rename(dir+".away", dir))
			time.Sleep(maxBackupLag / 2)
			require.Empty(t, problemsOn(t, h))
		})
	}
}

func TestEmptiedBucketIsAProblemForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := openStore(t, store.Durability{Backup: store.Backup{To: bucket.Dir(dir)}})
		h := newHandler(t, s, Options{})
		require.NoError(t, s.SyncBackup(t.Context()))
		synctest.Wait() // for the first snapshot
		require.NoError(t, errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)))
		set(t, s, "secret", "secret")
		require.NoError(t, s.SyncBackup(t.Context()))
		requireCause(t, h, "The backup's bucket has lost objects")
		time.Sleep(eventLifetime)
		require.Empty(t, problemsOn(t, h))
	})
}

// replying returns a dial function for a server that answers every command with an error reply.
func replying(text string) func(context.Context, string, string) (net.Conn, error) {
	return func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, server) }()
		go func() { _, _ = io.WriteString(server, strings.Repeat("-"+text+"\r\n", 10)) }()
		return client, nil
	}
}

func TestLinkFailureIsNamed(t *testing.T) {
	primary := resp.NewServer(newStore(t, store.Options{}), resp.Options{Password: "sesame"})
	t.Cleanup(func() { _ = primary.Close() })
	secure := httptest.NewUnstartedServer(nil)
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert, MaxVersion: tls.VersionTLS12}
	secure.StartTLS()
	t.Cleanup(secure.Close)
	trusting := secure.Client().Transport.(*http.Transport).TLSClientConfig
	noDNS := net.Dialer{Resolver: &net.Resolver{
		PreferGo: true,
		Dial:     func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED },
	}}

	const address = "primary.invalid:1"
	for want, o := range map[string]psync.Options{
		"access denied by the server": {Address: address, Dial: primary.Dial, Password: "secret"},
		"lookup primary.invalid":      {Address: address, Dial: noDNS.DialContext},
		"failed to verify":            {Address: secure.Listener.Addr().String(), TLS: new(tls.Config)},
		"tls: handshake failure":      {Address: secure.Listener.Addr().String(), TLS: trusting},
		"look like a TLS handshake":   {Address: address, Dial: replying("ERR secret"), TLS: new(tls.Config)},
		"from the server: LOADING":    {Address: address, Dial: replying("LOADING secret")},
		"from the server: ERR":        {Address: address, Dial: replying("secret")},
		"lookup sentinel.invalid": {
			Sentinel: psync.Sentinel{Name: "main", Addresses: []string{"sentinel.invalid:1"}}, Dial: noDNS.DialContext,
		},
	} {
		t.Run(want, func(t *testing.T) {
			s := newStore(t, store.Options{Follower: true, Logger: asynclog.PanicsOnly})
			go func() { _ = psync.Follow(t.Context(), s, o) }()
			require.Eventually(t, func() bool { return psync.StatusOf(s).Err != nil }, testenv.HangTimeout, time.Millisecond)
			h := newHandler(t, s, Options{})
			requireCause(t, h, "The link to the primary is down. .*"+want)

			require.NoError(t, s.Promote(t.Context()))
			require.Empty(t, problemsOn(t, h))
		})
	}
}

// flakySnapshots is a snapshot backend that can be made to fail.
type flakySnapshots struct {
	persist.MemorySnapshots
	failing atomic.Bool
}

func (f *flakySnapshots) Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	if f.failing.Load() {
		return nil, errors.New("secret")
	}
	return f.MemorySnapshots.Create(ctx, about)
}

func TestOnlyTheLastSnapshotCanBeAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		snapshots := new(flakySnapshots)
		s := openStore(t, store.Durability{Snapshots: snapshots, Log: new(persist.MemoryLog), IgnoreSaveErrors: true})
		h := newHandler(t, s, Options{})
		manager := bridge.Persistence(s)
		after := func(start func() error, fails bool) string {
			snapshots.failing.Store(fails)
			require.NoError(t, start())
			synctest.Wait()
			return problemsOn(t, h)
		}
		require.Equal(t, "Error: The last save failed. Cause: *errors.errorString (text withheld). "+
			"The message is hidden, because it could contain keys or values.", after(manager.SaveInBackground, true))
		require.Empty(t, after(manager.Rewrite, false))
		require.Regexp(t, "^Error: The last log rewrite failed.*$", after(manager.Rewrite, true))
		require.Empty(t, after(manager.SaveInBackground, false))
	})
}

func TestLoaderIsJudgedByRecentLoads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		remote := store.New(bridge.WithRemote(store.Options{}, command.Target{Engine: engine.New(engine.Options{}), Remote: idleRemote{}}))
		t.Cleanup(func() { _ = remote.Close() })
		for _, s := range []*store.Store{newStore(t, store.Options{}), remote} {
			var result error
			c := must(types.NewCache(s, types.CacheOptions[int, time.Time]{Name: "users",
				Load: func(context.Context, int) (time.Time, bool, error) { return time.Time{}, true, result }}))
			h := newHandler(t, s, Options{})
			key := 0
			after := func(loads int, err error) string {
				result = err
				for range loads {
					key++
					_, _, _ = c.Get(t.Context(), key)
				}
				return problemsOn(t, h)
			}
			require.Empty(t, after(1000, nil))
			require.Empty(t, after(2, io.EOF))
			require.Equal(t, "Warning: A cache's loader is failing. users: 3 of the last 20 loads failed. Cause: EOF.", after(1, io.EOF))
			require.Contains(t, after(500, io.EOF), "20 of the last 20")
			require.Empty(t, after(handles.RecentLoads, nil))

			require.NotEmpty(t, after(5, io.EOF))
			time.Sleep(eventLifetime)
			require.Empty(t, problemsOn(t, h))
			require.NoError(t, c.Close())
		}
	})
}

func TestContainedPanicIsAProblemForAWhile(t *testing.T) {
	t.Setenv(asynclog.ContainEnv, "1")
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{Logger: slog.New(slog.DiscardHandler)})
		h := newHandler(t, s, Options{})
		for i := range 2 {
			bridge.Engine(s).Contained("test", func() { panic("secret") })()
			requireCause(t, h, "A panic was contained")
			time.Sleep(eventLifetime)
			require.Empty(t, problemsOn(t, h))
			require.Contains(t, plain(get(t, h, "")), "Contained panics "+strconv.Itoa(i+1))
		}
	})
}

func TestRejectedClientIsAProblemForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		h := newHandler(t, s, Options{})
		srv := resp.NewServer(s, resp.Options{MaxClients: 1})
		t.Cleanup(func() { _ = srv.Close() })
		first := must(srv.Dial(t.Context(), "tcp", ""))
		synctest.Wait()
		require.Contains(t, problemsOn(t, h), "near its limit of clients")
		second := must(srv.Dial(t.Context(), "tcp", ""))
		synctest.Wait()
		require.NoError(t, errors.Join(first.Close(), second.Close()))
		time.Sleep(time.Minute)
		requireCause(t, h, "has rejected clients at its limit. Connected: 0 of 1")
		time.Sleep(eventLifetime)
		require.Empty(t, problemsOn(t, h))
	})
}
