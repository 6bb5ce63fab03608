package server

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/redisver"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/test/oracle"
)

// docField returns the named field of a map in the reply to COMMAND DOCS.
func docField(doc oracle.Value, name string) oracle.Value {
	for i := 0; i+1 < len(doc.Elems); i += 2 {
		if doc.Elems[i].Text == name {
			return doc.Elems[i+1]
		}
	}
	return oracle.Value{}
}

// documentedTokens adds the keywords in the arguments of doc to tokens, each with the version that introduced it. A
// keyword without a version of its own has that of the enclosing argument or command.
func documentedTokens(tokens map[string]redisver.Version, doc oracle.Value, since redisver.Version) {
	own, _ := redisver.Parse(docField(doc, "since").Text)
	since = max(since, own)
	if token := docField(doc, "token").Text; token != "" {
		tokens[strings.ToUpper(token)] = since
	}
	for _, a := range docField(doc, "arguments").Elems {
		documentedTokens(tokens, a, since)
	}
}

func describedTokens(list []arg.Argument) (tokens []string) {
	for _, a := range list {
		if a.Token != "" {
			tokens = append(tokens, strings.ToUpper(a.Token))
		}
		tokens = append(tokens, describedTokens(a.Arguments)...)
	}
	return tokens
}

// listedSince returns the version that newOptions has for a keyword of the named command, or "".
func listedSince(name, token string) string {
	for _, o := range newOptions {
		if slices.Contains(strings.Fields(o.commands), name) && o.hasToken(token) {
			return o.since
		}
	}
	return ""
}

func TestNewOptionsMatchCommandDocs(t *testing.T) {
	redis := oracle.NodeAt(t, oracle.StartOther(t, "redis-8.8"))
	for _, cmd := range commandTable().All() {
		name := cmd.Meta().Name
		reply, err := redis.Do("COMMAND", "DOCS", name)
		require.NoError(t, err)
		if len(reply.Elems) == 0 {
			inModule := cmd.Meta().Group == "json" || cmd.Meta().Group == "bf"
			require.True(t, inModule || redisSince[name] == valkeyOnly, "Redis lacks %s", name)
			continue
		}
		doc, tokens := reply.Elems[1], map[string]redisver.Version{}
		documentedTokens(tokens, doc, 0)
		added, _ := redisver.Parse(docField(doc, "since").Text)
		for token, since := range tokens {
			if since > max(added, oldestVersion) {
				listed, _ := redisver.Parse(listedSince(name, token))
				require.Equal(t, since.String(), listed.String(), "%s %s", name, token)
			}
		}
		for _, token := range describedTokens(cmd.Spec.Arguments) {
			_, documented := tokens[token]
			require.Equal(t, !documented, listedSince(name, token) == valkeyOnly, "%s %s", name, token)
		}
	}
}

func TestNewOptionsNameCommands(t *testing.T) {
	for _, o := range newOptions {
		_, ok := redisver.Parse(o.since)
		require.True(t, ok || o.since == valkeyOnly, o.since)
		for name := range strings.FieldsSeq(o.commands) {
			require.NotNil(t, commandTable().Find(name), name)
		}
	}
}
