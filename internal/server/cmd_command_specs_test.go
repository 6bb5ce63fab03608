package server

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/residedb/reside/internal/test/oracle"
)

// keySpecDeviations maps the commands whose key specs differ from those of the newest server to the reason.
var keySpecDeviations = map[string]string{
	"sinterstore": "the destination is RW as in 7.2, not OW",
}

// moduleKeySpecs lists the commands of Redis's modules by their key specs, in the notation of keysText. The servers of
// the tests have no modules, so these are the expected specs and not a recording.
var moduleKeySpecs = map[string]string{
	"@1:last=0,step=1:RO+ACCESS": `json.get json.type json.resp json.strlen json.arrlen json.objlen json.objkeys
		json.arrindex bf.exists bf.mexists bf.card bf.info bf.debug bf.scandump`,
	"@1:last=0,step=1:RW+ACCESS+UPDATE": `json.set json.merge json.del json.forget json.clear json.toggle
		json.numincrby json.nummultby json.numpowby json.strappend json.arrappend json.arrinsert json.arrpop json.arrtrim
		bf.reserve bf.add bf.madd bf.insert bf.loadchunk`,
	"@1:last=-2,step=1:RO+ACCESS":        "json.mget",
	"@1:last=-1,step=3:RW+ACCESS+UPDATE": "json.mset",
	"@2:last=0,step=1:RO+ACCESS":         "json.debug|memory",
	"":                                   "json.debug json.debug|help",
}

// moduleKeySpec returns the key specs of the named command in moduleKeySpecs.
func moduleKeySpec(name string) (specs string, found bool) {
	for specs, names := range moduleKeySpecs {
		if slices.Contains(strings.Fields(names), name) {
			return specs, true
		}
	}
	return "", false
}

// TestKeySpecsMatchServers compares the key specs of every command, including their flags, with those of Redis 8.8, or
// of Valkey if Redis lacks the command. The flags decide which keys an ACL user may pass.
func TestKeySpecsMatchServers(t *testing.T) {
	told := commandsOf(t, oracle.StartOther(t, "valkey-9.1"))
	maps.Copy(told, commandsOf(t, oracle.StartOther(t, "redis-8.8")))

	for _, n := range newTable().All() {
		name := n.Meta().Name
		facts, known := told[name]
		if !known {
			_, listed := moduleKeySpec(name)
			assert.True(t, listed, "no server has %s; add it to moduleKeySpecs", name)
			continue
		}
		want, got := keyFacts(facts), keyFacts(defFacts(t, n))
		if keySpecDeviations[name] != "" {
			assert.NotEqual(t, want, got, "%s now matches the server; remove it from keySpecDeviations", name)
			continue
		}
		assert.Equal(t, want, got, name)
	}
}

// keyFacts returns the key specs among the results of oracleFacts.
func keyFacts(facts []string) []string {
	return slices.DeleteFunc(slices.Clone(facts), func(fact string) bool { return !strings.HasPrefix(fact, "key ") })
}

func TestKeySpecsOfModuleCommands(t *testing.T) {
	table := newTable()
	for want, names := range moduleKeySpecs {
		for name := range strings.FieldsSeq(names) {
			if n := table.Find(name); assert.NotNil(t, n, "%s is not a command", name) {
				assert.Equal(t, want, keysText(n.Spec.Keys), name)
			}
		}
	}
}
