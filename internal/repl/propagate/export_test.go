package propagate

import "github.com/residedb/reside/internal/effect"

// These names are exported for the external tests, which need a store. Package store imports this package.
const MaxArgs, Ops = maxArgs, len(encoders)

func HasEncoder(op effect.Op) bool { return encoderFor(op) != nil }
