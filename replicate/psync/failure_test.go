package psync_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/internal/repl/propagate"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// followRecording makes s follow a fake primary that sends text and then disconnects. If hold is not nil, the
// primary disconnects only when hold is closed. It returns the first error of the link.
func followRecording(t *testing.T, s *store.Store, text string, hold <-chan struct{}) error {
	return firstLinkError(t, s, func() net.Conn {
		here, there := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, there) }()
		return recording{here, strings.NewReader(handshakeReplies + text), hold}
	})
}

// handshakeReplies is what a primary sends before its reply to PSYNC.
const handshakeReplies = "-ERR Unrecognized REPLCONF option: version\r\n+OK\r\n"

// firstLinkError makes s follow the primary that dial connects to, and returns the first error of the link.
func firstLinkError(t *testing.T, s *store.Store, dial func() net.Conn) (first error) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := psync.Follow(ctx, s, psync.Options{Address: "played", Changed: func(st psync.Status) {
		if st.Phase == psync.Connecting {
			first = st.Err
			cancel()
		}
	}, Dial: func(context.Context, string, string) (net.Conn, error) {
		return dial(), nil
	}})
	if first == nil {
		return err
	}
	return first
}

type recording struct {
	net.Conn
	text *strings.Reader
	hold <-chan struct{}
}

func (r recording) Read(b []byte) (int, error) {
	if r.text.Len() == 0 && r.hold != nil {
		<-r.hold
	}
	return r.text.Read(b)
}

// fullSyncReply returns a reply to PSYNC with an RDB file that has the given header and encoded keys.
func fullSyncReply(head, keys string) string {
	mark := strings.Repeat("a", 40)
	return "+FULLRESYNC " + mark + " 100\r\n\n$EOF:" + mark + "\r\n" + head + keys + "\xff" + strings.Repeat("\x00", 8) + mark
}

func commands(lines ...string) (text string) {
	for _, l := range lines {
		text += string(propagate.AppendCommand(nil, strings.Fields(l)...))
	}
	return text
}

// TestStreamTruncatedAtEveryByte checks that the store's data and offset are always those of the last complete
// transaction.
func TestStreamTruncatedAtEveryByte(t *testing.T) {
	t.Parallel()
	steps := []string{fullSyncReply("REDIS0009", "\x00\x01k\x011"), commands("APPEND k 2"), commands("MULTI", "APPEND k 3", "APPEND k 4", "EXEC"), commands("PING")}
	n, text := serve(t, newFollower(t), resp.Options{}), strings.Join(steps, "")
	for end := range len(text) + 1 {
		require.Error(t, followRecording(t, n.store, text[:end], nil))
		want, offset, at := "", 0, 0
		for i, step := range steps {
			if at += len(step); at <= end {
				want, offset = []string{"1", "12", "1234", "1234"}[i], 100+at-len(steps[0])
			}
		}
		require.Equal(t, want, n.Must("GET k"), end)
		require.EqualValues(t, offset, psync.StatusOf(n.store).Offset, end)
	}
}

// TestUnsupportedStreamIsReported checks that invalid or unsupported input is described by the error and by INFO,
// and leaves the data unchanged.
func TestUnsupportedStreamIsReported(t *testing.T) {
	t.Parallel()
	n, good := serve(t, newFollower(t), resp.Options{}), fullSyncReply("REDIS0009", "\x00\x01k\x011")
	for _, c := range []struct {
		text, says string
		is         error
	}{
		{good + commands("MULTI", "SET k secret", "CF.ADD k $ secret", "EXEC"), "CF.ADD at offset 100", nil},
		{good + commands("LPUSH k secret"), "LPUSH", store.ErrWrongType},
		{good + commands("SELECT 99"), "SELECT", store.ErrDB},
		{good + "*1\r\n$99999999999999\r\n", "length", psync.ErrProtocol},
		{good + "*1\r\n$1\r\nsecret\r\n", "longer", psync.ErrProtocol},
		{fullSyncReply("REDIS0099", "\x63\x01m"), "version 99, with the unknown value type or opcode 99", persist.ErrVersion},
		{fullSyncReply("REDIS0009", "\x07\x01m\x01\x00"), "module", rdb.ErrUnsupported},
		{fullSyncReply("REDIS0009", "\x63\x01m"), "unknown value type", persist.ErrCorrupt},
		{"HTTP/1.1 400 Bad Request\r\n", "HTTP", psync.ErrProtocol},
	} {
		err := followRecording(t, n.store, c.text, nil)
		require.ErrorContains(t, err, c.says)
		require.NotContains(t, err.Error(), "secret")
		if c.is != nil {
			require.ErrorIs(t, err, c.is)
		}
		if c.is == store.ErrDB || c.is == persist.ErrVersion || c.is == rdb.ErrUnsupported { // these errors are permanent
			require.Contains(t, n.Info("master_link_error"), c.says)
		}
		require.Equal(t, "1", n.Must("GET k"))
	}
}

// slowCloser is a connection whose Close returns only after the calls that it has interrupted. It needs virtual time.
type slowCloser struct{ net.Conn }

func (c slowCloser) Close() error {
	defer time.Sleep(time.Millisecond)
	return c.Conn.Close()
}

// TestInterruptedAckDoesNotHideCause checks the error of a link that fails while it is sending an acknowledgement.
func TestInterruptedAckDoesNotHideCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, there) }()
		go func() {
			_, _ = io.WriteString(there, handshakeReplies+fullSyncReply("REDIS0009", ""))
			synctest.Wait()
			_ = there.SetReadDeadline(time.Now())
			time.Sleep(2 * time.Second) // the next acknowledgement blocks
			_, _ = io.WriteString(there, "*1\r\n$1\r\ntoo long\r\n")
		}()
		err := firstLinkError(t, newFollower(t), func() net.Conn { return slowCloser{here} })
		require.ErrorIs(t, err, psync.ErrProtocol)
	})
}

// TestOldDataIsServedDuringFullSync also checks that the replica reports offset 0 meanwhile, so that Sentinel does
// not choose it.
func TestOldDataIsServedDuringFullSync(t *testing.T) {
	t.Parallel()
	n, hold, ended := serve(t, newFollower(t), resp.Options{}), make(chan struct{}), make(chan error)
	require.Error(t, followRecording(t, n.store, fullSyncReply("REDIS0009", "\x00\x01k\x011"), nil))
	require.Equal(t, "100", n.Info("slave_repl_offset"))
	text := fullSyncReply("REDIS0009", "\x00\x01k\x012")
	go func() { ended <- followRecording(t, n.store, text[:len(text)-45], hold) }()
	n.Await("master_sync_in_progress", "1")
	require.Equal(t, "0 down 1", n.Info("slave_repl_offset")+" "+n.Info("master_link_status")+" "+n.Must("GET k"))
	close(hold)
	require.Error(t, <-ended)
}

// TestFirstSyncTakesTwiceTheMemory checks that a full sync at most doubles the memory in use and reports its
// progress. It measures the heap, so it is not parallel.
func TestFirstSyncTakesTwiceTheMemory(t *testing.T) {
	testenv.SkipShort(t, "weighs memory")
	p, s := redis(t, "--repl-diskless-sync", "no", "--repl-backlog-size", "16kb"), newFollower(t)
	p.Must("DEBUG POPULATE 200000 key 200")
	fill := func() (most int) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var last psync.Status
		require.ErrorIs(t, psync.Follow(ctx, s, psync.Options{Address: p.Addr, Changed: func(st psync.Status) {
			if most, last = max(most, heap()), st; st.Phase == psync.Following {
				cancel()
			}
		}}), context.Canceled)
		require.Positive(t, last.Total)
		require.Equal(t, last.Total, last.Loaded)
		return most
	}
	before := heap()
	fill()
	once := heap() - before
	p.Must("DEBUG CHANGE-REPL-ID")
	most := fill() - before
	t.Logf("%.2f times %d MiB", float64(most)/float64(once), once>>20)
	require.Less(t, most, 2*once+16<<20, "a full sync must use at most twice the data's memory, plus read buffers")
	require.Less(t, heap()-before, once+once/4)
	runtime.KeepAlive(s)
}

// TestStalledLinkTimesOut checks that both ends close a link that stops delivering data, and then resume with a
// partial sync.
func TestStalledLinkTimesOut(t *testing.T) {
	t.Parallel()
	p, r := inMemory(t), inMemory(t)
	p.Must("CONFIG SET repl-timeout 2 repl-ping-replica-period 1")
	r.Must("CONFIG SET repl-timeout 2")
	link := behindProxy(t, p.Node, r.Node)
	before := r.Number("slave_repl_offset")
	r.Until("a ping", func() bool { return r.Number("slave_repl_offset") > before })
	link.Stall(true)
	p.Must("SET k v")
	p.Await("repl_last_dropped", "repl-timeout")
	r.Await("master_link_error", "timeout")
	require.Greater(t, psync.StatusOf(r.store).Lag, time.Second)
	link.Stall(false)
	requireSame(t, p.Node, r.Node)
	require.Equal(t, 1, p.Number("sync_full"))
}

func TestWrongPassword(t *testing.T) {
	t.Parallel()
	p, r := redis(t), inMemory(t)
	p.Must("ACL SETUSER copier on >secret +psync +replconf")
	r.Must("CONFIG SET masteruser copier masterauth wrong")
	r.Follow(p.Addr)
	r.Await("master_link_error", "WRONGPASS")
	require.ErrorIs(t, psync.StatusOf(r.store).Err, psync.ErrRefused)
	r.Must("CONFIG SET masterauth secret")
	r.CatchUp(p)
	require.Equal(t, "1", r.Must("CLIENT KILL TYPE master"))
	p.Await("sync_partial_ok", "1")
	require.NotContains(t, fmt.Sprintf("%v %#v", psync.Options{Password: "secret", Sentinel: psync.Sentinel{Password: "secret"}}, resp.Options{PrimaryPassword: "secret"}), "secret")
}

func TestOverTLS(t *testing.T) {
	t.Parallel()
	web := httptest.NewTLSServer(nil) // for its certificate
	web.Close()
	trust := web.Client().Transport.(*http.Transport).TLSClientConfig
	p := inMemory(t)
	p.Must("DEBUG POPULATE 20000")
	secure := serve(t, p.store, resp.Options{Password: "secret", TLS: &tls.Config{Certificates: web.TLS.Certificates}})
	r := serve(t, newFollower(t), resp.Options{ReplicaOf: secure.Addr, PrimaryPassword: "secret", PrimaryTLS: trust})
	c := follow(t, secure.Addr, psync.Options{Password: "secret", TLS: trust})
	p.Must("WAIT 2 0")
	p.Must("SET k v")
	p.Must("WAIT 2 0")
	require.Equal(t, "20001", r.Must("DBSIZE"))
	require.Equal(t, "20001", do(t, c.own, "DBSIZE").Text)

	wary := inMemory(t)
	wary.Must("CONFIG SET tls-replication yes")
	wary.Follow(secure.Addr)
	wary.Await("master_link_error", "certificate")
}

func TestReplicationCycleIsRejected(t *testing.T) {
	t.Parallel()
	a := inMemory(t)
	a.Must("SET k v")
	c := replicaOf(t, replicaOf(t, a.Node).Node)
	a.Follow(c.Addr)
	a.Await("master_link_error", "replication cycle")
	require.ErrorIs(t, psync.StatusOf(a.store).Err, psync.ErrCircle)
	a.Follow(a.Addr)
	a.Await("master_link_error", "myself")
	require.Equal(t, "v", a.Must("GET k"))
}

// TestFullDiskDuringAFirstSync checks that the replica acknowledges nothing, reports the cause, and recovers when
// space is available.
func TestFullDiskDuringAFirstSync(t *testing.T) {
	t.Parallel()
	p, disk := inMemory(t), vfstest.NewFaults(vfstest.NewMem())
	open := func() *node {
		d := store.Durability{Snapshots: snapdir.New(disk, snapdir.Options{}), Log: wal.Open(disk, wal.Options{})}
		s, err := store.OpenBackend(t.Context(), store.Options{Follower: true, Durability: d})
		require.NoError(t, err)
		return serve(t, s, resp.Options{})
	}
	r := open()
	p.Must("SET k 1")
	disk.Inject(vfstest.Fail(syscall.ENOSPC, vfstest.OpWrite))
	r.Follow(p.Addr)
	r.Await("master_link_error", "no space")
	p.Must("SET l 2")
	require.Equal(t, "0", p.Must("WAIT 1 100"))
	disk.Inject(nil)
	requireSame(t, p.Node, r.Node)
	r.stop(t)
	require.Equal(t, oracle.Contents(t, p.Client), oracle.Contents(t, open().Client))
}
