package limiter

import (
	_ "embed" // for the scripts

	"github.com/residedb/reside/internal/bridge/scriptrun"
)

// Each file describes its keys, its arguments and its reply.
var (
	//go:embed state.lua
	stateSource string
	//go:embed debt.lua
	debtSource string
	//go:embed charge.lua
	chargeSource string
	//go:embed take_all.lua
	takeAllSource string
	//go:embed take.lua
	takeSource string
	//go:embed gaps.lua
	gapsSource string
	//go:embed refund.lua
	refundSource string
	//go:embed claim.lua
	claimSource string
)

var (
	takeScript    = scriptrun.New(stateSource + debtSource + takeSource)
	takeAllScript = scriptrun.New(stateSource + debtSource + chargeSource + takeAllSource)
	refundScript  = scriptrun.New(stateSource + gapsSource + refundSource)
	claimScript   = scriptrun.New(stateSource + gapsSource + chargeSource + claimSource)
)
