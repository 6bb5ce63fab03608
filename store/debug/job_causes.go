package debug

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

// publicCause returns a fixed description of a job's last error, for a page that hides values. It recognizes the
// errors that package queue itself records.
func publicCause(lastError string) string {
	if lastError == "" {
		return ""
	}
	for _, c := range [][2]string{
		{"lease expired", "The lease expired: the worker died or stalled."},
		{queue.ErrTimeout.Error(), "The attempt timed out."},
		{queue.ErrLeaseLost.Error(), "The worker could not renew its lease."},
		{"panic: ", "The handler panicked."},
		{types.ErrDecode.Error(), "The worker could not decode the job's value."},
	} {
		if strings.HasPrefix(lastError, c[0]) {
			return c[1]
		}
	}
	return "The handler returned an error."
}

// numbers matches the words that have a digit, such as counts, IDs and addresses.
var numbers = regexp.MustCompile(`\w*\d\w*`)

// httpStatus matches the status code of a failed request, which tells one cause from another.
var httpStatus = regexp.MustCompile(`(?i:status|code|http)\W+[345]\d\d\b`)

// causeID returns a nonzero number that is the same for errors whose first lines differ only in numbers other
// than an HTTP status.
func causeID(lastError string) uint64 {
	line, _, _ := strings.Cut(lastError[:min(len(lastError), maxText)], "\n")
	return engine.HashString(numbers.ReplaceAllString(line, "0")+httpStatus.FindString(line)) | 1
}

// A causeRow is a group of dead letters with similar errors.
type causeRow struct {
	Example text
	Jobs    int64
	Link    string
	order   int // of its first dead letter
}

// causeCounts groups errors by causeID.
type causeCounts map[uint64]causeRow

func (c causeCounts) add(lastError string) {
	id := causeID(lastError)
	row, ok := c[id]
	if !ok {
		line, _, _ := strings.Cut(lastError, "\n")
		row = causeRow{Example: lineOf(line), Link: "&cause=" + strconv.FormatUint(id, 16), order: len(c)}
	}
	row.Jobs++
	c[id] = row
}

// top returns the most frequent causes. link is the address of the list of all dead letters.
func (c causeCounts) top(link string) []causeRow {
	rows := slices.SortedFunc(maps.Values(c), func(a, b causeRow) int {
		return cmp.Or(cmp.Compare(b.Jobs, a.Jobs), cmp.Compare(a.order, b.order))
	})
	rows = rows[:min(len(rows), maxCauses)]
	for i := range rows {
		rows[i].Link = link + rows[i].Link
	}
	return rows
}
