package propagate

import "github.com/residedb/reside/internal/effect"

// For the tests that need a store, which imports this package.
const MaxArgs, Ops = maxArgs, len(encoders)

func HasEncoder(op effect.Op) bool { return encoderFor(op) != nil }
