package command

import (
	_ "embed" // for the scripts
	"fmt"
	"sync"

	"github.com/residedb/reside/internal/engine/protected"
)

// A BuiltinLua is one of this package's scripts. It is assembled and hashed on first use, because doing that at startup
// would link every script into every program.
type BuiltinLua struct {
	source func() string

	once sync.Once
	lua  *Lua
}

// Lua returns the script. Every call returns the same pointer.
func (b *BuiltinLua) Lua() *Lua {
	b.once.Do(func() { b.lua = NewLua(b.source()) })
	return b.lua
}

// The scripts that stand in for commands which a remote server lacks. Each file describes its arguments and its reply.
var (
	ifEqualScript          = &BuiltinLua{source: func() string { return ifEqualSource }}
	addWithinScript        = &BuiltinLua{source: func() string { return addWithinSource }}
	addForScript           = &BuiltinLua{source: func() string { return runAllSource + addForSource }}
	hsetWithScript         = &BuiltinLua{source: func() string { return runAllSource + hsetWithSource }}
	lexRangeScript         = &BuiltinLua{source: func() string { return lexRangeSource }}
	rangeAfterScript       = &BuiltinLua{source: func() string { return countBeforeSource + rangeAfterSource }}
	readPendingScript      = &BuiltinLua{source: func() string { return readPendingSource }}
	ackOwnedScript         = &BuiltinLua{source: func() string { return ackOwnedSource }}
	claimOwnedScript       = &BuiltinLua{source: func() string { return claimOwnedSource }}
	autoClaimScript        = &BuiltinLua{source: func() string { return autoClaimSource }}
	countPageScript        = &BuiltinLua{source: func() string { return streamSource + countPageSource }}
	lagScript              = &BuiltinLua{source: func() string { return streamSource + lagSource }}
	trimAcknowledgedScript = &BuiltinLua{source: func() string { return streamSource + trimAcknowledgedSource }}
	addToElementScript     = &BuiltinLua{source: func() string { return addToElementSource }}
)

// RankScript returns the number of members of a sorted set that sort before the score ARGV[1] and the member ARGV[2].
var RankScript = &BuiltinLua{source: func() string { return countBeforeSource + rankSource }}

var unlinkUnprotectedScript = &BuiltinLua{source: func() string {
	return fmt.Sprintf("local lockPrefix, lockSize = %q, %d\n%s",
		protected.LockValuePrefix, protected.LockValueSize, unlinkUnprotectedSource)
}}

// HSetIfEqualScript is the remote form of [HSetIfEqual].
var HSetIfEqualScript = &BuiltinLua{source: func() string { return hsetIfEqualSource }}

// The files are embedded as strings, because an embed.FS would add its code to every program.
var (
	//go:embed lua/if_equal.lua
	ifEqualSource string
	//go:embed lua/hset_if_equal.lua
	hsetIfEqualSource string
	//go:embed lua/add_within.lua
	addWithinSource string
	//go:embed lua/run_all.lua
	runAllSource string
	//go:embed lua/add_for.lua
	addForSource string
	//go:embed lua/hset_with.lua
	hsetWithSource string
	//go:embed lua/lex_range.lua
	lexRangeSource string
	//go:embed lua/count_before.lua
	countBeforeSource string
	//go:embed lua/range_after.lua
	rangeAfterSource string
	//go:embed lua/rank.lua
	rankSource string
	//go:embed lua/read_pending.lua
	readPendingSource string
	//go:embed lua/ack_owned.lua
	ackOwnedSource string
	//go:embed lua/claim_owned.lua
	claimOwnedSource string
	//go:embed lua/auto_claim.lua
	autoClaimSource string
	//go:embed lua/stream.lua
	streamSource string
	//go:embed lua/count_page.lua
	countPageSource string
	//go:embed lua/lag.lua
	lagSource string
	//go:embed lua/trim_acknowledged.lua
	trimAcknowledgedSource string
	//go:embed lua/add_to_element.lua
	addToElementSource string
	//go:embed lua/unlink_unprotected.lua
	unlinkUnprotectedSource string
	//go:embed lua/mark_error.lua
	markErrorSource string
)
