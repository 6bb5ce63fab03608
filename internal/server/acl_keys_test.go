package server

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
)

// TestPermissionCheckSeesDecodedKeys compares the keys of the permission check with those that each valid command of
// the scripts decodes.
func TestPermissionCheckSeesDecodedKeys(t *testing.T) {
	table, checked := newTable(), 0
	for _, line := range scriptLines(t) {
		var w arg.Walker
		cmd, rest := findCommand(table, line)
		if cmd == nil || cmd.NewCall().Decode(&w, rest, 0) != nil {
			continue
		}
		var decoded, seen []string
		for _, k := range w.Keys {
			decoded = append(decoded, string(k.B))
		}
		for _, k := range cmd.AppendExactKeys(nil, argvOf(line)) {
			seen = append(seen, line[k.At])
		}
		checked += len(decoded)
		assert.Subset(t, seen, decoded, "%.30q", line)
	}
	require.Greater(t, checked, 1000)
}

func TestForbiddenKeyIsDenied(t *testing.T) {
	_, addr := start(t, Options{})
	user := connect(t, addr)
	user.ok("ACL SETUSER u on nopass +@all ~mine* ~by ~get ~limit ~store %R~shared %W~inbox", "AUTH u x")
	const denied = "-NOPERM No permissions to access a key"
	for _, line := range []string{
		"SORT mine STORE mine2 STORE theirs",
		"SORT mine STORE by STORE theirs",
		"SORT mine STORE get STORE theirs",
		"SORT mine STORE limit STORE shared",
		"SORT mine BY store STORE theirs",
		"GEORADIUS mine 0 0 1 m STORE mine2 STORE theirs",
		"GEORADIUS shared 0 0 1 m STORE mine2 STORE shared",
		"GEORADIUSBYMEMBER mine store 1 m STOREDIST mine2 STOREDIST theirs",
		"PFMERGE theirs",
		"XREADGROUP NOACK NOACK NOACK GROUP STREAMS mine NOACK STREAMS theirs >",
		"XREADGROUP GROUP g STREAMS STREAMS theirs >",
		"MIGRATE host 0 theirs 0 1 AUTH keys",
		"SET inbox v GET",
		"BITFIELD shared GET u8 0 INCRBY u8 0 1",

		// As in Redis, the denial precedes the error in the arguments.
		"SORT mine LIMIT a b STORE theirs",
		"SORT mine unknown STORE theirs",
		"GEORADIUS mine x 0 1 m STORE theirs",
		"XREAD COUNT x STREAMS theirs 0",
		"BLMPOP x 1 theirs LEFT",
		"ZUNION 1 theirs unknown",
		"BITOP unknown theirs mine",
		"LPOP theirs 1 2",
		"MSET mine v theirs",
		"SET inbox v unknown GET",
	} {
		assert.Equal(t, denied, user.run(line), line)
		assert.Contains(t, user.run("ACL DRYRUN u "+line), "has no permissions to access", line)
		script := append([]string{"EVAL", "return redis.acl_check_cmd(unpack(ARGV))", "0"}, strings.Fields(line)...)
		assert.NotEqual(t, ":1", user.call(script...).String(), line)
		user.ok("MULTI")
		assert.Equal(t, denied, user.run(line), line)
		assert.Contains(t, user.run("EXEC"), "EXECABORT", line)
	}

	for _, line := range []string{
		"SORT mine STORE theirs STORE mine2",
		"SORT mine BY store ALPHA",
		"GEORADIUS mine 0 0 1 m STORE theirs STOREDIST mine2",
		"GEORADIUSBYMEMBER mine store 1 m",
		"XREADGROUP GROUP STREAMS theirs STREAMS mine >",
		"SET inbox v IFEQ get",
		"BITFIELD shared GET u8 0",
		"ZUNIONSTORE theirs 2 mine",
	} {
		assert.NotContains(t, user.run(line), "NOPERM", line)
	}
}

func TestUnseenKeyPanics(t *testing.T) {
	if !invariants.Enabled {
		t.Skip("needs -tags invariants")
	}
	s, _ := start(t, Options{})
	// The op of SORT stands in for an op that computes a key, or writes one that it has declared as read.
	for want, line := range map[string][]string{
		`server: touch uses the key "w1", which the permission check does not see`:  {"l", "BY", "w*"},
		`server: touch writes the key "l", which the permission check sees as read`: {"l", "STORE", "l"},
	} {
		require.NoError(t, new(Local).Atomically(s, 2, func(do Do) { do("RPUSH", "l", "1") }))
		sort := s.table.Find("sort").NewCall()
		c := &call{Call: sort, keyed: sort.(command.Keyed)}
		c.verifyKeys(s.table.Find("touch"))
		require.NoError(t, c.Decode(new(arg.Walker), argvOf(line), 0))
		tx := s.eng.Begin(engine.Plan{AllKeys: true})
		assert.PanicsWithValue(t, want, func() { _ = c.keyed.Run(tx, &unconnected(s).out) })
		tx.EndOp()
		tx.Commit()
	}
}

// FuzzKeyPermissions checks that a command neither reads nor changes the keys that its user may not use. With -tags
// invariants, the command also panics if it uses any key that the permission check has not seen.
//
// The input is a valid command line and a list of edits, which insert, replace or delete words. The new words are
// mostly keywords and key names, which random bytes would rarely form.
func FuzzKeyPermissions(f *testing.F) {
	lines := []string{
		"SORT list BY nosort LIMIT 0 1 STORE by", "SORT_RO list ALPHA", "GEORADIUS geo 0 0 1 m COUNT 1 STORE store",
		"GEORADIUSBYMEMBER geo store 1 m STOREDIST get", "GEOSEARCHSTORE get geo FROMLONLAT 0 0 BYRADIUS 1 m",
		"XREAD COUNT 1 STREAMS streams 0", "XREADGROUP GROUP streams streams NOACK STREAMS streams >",
		"ZUNIONSTORE get 2 geo geo WEIGHTS 1 2", "ZINTERCARD 1 geo LIMIT 1", "ZRANGESTORE get geo 0 1",
		"LMPOP 1 list LEFT", "BLMPOP 1 1 list LEFT", "BZMPOP 1 1 geo MIN", "SINTERCARD 1 get LIMIT 1",
		"MSETEX 1 get 1 EX 1", "SET get 1 IFEQ get", "DELEX get IFEQ 1", "BITFIELD get GET u8 0", "BITOP OR get by",
		"COPY list get DB 0 REPLACE", "PFMERGE get by", "LCS get by", "JSON.MSET get $ 1", "JSON.MGET get $",
		"GEORADIUS geo 0 0 1 m STORE get unknown STORE by",
	}
	words := strings.Fields(`secret:list secret:geo secret:stream secret:text secret:* list geo streams 0 1 2 > # m u8
		store storedist by get limit alpha count block group noack claim weights aggregate set incrby ifeq nx db left`)
	for i := range lines {
		f.Add(uint8(i), []byte{})
		for at := range byte(8) {
			f.Add(uint8(i), []byte{replaceWord, at, byte(i+int(at)) % 4})
		}
	}
	store := byte(slices.Index(words, "store"))
	f.Add(uint8(0), []byte{insertWord, 8, store, insertWord, 9, 3}) // SORT ... STORE by STORE secret:text
	f.Add(uint8(2), []byte{insertWord, 9, store, insertWord, 10, 3})

	s, _ := start(f, Options{})
	require.NoError(f, s.users.Set("u", "on", "+@all", "~[^s]*", "~st*"))
	var admin, user Local
	require.NoError(f, user.Atomically(s, 2, func(Do) {}))
	user.conn.user = s.users.Lookup("u")

	f.Fuzz(func(t *testing.T, which uint8, edits []byte) {
		line := editWords(strings.Fields(lines[int(which)%len(lines)]), words, edits)
		dumpSecrets := func(do Do) (dumps []string) {
			for _, key := range words[:4] {
				dumps = append(dumps, string(do("DUMP", key)))
			}
			return dumps
		}
		var before []string
		require.NoError(t, admin.Atomically(s, 2, func(do Do) {
			for setup := range strings.SplitSeq(`FLUSHALL; RPUSH list text; GEOADD geo 0 0 store; XADD streams 1 f v;
				XGROUP CREATE streams streams 0; RPUSH secret:list hidden; GEOADD secret:geo 0 0 hidden;
				XADD secret:stream 1 f hidden; XGROUP CREATE secret:stream streams 0; SET secret:text hidden`, ";") {
				require.NotEqual(t, byte('-'), do(strings.Fields(setup)...)[0], setup)
			}
			before = dumpSecrets(do)
		}))
		require.NoError(t, user.Atomically(s, 2, func(do Do) {
			assert.NotContains(t, string(do(line...)), "hidden", "%q", line)
		}))
		require.NoError(t, admin.Atomically(s, 2, func(do Do) { assert.Equal(t, before, dumpSecrets(do), "%q", line) }))
	})
}

// The edits of editWords.
const (
	insertWord = iota
	replaceWord
	deleteWord
)

// editWords edits the arguments in line. Each edit has three bytes: its kind, a position, and an index in words.
func editWords(line, words []string, edits []byte) []string {
	for ; len(edits) >= 3; edits = edits[3:] {
		at := 1 + int(edits[1])%len(line)
		word := words[int(edits[2])%len(words)]
		switch kind := edits[0] % 3; {
		case kind == insertWord || at == len(line):
			line = slices.Insert(line, at, word)
		case kind == replaceWord:
			line[at] = word
		case kind == deleteWord:
			line = slices.Delete(line, at, at+1)
		}
	}
	return line
}

// TestBroadcastOmitsForbiddenKeys follows Redis 8.12. Redis 7.2 sends the names of all keys.
func TestBroadcastOmitsForbiddenKeys(t *testing.T) {
	_, addr := start(t, Options{})
	admin, user := connect(t, addr), connect(t, addr)
	admin.ok("ACL SETUSER u on nopass +@all ~mine %W~inbox (%R~shared)")
	user.run("HELLO 3 AUTH u x")
	user.ok("CLIENT TRACKING ON BCAST")
	admin.ok("SET theirs 1", "SET inbox 1", "MSET theirs 2 mine 2", "SET shared 1", "FLUSHALL")
	for _, keys := range []string{`["mine"]`, `["shared"]`, "nil"} {
		push, err := user.Receive()
		require.NoError(t, err)
		require.Equal(t, `>["invalidate" `+keys+"]", push.String())
	}
}
