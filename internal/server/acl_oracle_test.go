package server

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// client is a RESP client whose calls fail the test on a network error.
type client struct {
	*oracle.Client
	t testing.TB
}

func connect(t testing.TB, addr string) client {
	t.Helper()
	c, err := oracle.Dial(addr, 2)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return client{c, t}
}

func (c client) call(words ...string) oracle.Value {
	c.t.Helper()
	v, err := c.Do(words...)
	require.NoError(c.t, err, words)
	return v
}

// run sends the space-separated words of line, and returns the reply in the notation of package oracle.
func (c client) run(line string) string {
	c.t.Helper()
	return c.call(strings.Fields(line)...).String()
}

// ok runs each line, and checks that the reply is OK.
func (c client) ok(lines ...string) {
	c.t.Helper()
	for _, line := range lines {
		require.Equal(c.t, "+OK", c.run(line), line)
	}
}

// ruleGen generates ACL rules, a few of which are invalid.
type ruleGen struct {
	*rand.Rand
	names []string // of commands and subcommands
}

func (g ruleGen) pick(words ...string) string { return words[g.IntN(len(words))] }

func (g ruleGen) pattern() string {
	return g.pick("k*", "[a-h]*", "[i-r]*", "[s-z]*", "?", "??*", "*1", "d*", "k", "s", "z", "*", "[^k]*", `\k`, "")
}

func (g ruleGen) selectorRule() string {
	switch n := g.IntN(100); {
	case n < 25:
		return g.pick("+", "+", "+", "-") + "@" + g.pick(slices.DeleteFunc(command.AllCategories(), func(c string) bool { return c == "json" || c == "bloom" })...)
	case n < 40:
		return g.pick("+", "-") + g.pick(g.names...)
	case n < 48:
		return g.pick("+@all", "allcommands", "+@ALL", "+@all", "-@all", "nocommands")
	case n < 78:
		return g.pick("~", "~", "%R~", "%W~", "%RW~", "%wr~") + g.pattern()
	case n < 87:
		return "&" + g.pattern()
	case n < 93:
		return g.pick("resetkeys", "resetchannels", "allchannels", "allkeys")
	case n < 99:
		return g.pick("+select|0", "+get|k", "+GET|K", "+set|k", "-get", "+config", "-config|get", "+Client|ID", "-client", "+object|encoding")
	}
	return g.pick("+nope", "-@nope", "%X~a", "%RR~a", "%~a", "+get|", "+config|nope", "+config|get|a", "-select|0", "nonsense", "+")
}

func (g ruleGen) rules() (words []string) {
	for range 1 + g.IntN(6) {
		switch n := g.IntN(100); {
		case n < 75:
			words = append(words, g.selectorRule())
		case n < 90:
			selector := "(" + g.selectorRule()
			for range g.IntN(5) {
				selector += " " + g.selectorRule()
			}
			if selector += ")"; n < 82 {
				words = append(words, selector)
			} else {
				words = append(words, strings.Fields(selector)...)
			}
		default:
			hash := strings.Repeat("a", 64)
			words = append(words, g.pick("on", "off", "nopass", "resetpass", ">a", ">b", "<a", "#"+hash, "!"+hash, "#abc", "clearselectors",
				"reset", "skip-sanitize-payload", "sanitize-payload", "(+get", ""))
		}
	}
	return words
}

// validLines returns the distinct commands of the test scripts that the server at addr knows and that can be parsed.
func validLines(t *testing.T, addr string) (lines [][]string) {
	table, known, seen := newTable(), commandsOf(t, addr), map[string]bool{}
	for _, line := range scriptLines(t) {
		cmd, rest := findCommand(table, line)
		text := strings.Join(line, " ")
		if cmd == nil || seen[text] || known[cmd.Meta().Name] == nil || len(text) > 200 || cmd.NewCall().Decode(new(arg.Walker), rest, 0) != nil {
			continue
		}
		ofRedis8 := func(token string) bool { return strings.HasPrefix(listedSince(cmd.Meta().Name, token), "8.") }
		if slices.ContainsFunc(arg.Tokens(cmd.NewCall().Walk, rest), ofRedis8) { // an older server may find other keys
			continue
		}
		seen[text] = true
		lines = append(lines, line)
	}
	return lines
}

// TestACLMatchesRedis applies random rules to a user on both servers. It compares the errors, the descriptions of the
// user, and the results of ACL DRYRUN for random commands. The oracle is Redis 8.0, which has 7.2's texts.
func TestACLMatchesRedis(t *testing.T) {
	testenv.Sequential(t)
	testenv.Slow(t)
	redisAddr := oracle.StartOther(t, "redis-8.0")
	_, addr := start(t, Options{})
	redis, own := connect(t, redisAddr), connect(t, addr)
	g, lines := newRuleGen(t, redisAddr), slices.DeleteFunc(validLines(t, redisAddr), checkedDifferently)
	results := map[string]int{}
	for range testenv.Long(testenv.Race(300, 3000), testenv.Short(300, 40)) {
		var history [][]string
		same := func(words ...string) oracle.Value {
			want := redis.call(words...)
			require.Equal(t, want.String(), own.call(words...).String(), "%q after %q", words, history)
			return want
		}
		same("ACL", "DELUSER", "u")
		same("CONFIG", "SET", "acl-pubsub-default", g.pick("resetchannels", "resetchannels", "allchannels"))
		same("ACL", "SETUSER", "u")
		for range 1 + g.IntN(5) {
			history = append(history, g.rules())
			same(append([]string{"ACL", "SETUSER", "u"}, history[len(history)-1]...)...)
		}
		same("ACL", "GETUSER", "u")
		same("ACL", "LIST")
		for range 60 {
			text := same(append([]string{"ACL", "DRYRUN", "u"}, lines[g.IntN(len(lines))]...)...).Text
			results[text[strings.LastIndexByte(text, ' ')+1:]]++
		}
	}
	t.Log(results)
	for _, result := range []string{"OK", "command", "key"} {
		assert.Greater(t, results[result], 50, result)
	}
}

func newRuleGen(t *testing.T, redisAddr string) ruleGen {
	g, known := ruleGen{Rand: rand.New(rand.NewPCG(testenv.Seed(t), 0))}, commandsOf(t, redisAddr)
	for _, cmd := range newTable().All() {
		if name := cmd.Meta().Name; known[name] != nil {
			g.names = append(g.names, name)
		}
	}
	return g
}

// checkedDifferently reports whether a command is deliberately checked differently than in Redis 8.0.
func checkedDifferently(line []string) bool {
	switch name, text := strings.ToLower(line[0]), strings.ToLower(strings.Join(line, " ")); name {
	case "wait", "waitaof": // in @blocking only after 7.2
		return true
	case "set": // Redis lacks Valkey's conditions
		return strings.Contains(text, " if")
	case "migrate": // Redis checks the empty placeholder if no key follows KEYS
		return strings.HasSuffix(text, " keys")
	case "pfmerge": // Redis misses a key; see TestForbiddenKeyIsDenied
		return len(line) == 2
	default: // likewise
		return strings.HasPrefix(name, "georadius") && strings.Count(text, " store") > 1
	}
}

// volatileText matches the parts of a reply that differ between two correct servers.
var volatileText = regexp.MustCompile(`"id=[^"]*"|"age-seconds" "[^"]*"|"(entry-id|timestamp-[a-z-]*)" :\d+`)

// TestACLEnforcementMatchesRedis runs commands as a user with random rules: directly, in a transaction whose user
// changes before EXEC, and from a script. It compares the replies and the ACL log.
func TestACLEnforcementMatchesRedis(t *testing.T) {
	testenv.Sequential(t)
	redisAddr := oracle.StartOther(t, "redis-8.0")
	_, addr := start(t, Options{})
	g := newRuleGen(t, redisAddr)
	admins, users := [2]client{connect(t, redisAddr), connect(t, addr)}, [2]client{connect(t, redisAddr), connect(t, addr)}
	lines := []string{"GET k", "SET k 1", "SET k 2 GET", "INCR k1", "EXISTS a z", "MSET a 1 s 2", "RENAME a b", "RPUSH l 2 1", "LLEN l", "SORT l",
		"SORT l BY w*", "SORT l BY nosort", "SORT_RO l GET o*", "SORT l LIMIT 0 1 STORE d", "SORT l STORE d BY w*", "LPOP l", "BITFIELD k GET u8 0",
		"PUBLISH k m", "SPUBLISH s m", "OBJECT REFCOUNT nokey", "DEL k d", "ZUNIONSTORE z 2 z1 s1", "XREAD STREAMS x1 dx 0 0", "ECHO k", "SELECT 0"}
	denied := 0
	for range testenv.Long(testenv.Race(200, 2000), testenv.Short(200, 30)) {
		var history [][]string
		same := func(on [2]client, words ...string) {
			history = append(history, words)
			want, got := on[0].call(words...).String(), on[1].call(words...).String()
			require.Equal(t, volatileText.ReplaceAllString(want, ""), volatileText.ReplaceAllString(got, ""), "%q", history)
			denied += strings.Count(want, "permission")
		}
		change := func() {
			same(admins, append([]string{"ACL", "SETUSER", "u"}, g.rules()...)...)
			same(admins, "ACL", "SETUSER", "u", "on", "nopass", "+multi", "+exec", "+eval")
		}
		same(admins, "ACL", "SETUSER", "u", "reset", g.pick("+@all", "+@all", "+@write"), g.pick("~[a-m]*", "%R~*", "%W~*", "~*"))
		change()
		same(users, "AUTH", "u", "any")
		for range 10 {
			line := strings.Fields(g.pick(lines...))
			same(users, line...)
			same(users, append([]string{"EVAL", g.pick("return redis.call(unpack(ARGV))", "return redis.acl_check_cmd(unpack(ARGV))"), "0"}, line...)...)
		}
		same(users, "MULTI")
		same(users, strings.Fields(g.pick(lines...))...)
		same(users, strings.Fields(g.pick(lines...))...)
		change()
		same(users, "EXEC")
		same(admins, "ACL", "LOG", "20")
		same(admins, "ACL", "LOG", "RESET")
	}
	assert.Greater(t, denied, 100)
}
