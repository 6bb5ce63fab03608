package effect

import (
	"errors"
	"math"
)

// MaxString is how many bytes a string has at most, and so have a key, an element, a
// member, a field and its value. It is held wherever data comes in: by the arguments of
// commands, by handles, and by the readers of Redis's files. So one element with its key
// always fits into a record and into a chunk, and whatever a store has can be written and
// read again.
const MaxString = 512 << 20

// MaxLegacyString is the same of what a store has written itself: versions before the limit have let
// in more, and every file of theirs is read.
const MaxLegacyString = math.MaxInt32

// ErrTooLong is the error of what is longer.
var ErrTooLong = errors.New("reside: string, key or element exceeds the 512 MiB limit")
