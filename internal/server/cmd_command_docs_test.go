package server

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/test/oracle"
)

// docsDeviations maps the commands whose COMMAND DOCS arguments differ from the oracle's to the reason.
var docsDeviations = map[string]string{
	"zrank":                   "7.2 has WITHSCORE",
	"zrevrank":                "7.2 has WITHSCORE",
	"bitop":                   "7.2 documents the operations",
	"pfmerge":                 "7.2 documents that the source is optional",
	"hscan":                   "NOVALUES is an option of 7.4",
	"set":                     "8.4 has comparisons",
	"xadd":                    "8.2 and 8.6 have more options",
	"xtrim":                   "8.2 has DELREF and ACKED",
	"xreadgroup":              "8.4 has CLAIM",
	"zunion":                  "8.8 has AGGREGATE COUNT",
	"zinter":                  "8.8 has AGGREGATE COUNT",
	"zunionstore":             "8.8 has AGGREGATE COUNT",
	"zinterstore":             "8.8 has AGGREGATE COUNT",
	"zscan":                   "NOSCORES is an option of Valkey",
	"command|getkeys":         "7.2 documents the command argument",
	"command|getkeysandflags": "7.2 documents the command argument",
	"quit":                    "the ignored arguments are documented",
	"debug":                   "there is one row for all subcommands",
	"client|kill":             "the filters are documented as one argument",
	"client|list":             "the client type is documented as a string",
	"replicaof":               "NO ONE is documented as a host and a port",
	"slaveof":                 "NO ONE is documented as a host and a port",
	"failover":                "FORCE is documented outside TO, since it may appear anywhere",
	"migrate":                 "7.0 marks AUTH and AUTH2 as optional within their group",
	"georadius":               "7.2 makes STORE and STOREDIST alternatives",
	"georadiusbymember":       "7.2 makes STORE and STOREDIST alternatives",
	"module|loadex":           "it is refused, so its options are not parsed",
	"config|get":              "a block of one token is documented as that token",
}

// TestArgumentsEqualOracle checks that the arguments in COMMAND DOCS match a real server in type, token,
// optionality and repetition.
func TestArgumentsEqualOracle(t *testing.T) {
	addr := oracle.StartRedis(t)
	c, err := oracle.Dial(addr, 3)
	require.NoError(t, err)
	defer c.Close()
	for _, n := range newTable().All() {
		name := n.Meta().Name
		v, err := c.Do("COMMAND", "DOCS", name)
		require.NoError(t, err)
		if len(v.Elems) == 0 || n.Subs != nil || n.Meta().Summary == refusedChange { // these commands only count their arguments
			continue
		}
		want := ""
		if args, ok := mapValue(v.Elems[1], "arguments"); ok {
			want = oracleTree(args)
		}
		if docsDeviations[name] != "" {
			assert.NotEqual(t, want, tree(n.Spec.Arguments), "%s now matches Redis; remove it from docsDeviations", name)
			continue
		}
		assert.Equal(t, want, tree(n.Spec.Arguments), name)
	}
}

// TestNewerArgumentsEqualOtherServers is like TestArgumentsEqualOracle for commands that have changed since 7.0.
func TestNewerArgumentsEqualOtherServers(t *testing.T) {
	for server, names := range map[string]string{
		"redis-8.0":  "georadius georadiusbymember migrate",
		"redis-8.8":  redis8Commands,
		"valkey-9.1": "delifeq msetex zscan",
	} {
		t.Run(server, func(t *testing.T) {
			c, err := oracle.Dial(oracle.StartOther(t, server), 3)
			require.NoError(t, err)
			defer c.Close()
			table := newTable()
			for name := range strings.FieldsSeq(names) {
				v, err := c.Do("COMMAND", "DOCS", name)
				require.NoError(t, err)
				args, _ := mapValue(v.Elems[1], "arguments")
				assert.Equal(t, oracleTree(args), tree(table.Find(name).Spec.Arguments), name)
			}
		})
	}
}

// mapValue returns the value of key in the map reply v.
func mapValue(v oracle.Value, key string) (oracle.Value, bool) {
	for i := 0; i+1 < len(v.Elems); i += 2 {
		if v.Elems[i].Text == key {
			return v.Elems[i+1], true
		}
	}
	return oracle.Value{}, false
}

// oracleTree formats a list of arguments as their types and tokens. A key is followed by the index of its key spec,
// an optional argument by ?, and a repeatable argument by *.
func oracleTree(list oracle.Value) string {
	var parts []string
	for _, a := range list.Elems {
		typ, _ := mapValue(a, "type")
		token, _ := mapValue(a, "token")
		flags, _ := mapValue(a, "flags")
		sub, nested := mapValue(a, "arguments")
		text := typ.Text
		if spec, ok := mapValue(a, "key_spec_index"); ok {
			text += spec.Text
		}
		if token.Text != "" {
			text += "=" + token.Text
		}
		for _, f := range flags.Elems {
			text += map[string]string{"optional": "?", "multiple": "*", "multiple_token": "+"}[f.Text]
		}
		if nested {
			text += "(" + oracleTree(sub) + ")"
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, " ")
}

func tree(list []arg.Argument) string {
	var parts []string
	for _, a := range list {
		text := a.Type
		if a.NamesKeys() {
			text += strconv.Itoa(a.KeySpec)
		}
		if a.Token != "" {
			text += "=" + a.Token
		}
		if a.Optional {
			text += "?"
		}
		if a.Multiple {
			text += "*"
		}
		if a.MultipleToken {
			text += "+"
		}
		if len(a.Arguments) > 0 {
			text += fmt.Sprintf("(%s)", tree(a.Arguments))
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, " ")
}
