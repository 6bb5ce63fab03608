// Package redisver parses and formats the version numbers of Redis.
package redisver

import (
	"fmt"
	"strconv"
	"strings"
)

// A Version is a Redis version in the form of Lua's redis.REDIS_VERSION_NUM: one byte each for the major, minor and
// patch numbers. Versions compare as integers.
type Version uint32

// Parse parses a version such as "7", "7.4" or "7.4.1". Missing numbers are 0.
func Parse(s string) (v Version, ok bool) {
	shift := 16
	for part := range strings.SplitSeq(s, ".") {
		n, err := strconv.ParseUint(part, 10, 8)
		if err != nil || shift < 0 {
			return 0, false
		}
		v |= Version(n) << shift
		shift -= 8
	}
	return v, true
}

// String returns v with all three numbers, as in "7.4.0".
func (v Version) String() string { return fmt.Sprintf("%d.%d.%d", uint8(v>>16), uint8(v>>8), uint8(v)) }

// MajorMinor returns v without its patch number, as in "7.4".
func (v Version) MajorMinor() string { return fmt.Sprintf("%d.%d", uint8(v>>16), uint8(v>>8)) }
