package wal

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

const (
	namePrefix = "log-"
	nameSuffix = ".rlog"

	historyDigits  = 32
	positionDigits = 19
	numberDigits   = 19
)

// Suffixes that follow a segment name in the names of auxiliary files.
const (
	tempSuffix    = ".tmp"     // a segment that is being created
	damagedSuffix = ".damaged" // quarantined by repair; a number may follow
)

// fileName is the parsed name of a segment file.
type fileName struct {
	history  string
	position int64 // the segment's records start after this position
	number   int64 // always greater than position, so it increases even if the log moves to another directory
}

// String returns the file name. Names sort in order of segment number.
func (n fileName) String() string {
	return fmt.Sprintf("%s%0*d-%0*d-%s%s",
		namePrefix, numberDigits, n.number, positionDigits, n.position, n.history, nameSuffix)
}

// parseName parses s as a segment name followed by an optional suffix such as ".tmp". ok is false if s is not the
// name of a log file.
func parseName(s string) (n fileName, suffix string, ok bool) {
	const length = len(namePrefix) + numberDigits + 1 + positionDigits + 1 + historyDigits + len(nameSuffix)
	if len(s) < length {
		return n, "", false
	}
	suffix = s[length:]
	s = s[:length]
	parts := strings.Split(strings.TrimSuffix(strings.TrimPrefix(s, namePrefix), nameSuffix), "-")
	if len(parts) != 3 || !isHistory(parts[2]) {
		return n, "", false
	}
	n.history = parts[2]
	n.number, _ = strconv.ParseInt(parts[0], 10, 64)
	n.position, _ = strconv.ParseInt(parts[1], 10, 64)
	return n, suffix, n.String() == s && n.position >= 0 && n.number >= 0
}

// isHistory reports whether s is a valid history ID: 32 lower-case hexadecimal digits.
func isHistory(s string) bool {
	b, err := hex.DecodeString(s)
	return err == nil && len(s) == historyDigits && hex.EncodeToString(b) == s
}

// segments returns the segment names in the given directory listing, sorted by number.
func segments(all []string) (names []fileName) {
	for _, s := range all {
		if n, suffix, ok := parseName(s); ok && suffix == "" {
			names = append(names, n)
		}
	}
	slices.SortFunc(names, func(a, b fileName) int {
		return cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(a.position, b.position))
	})
	return names
}

// maxFileNumber returns the highest segment number in the given directory listing, including auxiliary files.
func maxFileNumber(all []string) (number int64) {
	for _, s := range all {
		if n, _, ok := parseName(s); ok {
			number = max(number, n.number)
		}
	}
	return number
}

// liveSegments returns, in order, the segments that have the given history ID and are not superseded. A segment is
// superseded if a later one starts at the same or an earlier position.
func liveSegments(names []fileName, history string) (kept []fileName) {
	least := int64(math.MaxInt64)
	for _, n := range slices.Backward(names) {
		if n.history == history && n.position < least {
			kept = append(kept, n)
			least = n.position
		}
	}
	slices.Reverse(kept)
	return kept
}
