package propagate

import "github.com/residedb/reside/internal/effect"

// For the tests that need a store, which imports this package.
const MostWords, Ops = maxArgs, len(encoders)

func Says(op effect.Op) bool { return encoderFor(op) != nil }
