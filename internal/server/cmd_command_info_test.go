package server

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/wire"
)

func newTable() *command.Table {
	return command.NewTable(append(command.Defs(), sessionDefs()...))
}

// since72 maps the commands whose metadata differs from Redis 7.0.15 to the change in 7.2. They are compared with
// Redis 8.0 instead.
var since72 = map[string]string{
	"command|getkeys":         "a command without arguments is accepted",
	"command|getkeysandflags": "a command without arguments is accepted",
	"blpop":                   "scripts may call the blocking pops",
	"brpop":                   "scripts may call the blocking pops",
	"brpoplpush":              "scripts may call the blocking pops",
	"blmove":                  "scripts may call the blocking pops",
	"bzpopmin":                "scripts may call the blocking pops",
	"bzpopmax":                "scripts may call the blocking pops",
	"wait":                    "scripts may call it",
	"zrank":                   "WITHSCORE",
	"zrevrank":                "WITHSCORE",
	"msetnx":                  "no tips",
	"randomkey":               "one more tip",
	"scan":                    "one more tip",
	"client|setname":          "tips",
	"config|resetstat":        "tips",
	"config|rewrite":          "tips",
	"acl|deluser":             "tips",
	"acl|save":                "tips",
	"acl|setuser":             "tips",
	"latency|reset":           "tips",
}

// before80 maps the commands whose metadata follows a release before Redis 8.0 to the difference.
var before80 = map[string]string{
	"wait":    "8.0 calls it blocking",
	"waitaof": "7.2 does not let scripts wait",
}

// unimplemented lists the Redis commands that are not in the command table, by feature.
var unimplemented = map[string]string{
	"vector sets": "vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrem vsetattr vsim",
}

// TestCommandInfoMatchesRedis checks each command's arity, flags, key positions, ACL categories, tips and key specs
// against COMMAND on Redis 7.0.15, or on 8.0 for newer commands. Every command of those servers must be implemented
// or listed in unimplemented.
func TestCommandInfoMatchesRedis(t *testing.T) {
	for name, addr := range map[string]func(t *testing.T) string{
		"7.0.15": func(t *testing.T) string { return oracle.StartRedis(t) },
		"8.0":    func(t *testing.T) string { return oracle.StartOther(t, "redis-8.0") },
	} {
		t.Run(name, func(t *testing.T) {
			table, told := newTable(), commandsOf(t, addr(t))
			for _, n := range table.All() {
				m := n.Meta()
				want, known := told[m.Name]
				switch newer := name == "8.0"; {
				case !newer && since72[m.Name] != "", newer && before80[m.Name] != "":
					assert.NotEqual(t, want, defFacts(t, n),
						"%s now matches this version of Redis; remove it from since72 or before80", m.Name)
				case known && (!newer || since72[m.Name] != "" || m.Since >= "7.2"):
					assert.Equal(t, want, defFacts(t, n), m.Name)
				case newer && m.Since < "8.1" && m.Name != "client|capa" && m.Group != "json" && m.Group != "bf": // it has no modules
					assert.True(t, known, "%s is not a Redis command", m.Name)
				}
			}
			for name := range told {
				parent, _, _ := strings.Cut(name, "|")
				assert.True(t, table.Find(name) != nil || isUnimplemented(parent),
					"%s is missing from the command table", name)
			}
		})
	}
}

// TestCommandInfoMatchesValkey is like TestCommandInfoMatchesRedis for the commands that are taken from Valkey.
func TestCommandInfoMatchesValkey(t *testing.T) {
	table, told := newTable(), commandsOf(t, oracle.StartOther(t, "valkey-9.1"))
	for _, name := range []string{"delifeq", "msetex", "client|capa"} {
		assert.Equal(t, told[name], defFacts(t, table.Find(name)), name)
	}
}

// redis8Commands lists the commands that Redis 8.2 to 8.8 added or extended.
const redis8Commands = "set delex digest increx msetex bitop zunion zinter zunionstore zinterstore " +
	"xadd xtrim xreadgroup xdelex xackdel xnack xcfgset xidmprecord"

// TestCommandInfoMatchesRedis8 is like TestCommandInfoMatchesRedis for redis8Commands.
func TestCommandInfoMatchesRedis8(t *testing.T) {
	table, told := newTable(), commandsOf(t, oracle.StartOther(t, "redis-8.8"))
	for name := range strings.FieldsSeq(redis8Commands) {
		assert.Equal(t, told[name], defFacts(t, table.Find(name)), name)
	}
}

func isUnimplemented(name string) bool {
	for _, names := range unimplemented {
		if slices.Contains(strings.Fields(names), name) {
			return true
		}
	}
	return false
}

// TestUnimplementedListIsCurrent checks that no command in unimplemented is in the command table.
func TestUnimplementedListIsCurrent(t *testing.T) {
	table := newTable()
	for _, names := range unimplemented {
		for name := range strings.FieldsSeq(names) {
			assert.Nil(t, table.Find(name), "%s is implemented; remove it from unimplemented", name)
		}
	}
}

// commandsOf returns the metadata of every command and subcommand that the server at addr lists in COMMAND.
func commandsOf(t *testing.T, addr string) map[string][]string {
	c, err := oracle.Dial(addr, 2)
	require.NoError(t, err)
	defer c.Close()
	v, err := c.Do("COMMAND")
	require.NoError(t, err)
	told := map[string][]string{}
	var add func(list []oracle.Value)
	add = func(list []oracle.Value) {
		for _, one := range list {
			told[strings.ToLower(one.Elems[0].Text)] = oracleFacts(one)
			add(one.Elems[9].Elems)
		}
	}
	add(v.Elems)
	require.Greater(t, len(told), 300)
	return told
}

func oracleFacts(v oracle.Value) []string {
	facts := []string{"arity " + v.Elems[1].Text}
	for _, f := range v.Elems[2].Elems {
		facts = append(facts, "flag "+f.Text)
	}
	for i, name := range []string{"first", "last", "step"} {
		facts = append(facts, name+" "+v.Elems[3+i].Text)
	}
	for _, cat := range v.Elems[6].Elems {
		facts = append(facts, "category "+cat.Text)
	}
	for _, tip := range v.Elems[7].Elems {
		facts = append(facts, "tip "+tip.Text)
	}
	for _, k := range v.Elems[8].Elems {
		facts = append(facts, "key "+specText(k))
	}
	slices.Sort(facts)
	return facts
}

// specText formats a key spec, given as alternating names and values, without its notes.
func specText(k oracle.Value) string {
	var parts []string
	for i := 0; i < len(k.Elems); i += 2 {
		if k.Elems[i].Text != "notes" {
			parts = append(parts, k.Elems[i].Text+"="+k.Elems[i+1].String())
		}
	}
	return strings.Join(parts, " ")
}

// defFacts returns the metadata that COMMAND reports for n.
func defFacts(t *testing.T, n *command.Named) []string {
	return oracleFacts(decodeReply(t, func(w *wire.Writer) { putCommand(w, n) }))
}

// decodeReply returns the RESP2 reply that f writes, decoded.
func decodeReply(t *testing.T, f func(*wire.Writer)) oracle.Value {
	w := wire.Writer{Proto: 2}
	f(&w)
	v, err := oracle.ReadValue(bufio.NewReader(bytes.NewReader(w.Buf)))
	require.NoError(t, err)
	return v
}

// listedCommand is an entry of the reference list of Redis commands.
type listedCommand struct{ group, name, since, arity, flags, acl, keys string }

// readList reads the reference list of Redis commands. The list is not in the repository, and the test is skipped
// if it is missing.
func readList(t *testing.T) []listedCommand {
	f, err := os.Open("../../../shared/redis-commands.tsv")
	if err != nil {
		t.Skip("cannot open the list of Redis commands: ", err)
	}
	defer func() { require.NoError(t, f.Close()) }()
	var list []listedCommand
	for s := bufio.NewScanner(f); s.Scan(); {
		if p := strings.Split(s.Text(), "\t"); len(p) == 7 && p[0] != "group" {
			list = append(list, listedCommand{p[0], strings.ToLower(p[1]), p[2], p[3], p[4], p[5], p[6]})
		}
	}
	require.NotEmpty(t, list)
	return list
}

// TestCommandInfoMatchesList checks the command table against the reference list for Redis 7.2 (7.4 and 8.0 for
// hash field commands), and reports missing commands.
func TestCommandInfoMatchesList(t *testing.T) {
	table := newTable()
	families := strings.Fields("pubsub string bitmap hyperloglog list set sorted_set hash geo transactions generic connection server")
	for _, l := range readList(t) {
		parent, _, _ := strings.Cut(l.name, "|")
		if !slices.Contains(families, l.group) || isUnimplemented(parent) {
			continue
		}
		n := table.Find(l.name)
		if !assert.NotNil(t, n, "%s is missing from the command table", l.name) {
			continue
		}
		m := n.Meta()
		assert.Equal(t, l.group, m.Group, l.name)
		assert.Equal(t, l.since, m.Since, l.name)
		assert.Equal(t, l.arity, fmt.Sprint(n.Spec.Arity), "arity of %s", l.name)
		if l.group == "hash" && strings.Contains(l.name, "expire") { // Redis 8.0 allows these in a full server
			l.flags = strings.ReplaceAll(l.flags, "denyoom", "")
		}
		assert.Equal(t, visibleFlags(l.flags), sortedWords(n.Meta().Flags.AppendNames(nil), "movablekeys"), "flags of %s", l.name)
		keys := strings.ReplaceAll(l.keys, "UPDATE+ACCESS", "ACCESS+UPDATE") // COMMAND uses this order
		assert.Equal(t, keys, keysText(n.Spec.Keys), "keys of %s", l.name)
	}
}

// visibleFlags returns the sorted flags, without the internal flags that COMMAND omits.
func visibleFlags(flags string) string {
	return sortedWords(strings.FieldsFunc(flags, func(r rune) bool { return r == ',' }),
		"sentinel", "only_sentinel", "protected", "may_replicate", "touches_arbitrary_keys")
}

func sortedWords(words []string, without ...string) string {
	words = slices.DeleteFunc(slices.Clone(words), func(w string) bool { return slices.Contains(without, w) })
	slices.Sort(words)
	return strings.Join(words, ",")
}

func keysText(keys []arg.KeySpec) string {
	var parts []string
	for _, k := range keys {
		flags := strings.ToUpper(strings.Join(k.Flags.AppendNames(nil), "+"))
		switch {
		case k.Unknown:
			parts = append(parts, "?:?:"+flags)
		case k.Keyword != "":
			parts = append(parts, fmt.Sprintf("%s>%d:last=%d,step=%d:%s", k.Keyword, k.Begin, k.Last, k.Step, flags))
		case k.Num:
			parts = append(parts, fmt.Sprintf("@%d:numkeys@0,first@1,step=%d:%s", k.Begin, k.Step, flags))
		default:
			parts = append(parts, fmt.Sprintf("@%d:last=%d,step=%d:%s", k.Begin, k.Last, k.Step, flags))
		}
	}
	return strings.Join(parts, " ")
}
