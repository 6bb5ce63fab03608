package effect

import (
	"errors"
	"math"
)

// MaxString is the maximum length in bytes of a string, key, element, member, field or field value. It is enforced
// wherever data enters a store: in command arguments, in handles and in the readers of Redis files. An element and
// its key therefore always fit in a record and in a chunk, so everything in a store can be written and read back.
const MaxString = 512 << 20

// MaxLegacyString replaces MaxString for files that a store wrote itself. Releases before MaxString was introduced
// accepted longer strings, and their files must remain readable.
const MaxLegacyString = math.MaxInt32

// ErrTooLong is returned when a string, key or element is longer than MaxString.
var ErrTooLong = errors.New("reside: string, key or element exceeds the 512 MiB limit")
