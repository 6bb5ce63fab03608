package redistest

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store/resp"
)

func TestVersionRejectsNewerCommands(t *testing.T) {
	s := New(t, Options{Version: "6.2"})
	s.Load(t, "HSETEX h EX 60 FIELDS 1 f v") // not restricted
	for _, s := range []*Server{s, s.Fork(t)} {
		p := dial(t, s)
		p.do("GETEX k", "$-1\r\n")
		p.do("HTTL h FIELDS 1 f", "-ERR unknown command 'HTTL', with args beginning with: 'h' 'FIELDS' '1' 'f' \r\n")
		p.do("client no-evict on", "-ERR unknown subcommand 'no-evict'. Try CLIENT HELP.\r\n")
		p.do(`EVAL "return redis.pcall('EXPIRETIME', 'h')" 0`, "-ERR Unknown Redis command called from script\r\n")
		p.do(`EVAL "return redis.REDIS_VERSION" 0`, "$5\r\n6.2.0\r\n")
		p.do("COMMAND INFO lmpop client|no-evict", "*2\r\n$-1\r\n$-1\r\n")
		p.do("MULTI\r\nEXPIRETIME h", "+OK\r\n-ERR unknown command 'EXPIRETIME', with args beginning with: 'h' \r\n")
		p.do("EXEC", "-EXECABORT Transaction discarded because of previous errors.\r\n")
	}
}

func TestVersionHidesNewerCommands(t *testing.T) {
	n := oracle.NodeAt(t, New(t, Options{Version: "7.0.15"}).Addr())
	require.Equal(t, "7.0.15", reportedVersion(n))
	for _, line := range []string{"COMMAND", "COMMAND LIST", "COMMAND DOCS", "COMMAND INFO client", "ACL CAT slow"} {
		reply := n.Ask(line)
		require.Contains(t, reply, "client|no-evict", line)
		require.NotContains(t, reply, "client|setinfo", line)
		require.NotContains(t, reply, "waitaof", line)
	}
	require.Contains(t, n.Ask("ACL SETUSER u +waitaof"), "Unknown command")
}

func TestVersionsCompareAsNumbers(t *testing.T) {
	for _, c := range []struct{ version, has, lacks string }{
		{"6.0.5", "hello", "lpos"}, {"6.0.6", "lpos", "getex"}, {"6.0", "lpos", "getex"}, {"7", "lmpop", "waitaof"},
		{"7.10", "hexpire", "hgetex"}, {"8.2", "hgetex", "msetex"}, {"8.10", "msetex", "client|capa"}, {"10.0", "delex", "delifeq"},
	} {
		n := oracle.NodeAt(t, New(t, Options{Version: c.version}).Addr())
		require.Contains(t, n.Ask("COMMAND INFO", c.has), c.has, c.version)
		require.NotContains(t, n.Ask("COMMAND INFO", c.lacks), c.lacks, c.version)
	}
}

func TestVersionRejectsOptionsWhenRedisDoes(t *testing.T) {
	p := dial(t, New(t, Options{Version: "6.0"}))
	p.do("MULTI\r\nSET k v GET\r\nSET k v\r\nEXEC", "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n-ERR syntax error\r\n+OK\r\n")
	p.do("MULTI\r\nEXPIRE k 1 NX", "+OK\r\n-ERR wrong number of arguments for 'expire' command\r\n")
	p.do("EXEC", "-EXECABORT Transaction discarded because of previous errors.\r\n")
	p.do(`EVAL "return redis.pcall('SET', 'k', 'w', 'GET')" 0`, "-ERR syntax error\r\n")
	p.do("GET k", "$1\r\nv\r\n")
	p.do(`EVAL "#!lua\nreturn 1" 0`, "-ERR syntax error\r\n")
}

func TestVersionAppliesToEveryNodeOfCluster(t *testing.T) {
	for _, s := range NewCluster(t, ClusterOptions{Shards: 1, Replicas: 1, Node: Options{Version: "6.2"}}).Nodes() {
		dial(t, s).do("CLUSTER SHARDS", "-ERR unknown subcommand 'SHARDS'. Try CLUSTER HELP.\r\n")
	}
}

func TestVersionKeepsRenamedCommands(t *testing.T) {
	acl := &resp.ACL{RenamedCommands: map[string]string{"get": "read", "getex": "newer"}}
	p := dial(t, New(t, Options{Version: "6.0", Server: resp.Options{ACL: acl}}))
	p.do("READ k", "$-1\r\n")
	p.do("NEWER", "-ERR unknown command 'NEWER', with args beginning with: \r\n")
}

func TestInvalidVersionFailsTest(t *testing.T) {
	acl := &resp.ACL{Users: map[string]string{"app": "on nopass +getex"}}
	for want, o := range map[string]Options{
		`Options.Version "v7" must be a version of Redis, 6.0 or later`: {Version: "v7"},
		`Options.Version "5.0" must be`:                                 {Version: "5.0"},
		`with Options.Version "6.0": user "app"`:                        {Version: "6.0", Server: resp.Options{ACL: acl}},
	} {
		r := &recorder{TB: t}
		failure := r.run(func() { New(r, o) })
		require.True(t, strings.HasPrefix(failure, "redistest: "+want), failure)
	}
}

func TestVersionExcludesRedisVersion(t *testing.T) {
	rec := &recorder{TB: t}
	both := Options{Version: "6.2", Server: resp.Options{RedisVersion: "7.0"}}
	require.Contains(t, rec.run(func() { New(rec, both) }), "RedisVersion must be empty")
}
