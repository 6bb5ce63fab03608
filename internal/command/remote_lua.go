package command

import (
	_ "embed" // for the scripts
	"fmt"

	"github.com/residedb/reside/internal/engine/protected"
)

// The scripts that stand in for commands which a remote server lacks. Each file describes its arguments and its reply.
var (
	ifEqualScript          = NewLua(ifEqualSource)
	addWithinScript        = NewLua(addWithinSource)
	lexRangeScript         = NewLua(lexRangeSource)
	rangeAfterScript       = NewLua(countBeforeSource + rangeAfterSource)
	readPendingScript      = NewLua(readPendingSource)
	ackOwnedScript         = NewLua(ackOwnedSource)
	claimOwnedScript       = NewLua(claimOwnedSource)
	autoClaimScript        = NewLua(autoClaimSource)
	countPageScript        = NewLua(streamSource + countPageSource)
	lagScript              = NewLua(streamSource + lagSource)
	trimAcknowledgedScript = NewLua(streamSource + trimAcknowledgedSource)
	addToElement           = NewLua(addToElementSource)
)

// RankScript returns the number of members of a sorted set that sort before the score ARGV[1] and the member ARGV[2].
var RankScript = NewLua(countBeforeSource + rankSource)

var unlinkUnprotectedScript = NewLua(fmt.Sprintf("local lockPrefix, lockSize = %q, %d\n%s",
	protected.LockValuePrefix, protected.LockValueSize, unlinkUnprotectedSource))

// HSetIfEqualScript is the remote form of [HSetIfEqual].
var HSetIfEqualScript = NewLua(hsetIfEqualSource)

// The files are embedded as strings, because an embed.FS would add its code to every program.
var (
	//go:embed lua/if_equal.lua
	ifEqualSource string
	//go:embed lua/hset_if_equal.lua
	hsetIfEqualSource string
	//go:embed lua/add_within.lua
	addWithinSource string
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
