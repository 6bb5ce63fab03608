package redistest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/residedb/reside/store"
)

// Equal reports whether two stores have the same keys in the same databases, with the same values and expiration
// times. If not, it calls t.Errorf with a diff in the format of Dump. Lines only in want are marked -, and lines
// only in got are marked +.
//
//	redistest: the stores differ, keys: 2
//	  greeting
//	  - SET greeting hello
//	  + SET greeting hi
//	  queue [1]
//	    RPUSH queue first
//	  + RPUSH queue second
//
// The number in brackets is the database, if it is not 0. Encodings, memory usage and access times are ignored.
func Equal(t testing.TB, want, got *store.Store) bool {
	t = orPanicTB(t)
	t.Helper()
	diff, n := differences(dumpKeys(want, absolute), dumpKeys(got, absolute))
	if n == 0 {
		return true
	}
	t.Errorf("redistest: the stores differ, keys: %d\n%s", n, diff)
	return false
}

// shownKeys and shownLines limit a failure message: the number of keys, and the added or removed lines per key.
const shownKeys, shownLines = 20, 20

// differences returns a diff of two sorted key lists and the number of keys that differ.
func differences(want, got []dumpedKey) (diff string, n int) {
	var b strings.Builder
	for len(want) > 0 || len(got) > 0 {
		k, was, is := popFirstKey(&want, &got)
		if slices.Equal(was, is) {
			continue
		}
		n++
		if n <= shownKeys {
			b.WriteString("  " + quoted(k.name))
			if k.db != 0 {
				fmt.Fprintf(&b, " [%d]", k.db)
			}
			b.WriteString("\n" + diffLines(was, is))
		}
	}
	if n > shownKeys {
		fmt.Fprintf(&b, "  and %d more keys\n", n-shownKeys)
	}
	return b.String(), n
}

// popFirstKey removes the smallest key from the front of the sorted lists want and got. It returns that key and its
// dump lines in each list. The lines are nil for a list that lacks the key.
func popFirstKey(want, got *[]dumpedKey) (k dumpedKey, wantLines, gotLines []string) {
	var order int
	switch {
	case len(*got) == 0:
		order = -1
	case len(*want) == 0:
		order = 1
	default:
		a, b := (*want)[0], (*got)[0]
		order = cmp.Or(cmp.Compare(a.db, b.db), strings.Compare(a.name, b.name))
	}
	if order >= 0 {
		k = (*got)[0]
		gotLines = k.lines
		*got = (*got)[1:]
	}
	if order <= 0 {
		k = (*want)[0]
		wantLines = k.lines
		*want = (*want)[1:]
	}
	return k, wantLines, gotLines
}

// diffLines returns a diff of wantLines and gotLines. It omits their common prefix and suffix, except for one line
// of leading context.
func diffLines(wantLines, gotLines []string) string {
	head := 0
	for head < min(len(wantLines), len(gotLines)) && wantLines[head] == gotLines[head] {
		head++
	}
	var b strings.Builder
	if head > 0 {
		b.WriteString("    " + truncate(wantLines[head-1]) + "\n")
	}
	wantLines = wantLines[head:]
	gotLines = gotLines[head:]
	for len(wantLines) > 0 && len(gotLines) > 0 && wantLines[len(wantLines)-1] == gotLines[len(gotLines)-1] {
		wantLines = wantLines[:len(wantLines)-1]
		gotLines = gotLines[:len(gotLines)-1]
	}
	writeDiffLines(&b, "-", wantLines)
	writeDiffLines(&b, "+", gotLines)
	return b.String()
}

func writeDiffLines(b *strings.Builder, sign string, lines []string) {
	for i, l := range lines {
		if i == shownLines {
			fmt.Fprintf(b, "  %s and %d more lines\n", sign, len(lines)-i)
			return
		}
		b.WriteString("  " + sign + " " + truncate(l) + "\n")
	}
}
