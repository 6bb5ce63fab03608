package psync_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// renaming starts Redis 8.8 with three commands that Reside cannot know: SETADD writes a supported type, ARRAYSET an
// unsupported one, and UNIONSTORE has keys at variable positions.
func renaming(t *testing.T) *oracle.Node {
	return oracle.NodeAt(t, oracle.StartOther(t, "redis-8.8", "--repl-diskless-sync-delay", "0", "--rename-command", "sadd", "setadd",
		"--rename-command", "armset", "arrayset", "--rename-command", "zunionstore", "unionstore"))
}

// A partialCopy is a served store that follows a primary, and its log.
type partialCopy struct {
	*node
	primary *oracle.Node
	options psync.Options
	log     oracle.LogBuffer
	stop    context.CancelFunc
	ended   <-chan error
}

func startCopy(t *testing.T, p *oracle.Node, o psync.Options) *partialCopy {
	c := &partialCopy{primary: p, options: o}
	c.node = serve(t, store.New(store.Options{Follower: true, Logger: c.log.Logger()}), resp.Options{})
	c.follow(t)
	return c
}

func (c *partialCopy) follow(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	c.options.Address = c.primary.Addr
	c.stop, c.ended = stop, background(func() error { return psync.Follow(ctx, c.store, c.options) })
	c.CatchUp(c.primary)
}

// requireSupported checks that the copy has exactly the supported keys "in:*" of the primary's databases 0 and 1. It
// compares names, types and expiration times, and the values of strings.
func (c *partialCopy) requireSupported(t *testing.T, after string) {
	t.Helper()
	c.CatchUp(c.primary)
	list := func(n *oracle.Node) (lines []string) {
		for _, db := range []string{"1", "0"} {
			n.Must("SELECT", db)
			for _, k := range do(t, n.Client, "KEYS", "in:*").Elems {
				if kind := n.Must("TYPE", k.Text); kind != "array" && kind != "vectorset" {
					lines = append(lines, strings.Join([]string{db, k.Text, kind, n.Ask("PEXPIRETIME", k.Text), n.Ask("GET", k.Text)}, " "))
				}
			}
		}
		slices.Sort(lines)
		return lines
	}
	require.Equal(t, list(c.primary), list(c.Node), after)
}

func (c *partialCopy) awaitLog(text string) {
	c.Until(text, func() bool { return c.log.Count(text) > 0 })
}

// calls returns how often the primary has run a command.
func calls(p *oracle.Node, command string) string {
	_, rest, _ := strings.Cut(p.Must("INFO commandstats"), "cmdstat_"+command+":calls=")
	n, _, _ := strings.Cut(rest, ",")
	return n
}

func TestPartialCopyIgnoresUnselectedUnsupportedKeys(t *testing.T) {
	t.Parallel()
	p := renaming(t)
	mustAll(p, "VADD out:v VALUES 2 1 2 x; ARSET out:a 0 x; ZADD out:z 1 x; SET in:k 1")
	c := startCopy(t, p, psync.Options{Patterns: []string{"in:*"}})
	for _, lines := range []string{
		"VADD out:v VALUES 2 1 2 y; VADD out:w VALUES 2 1 2 y; INCR in:k", "SETADD out:s x", "UNIONSTORE out:u 1 out:z",
		"MULTI; INCR in:k; SELECT 1; VADD out:v VALUES 2 1 2 z; SET in:k 5; SELECT 0; EXEC", "INCR in:k",
		"CLIENT KILL TYPE normal; ARSET out:a 1 y; INCR in:k",
	} {
		mustAll(p, lines)
		c.requireSupported(t, lines)
	}
	require.Equal(t, "1 full, 0 partial", syncs(p))
	require.Equal(t, "4", calls(p, "command|info"), "expected one COMMAND INFO call for each unknown command name")
	require.Zero(t, psync.StatusOf(c.store).Skipped)

	p.Must("VADD in:v VALUES 2 1 2 " + secret)
	err := <-c.ended
	require.ErrorIs(t, err, rdb.ErrUnsupported)
	require.ErrorContains(t, err, "VADD")
	c.awaitLog("the primary has a value of a module (vectorset), which is not supported")
	require.Regexp(t, `VADD.*unknown command`, c.log.String())
	require.NotRegexp(t, "withheld|in:v|"+secret, c.log.String())
}

func TestSkipNeedsNoResync(t *testing.T) {
	t.Parallel()
	p := renaming(t)
	mustAll(p, "VADD in:v VALUES 2 1 2 x; ARSET in:a 0 "+secret+"; MSET in:1 1 in:2 2 in:3 3 in:4 4")
	payload := p.Must("DUMP in:a")
	c := startCopy(t, p, psync.Options{Skip: true})
	require.EqualValues(t, 2, psync.StatusOf(c.store).Skipped)
	for _, lines := range []string{
		"VADD in:v VALUES 2 1 2 y; VADD in:new VALUES 2 1 2 y; ARINSERT in:a " + secret, "EXPIRE in:v 1000; PERSIST in:v; DEL in:new",
		"RENAME in:v in:1", "RENAMENX in:1 in:v", "COPY in:a in:2 REPLACE", "SET in:2 x XX", "RENAME in:2 in:v",
		"SELECT 1; SET in:3 x; SELECT 0; COPY in:a in:3 DB 1 REPLACE", "MOVE in:a 1", "SWAPDB 0 1", "RENAME in:a in:b; SWAPDB 0 1",
		"MULTI; DEL in:3; ARSET in:3 0 x; RENAME in:3 in:v; SET in:3 y; EXEC", "ARDEL in:v 0; RPUSH in:v x",
		"SET in:fresh x KEEPTTL", "PUBLISH channel x", "ARRAYSET in:asked 0 x", "ARRAYSET in:asked 1 x; DEL in:asked",
	} {
		mustAll(p, lines)
		c.requireSupported(t, lines)
	}
	p.Must("RESTORE in:4 0", payload, "REPLACE")
	c.requireSupported(t, "RESTORE")
	require.Equal(t, "1 full, 0 partial", syncs(p))
	require.EqualValues(t, 9, psync.StatusOf(c.store).Skipped)

	c.awaitLog(`count=2 kinds="a value of a module (vectorset), an array"`)
	c.awaitLog("command=ARRAYSET")
	require.Equal(t, 1, c.log.Count("command=VADD"))
	require.NotRegexp(t, "in:|"+secret, c.log.String())
	require.Equal(t, "0", p.Must("WAIT 1 10"))
	require.ErrorIs(t, c.store.Promote(t.Context()), store.ErrPartialReplica)
}

func TestSkipResyncsInsteadOfDiverging(t *testing.T) {
	t.Parallel()
	for lines, says := range map[string]string{
		"SETADD in:s x":                                         "it writes a set",
		"UNIONSTORE in:z 1 out:missing":                         "UNIONSTORE",
		"EXPIRE in:a 1000; SET in:a x KEEPTTL":                  "a key that was skipped",
		"EXPIRE in:a 1000; MSETEX 1 in:a x KEEPTTL":             "a key that was skipped",
		"MULTI; SETADD in:s x; RENAME in:s in:t; EXEC":          "a key that was skipped",
		"MULTI; SETADD in:s x; SWAPDB 0 1; EXEC":                "a key that was skipped",
		"ACL SETUSER default -command; VADD out:v VALUES 1 1 x": "denies COMMAND INFO",
	} {
		t.Run(lines, func(t *testing.T) {
			t.Parallel()
			p := renaming(t)
			mustAll(p, "ARSET in:a 0 x; ZADD in:z 1 x")
			c := startCopy(t, p, psync.Options{Skip: true, Patterns: []string{"in:*"}})
			mustAll(p, lines)
			c.awaitLog(says)
			c.requireSupported(t, lines)
			require.Equal(t, 2, p.Number("sync_full"))
			require.NotContains(t, c.log.String(), "withheld")
		})
	}
}

// TestSkipResumesWithoutItsOmittedKeys checks that a new link, which does not know the keys that were omitted,
// resumes with a partial resync. A link without Skip must not resume from the same data.
func TestSkipResumesWithoutItsOmittedKeys(t *testing.T) {
	t.Parallel()
	p := renaming(t)
	mustAll(p, "ARSET in:a 0 x; ARSET in:b 0 x; SET in:k 1")
	c := startCopy(t, p, psync.Options{Skip: true})
	c.stop()
	<-c.ended
	mustAll(p, "ARSET in:a 1 y; COPY in:a in:k REPLACE; SET in:b x XX")
	c.follow(t)
	c.requireSupported(t, "")
	require.Equal(t, "1 full, 1 partial", syncs(p))

	require.ErrorIs(t, psync.Follow(t.Context(), c.store, psync.Options{Address: p.Addr}), rdb.ErrUnsupported)
}

func TestUnknownCommandWithoutKeysIsNotSkipped(t *testing.T) {
	t.Parallel()
	p := oracle.NodeAt(t, oracle.StartOther(t, "redis-8.8", "--repl-diskless-sync-delay", "0", "--rename-command", "flushdb", "wipe"))
	p.Must("SET in:k 1")
	c := startCopy(t, p, psync.Options{Skip: true})
	p.Must("WIPE")
	c.awaitLog("the primary names no keys for it")
	c.requireSupported(t, "")
}

func TestDemoteRejectsSkip(t *testing.T) {
	err := psync.Demote(shortContext(t), inMemory(t).store, psync.Options{Address: inMemory(t).Addr, Skip: true})
	require.ErrorContains(t, err, "Options.Skip")
}

func TestNewerSnapshotIsLoggedOnce(t *testing.T) {
	t.Parallel()
	var log oracle.LogBuffer
	s := store.New(store.Options{Follower: true, Logger: log.Logger()})
	require.Error(t, followRecording(t, s, fullSyncReply("REDIS0018", "\x00\x01k\x011"), nil))
	require.EqualValues(t, 100, psync.StatusOf(s).Offset)
	require.Error(t, followRecording(t, s, fullSyncReply("REDIS0019", "\x63"), nil))
	require.NoError(t, s.Close())
	require.Equal(t, 1, log.Count(`newer version than Reside knows" version=18`))
	require.Contains(t, log.String(), "RDB version 19, with the unknown value type or opcode 99")
}

func TestIndexDefinitionNeedsNoResync(t *testing.T) {
	t.Parallel()
	p := oracle.NodeAt(t, oracle.StartOther(t, "redis-8.8", "--repl-diskless-sync-delay", "0", "--rename-command", "flushdb", "ft.create"))
	c := startCopy(t, p, psync.Options{Skip: true})
	mustAll(p, "FT.CREATE; SET in:k 1")
	c.requireSupported(t, "")
	require.Equal(t, "1 full, 0 partial", syncs(p))
	c.awaitLog("command=FT.CREATE")
}
