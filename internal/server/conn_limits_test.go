package server

import (
	"crypto/sha1"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/test/testenv"
)

const replyLimitError = "-ERR reply exceeds reply-size-limit (100000 bytes)\r\n"

func TestReplyLimit(t *testing.T) {
	_, addr := start(t, Options{MaxReply: 100_000})
	p := dial(t, addr)
	p.do("SETRANGE v 29999 x\r\nEVAL \"return redis.call('sadd', 's', redis.call('get', 'v'))\" 0", ":30000\r\n:1\r\n")
	for _, line := range []string{
		"MGET v v v v v",
		"SRANDMEMBER s -100",
		`EVAL "local v = redis.call('get', 'v') redis.call('del', 'v') return {v, v, v, v, v, v, v, v, v, v}" 0`,
	} {
		p.do("PING\r\n"+line+"\r\nSTRLEN v", "+PONG\r\n"+replyLimitError+":30000\r\n")
	}
	p.do("MULTI\r\nDEL s\r\nSELECT 1\r\nSELECT 0\r\nMGET v v v v v\r\nEXEC", "+OK\r\n"+strings.Repeat("+QUEUED\r\n", 4)+replyLimitError)
	p.do("SCARD s", ":1\r\n")

	// The limit is for each reply, not for a pipeline.
	value := "$30000\r\n" + strings.Repeat("\x00", 29999) + "x\r\n"
	p.do(strings.Repeat("MGET v v v\r\n", 3)+"PING", strings.Repeat("*3\r\n"+value+value+value, 3)+"+PONG\r\n")
}

func TestReplyLimitKeepsRemovedData(t *testing.T) {
	_, addr := start(t, Options{MaxReply: 100_000})
	p := dial(t, addr)
	p.do("SETRANGE v 499999 x\r\nGET v", ":500000\r\n"+replyLimitError)
	require.Len(t, p.query("GETDEL v"), 500_000)
}

func TestHardLimitStopsOneReply(t *testing.T) {
	_, addr := start(t, Options{OutputHard: 1 << 20})
	dial(t, addr).do("SETRANGE v 499999 x", ":500000\r\n")
	for _, line := range []string{
		"MGET" + strings.Repeat(" v", 200),
		`EVAL "local t, v = {}, redis.call('get', 'v') for i = 1, 200 do t[i] = v end return t" 0`,
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		p := dial(t, addr)
		p.send(line + "\r\n")
		require.Empty(t, p.readUntilClosed())
		runtime.ReadMemStats(&after)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(10<<20))
	}
}

func TestScriptRolledBackAtLimit(t *testing.T) {
	testenv.Sequential(t)
	_, addr := start(t, Options{})
	p := dial(t, addr)
	p.do("CONFIG SET script-memory-limit 1mb maxmemory 2mb\r\nSETRANGE v 99999 x\r\nSET n 0", "+OK\r\n:100000\r\n+OK\r\n")
	for source, want := range map[string]string{
		"redis.pcall('mget', 'v', 'v', 'v', 'v', 'v', 'v', 'v', 'v', 'v', 'v', 'v', 'v')": "the reply of a command exceeds",
		"for i = 1, 1e9 do redis.pcall('copy', 'v', 'v' .. i) end":                        "exceeds maxmemory by more than",
		"for i = 1, 1e6 do redis.call('set', i, 1) redis.call('del', i) end":              "its undo log exceeds",
	} {
		got := p.query(fmt.Sprintf("EVAL %q 0", "redis.call('incr', 'n') "+source))
		require.Contains(t, got, want)
		require.True(t, strings.HasPrefix(got, "-OOM "), got)
		p.do("GET n\r\nDBSIZE", "$1\r\n0\r\n:2\r\n")
	}
}

func TestScriptLimitCountsMessagesButNotOldReplies(t *testing.T) {
	_, addr := start(t, Options{})
	p := dial(t, addr)
	p.do("CONFIG SET script-memory-limit 1mb", "+OK\r\n")
	p.do(`EVAL "local v = string.rep('x', 1e4) for i = 1, 1000 do redis.call('getset', 'k', v) end return 1" 0`, ":1\r\n")
	require.Contains(t, p.query(`EVAL "while true do redis.call('publish', 'c', string.rep('x', 1000)) end" 0`), "its undo log exceeds")
}

func TestExecRolledBackAtLimit(t *testing.T) {
	_, addr := start(t, Options{})
	p := dial(t, addr)
	p.do("CONFIG SET script-memory-limit 1mb maxmemory 2mb\r\nMULTI", "+OK\r\n+OK\r\n")
	for i := range 20 {
		p.do(fmt.Sprintf("SETRANGE k%d 1000000 x", i), "+QUEUED\r\n")
	}
	require.Contains(t, p.query("EXEC"), "-EXECABORT Transaction discarded because of: OOM")
	p.do("DBSIZE", ":0\r\n")
}

func TestEvalCacheEvictsLeastRecentlyUsed(t *testing.T) {
	testenv.Sequential(t)
	s, addr := start(t, Options{})
	p := dial(t, addr)
	digest := func(i int) string { return fmt.Sprintf("%x", sha1.Sum(fmt.Appendf(nil, "return %d", i))) }
	p.do(`EVAL "return -1" 0`, ":-1\r\n")
	require.Equal(t, digest(-1), p.query(`SCRIPT LOAD "return -1"`))
	for i := range 2 * scripting.MaxEvalScripts {
		p.do(fmt.Sprintf("EVAL \"return %d\" 0\r\nEVALSHA %s 0", i, digest(0)), fmt.Sprintf(":%d\r\n:0\r\n", i))
	}
	n, _ := s.scripts.Cache.Size()
	require.Equal(t, scripting.MaxEvalScripts+1, n)
	p.do("SCRIPT EXISTS "+digest(-1)+" "+digest(1)+" "+digest(2*scripting.MaxEvalScripts-1), "*3\r\n:1\r\n:0\r\n:1\r\n")
}

func TestLoadedCodeIsLimited(t *testing.T) {
	for _, tt := range []struct{ format, flush string }{
		{`SCRIPT LOAD "return %d"`, "SCRIPT FLUSH"},
		{`FUNCTION LOAD "#!lua name=l%[1]d\nredis.register_function('f%[1]d', function() end)"`, "FUNCTION FLUSH"},
	} {
		_, addr := start(t, Options{})
		p := dial(t, addr)
		p.do("CONFIG SET script-memory-limit 200kb", "+OK\r\n")
		i := 0
		for ; !strings.Contains(p.query(fmt.Sprintf(tt.format, i)), "script-memory-limit"); i++ {
			require.Less(t, i, 2000)
		}
		require.Positive(t, i)
		p.do(`EVAL "return 1234567" 0`, ":1234567\r\n")
		p.do(tt.flush, "+OK\r\n")
		require.NotContains(t, p.query(fmt.Sprintf(tt.format, i)), "ERR")
	}
}

func TestClientStateLimit(t *testing.T) {
	const refusal = "-ERR subscriptions, watched keys and tracking prefixes exceed client-state-limit (600 bytes)\r\n"
	_, addr := start(t, Options{MaxClientState: 600})
	p := dial(t, addr)
	p.do("WATCH a b c\r\nWATCH a b\r\nWATCH c\r\nSUBSCRIBE c\r\nUNWATCH", refusal+"+OK\r\n"+refusal+refusal+"+OK\r\n")
	p.do("CLIENT TRACKING ON BCAST PREFIX a PREFIX b\r\nCLIENT TRACKING ON BCAST PREFIX c\r\nCLIENT TRACKING OFF", "+OK\r\n"+refusal+"+OK\r\n")
	confirm := func(what, name string, n int) string {
		return fmt.Sprintf("*3\r\n$%d\r\n%s\r\n$1\r\n%s\r\n:%d\r\n", len(what), what, name, n)
	}
	p.do("SUBSCRIBE a b\r\nPSUBSCRIBE c", confirm("subscribe", "a", 1)+confirm("subscribe", "b", 2)+refusal)
	p.do("SUBSCRIBE a\r\nUNSUBSCRIBE a\r\nPSUBSCRIBE c", confirm("subscribe", "a", 2)+confirm("unsubscribe", "a", 1)+confirm("psubscribe", "c", 2))
}

func TestQueryLimitCountsCommandsWithoutArguments(t *testing.T) {
	_, addr := start(t, Options{MaxQuery: 1 << 20})
	p := dial(t, addr)
	go func() { _, _ = p.Write([]byte("MULTI\r\n" + strings.Repeat("PING\r\n", 100_000) + "QUIT\r\n")) }()
	require.Less(t, strings.Count(p.readUntilClosed(), "QUEUED"), 50_000)
}

func TestInfoBesideEndlessScript(t *testing.T) {
	s, addr := start(t, Options{})
	p := dial(t, addr)
	p.do("CONFIG SET busy-reply-threshold 3600000\r\nSET k v EX 1000", "+OK\r\n+OK\r\n")
	slow := dial(t, addr)
	slow.send("EVAL \"redis.call('get', 'k') while true do redis.call('keys', 'x') end\" 0\r\n")
	until(t, func() bool { return s.eng.Stats().Hits > 0 })
	require.Contains(t, p.query("INFO everything"), "db0:keys=1,expires=1")
	p.do("ROLE\r\nSCRIPT KILL", "*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n+OK\r\n")
	slow.want("-ERR Script killed")
}

func TestClosingStoreEndsBusyScript(t *testing.T) {
	s, addr := start(t, Options{})
	p := dial(t, addr)
	p.do("CONFIG SET busy-reply-threshold 1", "+OK\r\n")
	p.send("EVAL \"redis.call('set', 'k', 1) while true do end\" 0\r\n")
	until(t, func() bool { return s.scripts.Busy() })
	s.eng.Close()
	p.want("-ERR reside: the store is closed\r\n")
	require.Zero(t, s.eng.Len(0))
}

func TestSortGetsReplyError(t *testing.T) {
	_, addr := start(t, Options{MaxReply: 100_000})
	p := dial(t, addr)
	p.do("SETRANGE v1 29999 x\r\nRPUSH l"+strings.Repeat(" 1", 100), ":30000\r\n:100\r\n")
	p.do("SORT l GET v*\r\nPING", replyLimitError+"+PONG\r\n")
}

func TestLibraryVariablesShareOneLimit(t *testing.T) {
	const library = `FUNCTION LOAD "#!lua name=l%[1]d\nlocal t = {} redis.register_function('f%[1]d', function(_, a) t[#t + 1] = string.rep('x', a[1]) return #t end)"`
	_, addr := start(t, Options{})
	p := dial(t, addr)
	p.do("CONFIG SET script-memory-limit 4mb", "+OK\r\n")
	before := heap()
	for i := range 10 {
		require.Equal(t, fmt.Sprint("l", i), p.query(fmt.Sprintf(library, i)))
	}
	for i := range 10 {
		p.do(fmt.Sprintf("FCALL f%d 0 3000000", i), ":1\r\n")
	}
	require.Less(t, heap()-before, int64(8<<20))
	p.do("FCALL f0 0 1\r\nFCALL f9 0 1\r\nFCALL f9 0 1", ":2\r\n:1\r\n:2\r\n")
}

func TestRunningScriptsShareOneLimit(t *testing.T) {
	testenv.SkipShort(t, "allocates hundreds of megabytes")
	const hold = `EVAL "local t = {} for i = 1, ARGV[1] do t[i] = string.rep('x', 1e6) .. i end %s" 1 %s %d`
	s, addr := start(t, Options{})
	p, first := dial(t, addr), dial(t, addr)
	p.do("CONFIG SET script-memory-limit 200mb busy-reply-threshold 3600000", "+OK\r\n")
	second := fmt.Sprintf(hold, "return #t", "b", 180)
	first.send(fmt.Sprintf(hold, "while true do local garbage = t[1] .. 1 end", "a", 120) + "\r\n")
	until(t, func() bool { return engineStateOf(s.eng, s.opt.Handles).scriptMemory.Load() > 120e6 })
	require.Contains(t, p.query(second), "not enough memory")
	p.do("SCRIPT KILL", "+OK\r\n")
	first.want("-ERR Script killed")
	p.do(second, ":180\r\n")
}

func TestTrackedKeysAreLimitedBySize(t *testing.T) {
	testenv.SkipShort(t, "sends 80 MB")
	s, addr := start(t, Options{})
	p := dial(t, addr)
	p.do("CONFIG SET maxmemory 1mb\r\nCLIENT TRACKING ON", "+OK\r\n+OK\r\n")
	for i := range 80 {
		p.send(wireCommand("GET", fmt.Sprint(i, strings.Repeat("x", 1<<20))))
		p.want("$-1\r\n")
	}
	require.EqualValues(t, 63, s.eng.TrackStats().Keys)
}

func TestNewConsumersAreRefusedFarOverMaxMemory(t *testing.T) {
	const refusal = "-OOM command not allowed when used memory > 'maxmemory'.\r\n"
	_, addr := start(t, Options{})
	p := dial(t, addr)
	p.do("XGROUP CREATE s g 0 MKSTREAM\r\nCONFIG SET maxmemory 1\r\nXREADGROUP GROUP g old STREAMS s >", "+OK\r\n+OK\r\n*-1\r\n")
	p.do("CONFIG SET maxmemory 0\r\nSETRANGE big 69999999 x\r\nCONFIG SET maxmemory 1", "+OK\r\n:70000000\r\n+OK\r\n")
	p.do("XREADGROUP GROUP g new STREAMS s >\r\nXCLAIM s g new 0 1-1\r\nXREADGROUP GROUP g old STREAMS s >", refusal+refusal+"*-1\r\n")
}
