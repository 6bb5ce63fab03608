package snapdir

import (
	"fmt"
	"strconv"
	"strings"
)

// Pattern is a path.Match pattern for the names of the finished snapshots in a Directory. The names sort from
// oldest to newest.
const Pattern = namePrefix + "*" + nameSuffix

const (
	namePrefix = "snapshot-"
	nameSuffix = ".rsnap"
	tempSuffix = ".tmp"

	numberDigits   = 10
	positionDigits = 20
)

// fileName is the parsed name of a snapshot file.
type fileName struct {
	number     int64 // sequence number, in order of creation
	position   int64
	unfinished bool
}

// String returns the file name. Names sort in order of sequence number.
func (n fileName) String() string {
	s := fmt.Sprintf("%s%0*d-%0*d%s", namePrefix, numberDigits, n.number, positionDigits, n.position, nameSuffix)
	if n.unfinished {
		s += tempSuffix
	}
	return s
}

// parseName parses a snapshot file name. ok is false if s is the name of some other file.
func parseName(s string) (n fileName, ok bool) {
	rest, unfinished := strings.CutSuffix(s, tempSuffix)
	rest = strings.TrimSuffix(strings.TrimPrefix(rest, namePrefix), nameSuffix)
	number, position, _ := strings.Cut(rest, "-")
	n.unfinished = unfinished
	n.number, _ = strconv.ParseInt(number, 10, 64)
	n.position, _ = strconv.ParseInt(position, 10, 64)
	return n, n.String() == s && n.number >= 0 && n.position >= 0
}

// parseNames parses the snapshot file names in the given directory listing, ignoring other names.
func parseNames(all []string) (names []fileName) {
	for _, s := range all {
		if n, ok := parseName(s); ok {
			names = append(names, n)
		}
	}
	return names
}
