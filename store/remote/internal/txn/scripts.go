package txn

import (
	"bytes"
	_ "embed" // for the scripts
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/command"
)

var (
	//go:embed lua/commit.lua
	commitSource string
	//go:embed lua/describe.lua
	describeSource string
	//go:embed lua/digest.lua
	digestSource string
	//go:embed lua/fields.lua
	fieldsSource string
	//go:embed lua/key_digests.lua
	keyDigestsSource string
	//go:embed lua/observe.lua
	observeSource string
)

var (
	describeScript   = command.NewLua(describeSource)
	fieldsScript     = command.NewLua(fieldsSource)
	keyDigestsScript = command.NewLua(digestSource + keyDigestsSource)
	observeScript    = command.NewLua(digestSource + observeSource)
	validateScript   = command.NewLua(digestSource + commitSource)

	// A shebang makes a server refuse the script as a whole if it is a replica, or if it is full.
	commitScript         = command.NewLua("#!lua\n" + validateScript.Source)
	commitWhenFullScript = command.NewLua("#!lua flags=allow-oom\n" + validateScript.Source)
)

var scripts = []*command.Lua{
	commitScript, commitWhenFullScript, validateScript,
	describeScript, fieldsScript, keyDigestsScript, observeScript, command.RankScript.Lua(),
}

// sourceOf returns the source of s as an argument, which must not be modified.
func sourceOf(s *command.Lua) []byte { return unsafe.Slice(unsafe.StringData(s.Source), len(s.Source)) }

// ScriptOf returns the script of this package that w runs with EVAL or EVAL_RO, or nil. A [Conn] may send its SHA1
// instead of its source.
func ScriptOf(w Args) *command.Lua {
	if len(w) < 3 || !bytes.HasPrefix(w[0], []byte("EVAL")) {
		return nil
	}
	i := slices.IndexFunc(scripts, func(s *command.Lua) bool { return s.Source == string(w[1]) })
	if i < 0 {
		return nil
	}
	return scripts[i]
}
