package resp

import (
	"bytes"
	"context"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/owner"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// A lock excludes other stores in the same process too, so each DB in these tests stands for a process. Package
// internal/test/interop/handover uses real ones.

// sharedDir makes the test parallel, and returns the result of socketDir.
func sharedDir(t *testing.T) string {
	t.Parallel()
	return socketDir(t)
}

// socketDir returns a new directory. It skips the test if the system has no UNIX sockets.
func socketDir(t *testing.T) string {
	dir, err := filepath.EvalSymlinks(testenv.SocketDir(t))
	require.NoError(t, err)
	l, err := net.Listen("unix", filepath.Join(dir, "s"))
	if err != nil && runtime.GOOS == "windows" {
		t.Skip("Wine has no UNIX sockets")
	}
	require.NoError(t, err)
	require.NoError(t, l.Close())
	return dir
}

// openDB opens dir until the test ends.
func openDB(t *testing.T, dir string, so store.Options, o Options) *DB {
	t.Helper()
	db, err := OpenContext(within(t, testTimeout), dir, so, o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return db
}

func openDefault(t *testing.T, dir string) *DB {
	t.Helper()
	return openDB(t, dir, store.Options{}, Options{})
}

func dialDB(t *testing.T, db *DB) *peer {
	t.Helper()
	nc, err := db.Dial(within(t, testTimeout), "tcp", "ignored:6379")
	require.NoError(t, err)
	return newPeer(t, nc)
}

func isOwner(db *DB) bool { return db.server.Load() != nil }

// A logBuffer collects the records of a logger.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) logger() *slog.Logger { return slog.New(slog.NewTextHandler(b, nil)) }

func (b *logBuffer) await(t *testing.T, text string) {
	t.Helper()
	until(t, func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		return strings.Contains(b.text.String(), text)
	})
}

func TestOpenSharesAndTakesOver(t *testing.T) {
	base := sharedDir(t)
	for _, dir := range []string{filepath.Join(base, "data"), filepath.Join(base, strings.Repeat("long", 40))} {
		first := openDefault(t, dir)
		second := openDefault(t, dir)
		own := dialDB(t, first)
		own.do("INCR n", ":1\r\n")
		require.Equal(t, "pipe", own.RemoteAddr().Network())
		dialDB(t, second).do("INCR n", ":2\r\n")
		require.False(t, isOwner(second))

		require.NoError(t, first.Close())
		_, err := first.Dial(t.Context(), "", "")
		require.ErrorIs(t, err, ErrServerClosed)
		until(t, func() bool { return isOwner(second) }) // without any call
		dialUnix(t, second.Addr()).do("INCR n", ":3\r\n")

		require.NoError(t, second.Close())
		require.NoFileExists(t, filepath.Join(dir, "reside.sock"))
	}
}

func TestOnlyOneStandbyTakesOver(t *testing.T) {
	dir := sharedDir(t)
	var dbs []*DB
	for range 6 {
		dbs = append(dbs, openDefault(t, dir))
	}
	for len(dbs) > 0 {
		var owners, standbys []*DB
		for _, db := range dbs {
			dialDB(t, db).do("PING", "+PONG\r\n")
			if isOwner(db) {
				owners = append(owners, db)
			} else {
				standbys = append(standbys, db)
			}
		}
		require.Len(t, owners, 1)
		require.NoError(t, owners[0].Close())
		dbs = standbys
	}
}

func TestSocketOfDirectory(t *testing.T) {
	dir := filepath.Join(sharedDir(t), "a b")
	path := filepath.Join(dir, "reside.sock")
	require.NoError(t, os.Mkdir(dir, 0o755))
	stale, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	require.NoError(t, err)
	stale.SetUnlinkOnClose(false)
	require.NoError(t, stale.Close())

	db := openDefault(t, dir)
	require.Equal(t, path, db.Addr())
	dialUnix(t, path).do("PING", "+PONG\r\n")
	if runtime.GOOS != "windows" {
		require.Equal(t, "unix://"+strings.ReplaceAll(path, " ", "%20"), db.URL())
		require.Equal(t, fs.FileMode(0o600), permissions(t, path))
	}
}

// slowLoad returns options whose store stops loading at its first report of progress, until the test calls resume.
func slowLoad() (so store.Options, loading <-chan struct{}, resume func()) {
	began := make(chan struct{})
	resumed := make(chan struct{})
	so.Progress = func(store.Progress) {
		select {
		case began <- struct{}{}:
			<-resumed
		case <-resumed:
		}
	}
	return so, began, sync.OnceFunc(func() { close(resumed) })
}

func TestCallsWaitForOwnerThatIsLoading(t *testing.T) {
	dir := sharedDir(t)
	first := openDefault(t, dir)
	dialDB(t, first).do("SET k v", "+OK\r\n")
	so, loading, resume := slowLoad()
	second := openDB(t, dir, so, Options{})
	defer resume()
	require.NoError(t, first.Close())
	<-loading

	dialed := make(chan net.Conn)
	go func() {
		c, _ := second.Dial(t.Context(), "", "")
		dialed <- c
	}()

	// The other calls outlast the time for which they would wait for a process that does not share the directory.
	ctx := within(t, 2*owner.Gap)
	toolErr := make(chan error)
	go func() {
		_, err := Dialer(dir)(ctx, "", "")
		toolErr <- err
	}()
	_, err := OpenContext(ctx, dir, store.Options{}, Options{})
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.ErrorIs(t, <-toolErr, context.DeadlineExceeded)

	resume()
	c := <-dialed
	require.NotNil(t, c)
	require.Equal(t, "pipe", c.RemoteAddr().Network())
	newPeer(t, c).do("GET k", "$1\r\nv\r\n")
}

func TestOpenLogsLongWait(t *testing.T) {
	defer func(d time.Duration) { slowOwner = d }(slowOwner)
	slowOwner = time.Millisecond
	dir := socketDir(t)
	first := openDefault(t, dir)
	dialDB(t, first).do("CLIENT PAUSE 1000000", "+OK\r\n")

	var log logBuffer
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	opened := make(chan error, 1)
	go func() {
		_, err := OpenContext(ctx, dir, store.Options{Logger: log.logger()}, Options{})
		opened <- err
	}()
	log.await(t, "still waiting for the directory's owner")
	cancel()
	require.ErrorIs(t, <-opened, context.Canceled)
}

func TestOpenBesideOwnerThatDoesNotShare(t *testing.T) {
	dir := sharedDir(t)
	s, err := store.Open(dir, store.Options{})
	require.NoError(t, err)
	defer func() { _ = s.Close() }()

	began := time.Now()
	_, err = Open(dir, store.Options{LockTimeout: 2 * owner.Gap}, Options{})
	require.ErrorIs(t, err, persist.ErrLocked)
	require.ErrorContains(t, err, "it has used store.Open, or runs on another host")
	require.GreaterOrEqual(t, time.Since(began), 2*owner.Gap)

	time.AfterFunc(50*time.Millisecond, func() { _ = s.Close() })
	require.True(t, isOwner(openDB(t, dir, store.Options{LockTimeout: testTimeout}, Options{})))
}

func TestDialerNeverOwns(t *testing.T) {
	dir := sharedDir(t)
	db := openDefault(t, dir)
	nc, err := Dialer(dir)(t.Context(), "", "")
	require.NoError(t, err)
	newPeer(t, nc).do("SET k v", "+OK\r\n")

	require.NoError(t, db.Close())
	dial := Dialer(dir)
	_, err = dial(t.Context(), "", "")
	require.ErrorContains(t, err, "no process serves the directory")
	const retries = 1000 // which would outlast the context if each waited
	ctx := within(t, testTimeout)
	for range retries {
		_, err = dial(ctx, "", "")
		require.ErrorIs(t, err, owner.ErrAbsent)
	}

	_, err = Dialer(filepath.Join(dir, "typo"))(t.Context(), "", "")
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.NoDirExists(t, filepath.Join(dir, "typo"))
}

func TestWeakerProcessOnlyDials(t *testing.T) {
	t.Parallel()
	users := func(rules string) Options { return Options{ACL: &ACL{Users: map[string]string{"default": rules}}} }
	for name, c := range map[string]struct {
		strong, weak             store.Options
		strongServer, weakServer Options
		lacks                    string
	}{
		"backup":   {strong: store.Options{Backup: store.Backup{To: bucket.Dir(t.TempDir())}}, lacks: "a backup"},
		"always":   {strong: store.Options{Sync: store.SyncAlways}, lacks: "a log with SyncAlways"},
		"never":    {weak: store.Options{Sync: store.SyncNever}, lacks: "a log with SyncEverySecond"},
		"no log":   {strong: store.Options{Sync: store.SyncNever}, weak: store.Options{NoLog: true}, lacks: "a log with SyncNever"},
		"password": {strongServer: Options{Password: "secret"}, lacks: "a password"},
		"users":    {strongServer: users("on >secret +@all"), weakServer: users("on nopass +@all"), lacks: "a password"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := sharedDir(t)
			var log logBuffer
			c.weak.Logger = log.logger()
			service := openDB(t, dir, c.strong, c.strongServer)
			job := openDB(t, dir, c.weak, c.weakServer)
			dialDB(t, job)
			require.NotContains(t, readFile(t, filepath.Join(dir, "OWNER")), "secret")

			require.NoError(t, service.Close())
			_, err := job.Dial(within(t, testTimeout), "", "")
			require.ErrorContains(t, err, "weaker than those of the last owner, which had "+c.lacks+";")
			log.await(t, "which had "+c.lacks)

			service = openDB(t, dir, c.strong, c.strongServer)
			until(t, func() bool { return isOwner(service) })
			dialDB(t, job)

			require.NoError(t, os.Remove(filepath.Join(dir, "OWNER")))
			require.NoError(t, service.Close())
			until(t, func() bool { return isOwner(job) })
		})
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(b)
}

func TestWeakerProcessCannotBeFirstOwner(t *testing.T) {
	dir := sharedDir(t)
	require.NoError(t, openDB(t, dir, store.Options{}, Options{Password: "secret"}).Close())
	_, err := Open(dir, store.Options{}, Options{})
	require.ErrorContains(t, err, "which had a password")

	writeFile(t, filepath.Join(dir, "OWNER"), "backup=")
	_, err = Open(dir, store.Options{}, Options{})
	require.ErrorContains(t, err, "is corrupt; delete it")
}

func TestStandbyWarnsOfWeakerOwner(t *testing.T) {
	dir := sharedDir(t)
	openDefault(t, dir)
	var log logBuffer
	openDB(t, dir, store.Options{Sync: store.SyncAlways, Logger: log.logger()}, Options{})
	log.await(t, `lacks="a log with SyncAlways"`)
}

func TestFailedTakeoverIsReported(t *testing.T) {
	dir := sharedDir(t)
	first := openDefault(t, dir)
	dialDB(t, first).do("SELECT 5\r\nSET k v", "+OK\r\n+OK\r\n")
	var log logBuffer
	second := openDB(t, dir, store.Options{Databases: 2, Logger: log.logger()}, Options{})
	require.NoError(t, first.Close())

	_, err := second.Dial(within(t, testTimeout), "", "")
	require.ErrorContains(t, err, "cannot take the directory over")
	require.ErrorContains(t, err, "only 2 databases")
	log.await(t, `level=ERROR msg="cannot take the directory over"`)

	openDefault(t, dir)
	dialDB(t, second).do("SELECT 5\r\nGET k", "+OK\r\n$1\r\nv\r\n")
}

func TestFailedTakeoverIsRepeated(t *testing.T) {
	dir := sharedDir(t)
	first := openDefault(t, dir)
	users := filepath.Join(dir, "users.acl")
	const rules = "user default on nopass ~* +@all\n"
	writeFile(t, users, rules)
	var log logBuffer
	second := openDB(t, dir, store.Options{Logger: log.logger()}, Options{ACL: &ACL{File: users}})
	require.NoError(t, os.Remove(users))
	require.NoError(t, first.Close())
	log.await(t, "cannot take the directory over")

	writeFile(t, users, rules)
	until(t, func() bool { return isOwner(second) })
	dialDB(t, second).do("PING", "+PONG\r\n")
}

func TestTakeoverDoesNotRecreateDirectory(t *testing.T) {
	dir := filepath.Join(sharedDir(t), "data")
	if runtime.GOOS == "windows" {
		t.Skip("a directory that is in use cannot be moved")
	}
	quiet := store.Options{Logger: slog.New(slog.DiscardHandler)}
	first, err := Open(dir, quiet, Options{})
	require.NoError(t, err)
	second := openDB(t, dir, quiet, Options{})
	require.NoError(t, os.Rename(dir, dir+".old"))
	if err := first.Close(); err != nil {
		require.ErrorIs(t, err, vfs.ErrReplaced)
	}

	until(t, func() bool { return second.failure.Load() != nil })
	_, err = second.Dial(t.Context(), "", "")
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.NoDirExists(t, dir)
}

func TestTakeoverIgnoresRedisFiles(t *testing.T) {
	dir := sharedDir(t)
	dump := func(value string) string {
		s := store.New(store.Options{})
		defer func() { _ = s.Close() }()
		require.NoError(t, types.NewString[string](s, "k").Set(t.Context(), value))
		var b bytes.Buffer
		_, err := s.Export(t.Context(), &b, store.ExportOptions{})
		require.NoError(t, err)
		return b.String()
	}
	path := filepath.Join(dir, "dump.rdb")
	imported := dump("a")
	writeFile(t, path, imported)
	so := store.Options{ImportFrom: store.RedisData("dump.rdb")}
	first := openDB(t, dir, so, Options{})
	second := openDB(t, dir, so, Options{})

	writeFile(t, path, dump("other"))
	require.NoError(t, first.Close())
	dialDB(t, second).do("GET k\r\nSAVE", "$1\r\na\r\n+OK\r\n")
	require.NoError(t, second.Close())
	_, err := Open(dir, so, Options{})
	require.ErrorIs(t, err, fs.ErrExist)

	writeFile(t, path, imported)
	openDB(t, dir, so, Options{}) // the record of the import has survived the takeover
}

func TestBackupContinuesAcrossHandovers(t *testing.T) {
	dir := sharedDir(t)
	to := bucket.Dir(t.TempDir())
	so := store.Options{Backup: store.Backup{To: to}}
	db := openDB(t, dir, so, Options{})
	for _, want := range []string{":1\r\n", ":2\r\n", ":3\r\n"} {
		next := openDB(t, dir, so, Options{})
		dialDB(t, next).do("INCR n", want)
		require.NoError(t, db.Close())
		db = next
	}
	dialDB(t, db).do("INCR n", ":4\r\n")
	require.NoError(t, db.Close())

	for position := int64(1); position <= 4; position++ {
		past, err := store.OpenBackup(t.Context(), to, store.Point{Position: position}, store.Options{})
		require.NoError(t, err, "expected no gap in the backup")
		require.NoError(t, past.Close())
	}
	dialDB(t, openDB(t, filepath.Join(dir, "restored"), so, Options{})).do("GET n", "$1\r\n4\r\n")
}

func TestShutdownCommandRestartsOwner(t *testing.T) {
	db := openDefault(t, sharedDir(t))
	p := dialUnix(t, db.Addr())
	p.do("SET k v\r\nSHUTDOWN", "")
	p.readUntilClosed()
	dialDB(t, db).do("GET k", "$1\r\nv\r\n")
}

func TestStandbyOutlivesItsConnection(t *testing.T) {
	dir := sharedDir(t)
	first := openDefault(t, dir)
	second := openDefault(t, dir)
	p := dialDB(t, first)
	p.do("CLIENT KILL TYPE normal", ":1\r\n")
	until(t, func() bool { return p.info("connected_clients") == "2" })
	require.False(t, isOwner(second))
	require.NoError(t, first.Close())
	until(t, func() bool { return isOwner(second) })
}

func TestDialReportsFullOwner(t *testing.T) {
	dir := sharedDir(t)
	dialDB(t, openDB(t, dir, store.Options{}, Options{MaxClients: 1})).do("PING", "+PONG\r\n")
	_, err := Dialer(dir)(t.Context(), "", "")
	require.ErrorContains(t, err, "MaxClients")
}

func TestOpenChangesNothingAfterBadInput(t *testing.T) {
	dir := sharedDir(t)
	_, err := Open(":memory:", store.Options{}, Options{})
	require.ErrorIs(t, err, fs.ErrInvalid)
	_, err = Open(filepath.Join(dir, "a"), store.Options{MaxMemory: -1}, Options{})
	require.ErrorIs(t, err, store.ErrOptions)
	_, err = Open(filepath.Join(dir, "a"), store.Options{}, Options{MaxClients: -1})
	require.Error(t, err)
	require.NoDirExists(t, filepath.Join(dir, "a"))
}

func TestHandoverAnswersEveryCommandThatWasWritten(t *testing.T) {
	dir := sharedDir(t)
	if runtime.GOOS != "linux" {
		t.Skip("other systems discard the input of a socket that refuses more")
	}

	// The hook holds the first command, so that the second is still unread when the owner closes.
	entered := make(chan struct{})
	resume := make(chan struct{})
	var held atomic.Bool
	db := openDB(t, dir, store.Options{}, Options{Hook: funcHook(func(Call) {
		if !held.Swap(true) {
			close(entered)
			<-resume
		}
	})})
	p := dialUnix(t, db.Addr())
	p.send("INCR n\r\n")
	<-entered
	p.send("MULTI\r\nINCR n\r\nEXEC\r\n")

	closed := make(chan error)
	go func() { closed <- db.Close() }()
	until(t, func() bool {
		_, err := p.Write(nil)
		return err != nil
	})
	close(resume)
	require.Equal(t, ":1\r\n+OK\r\n+QUEUED\r\n*1\r\n:2\r\n", p.readUntilClosed())
	require.NoError(t, <-closed)
}

func TestPingFailsOnClosedStore(t *testing.T) {
	s := store.New(store.Options{})
	srv := NewServer(s, Options{})
	defer func() { _ = srv.Close() }()
	p := dialMemory(t, srv)
	require.NoError(t, s.Close())
	p.do("PING", "-")
}
