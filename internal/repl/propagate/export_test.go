package propagate

import "github.com/residedb/reside/internal/effect"

// For the tests that need a store, which imports this package.
const MostWords, Ops = mostWords, len(phrases)

func Says(op effect.Op) bool { return phraseOf(op) != nil }
