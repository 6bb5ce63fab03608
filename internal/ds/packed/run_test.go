package packed

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestRunSplit splits every sub-run of a sequence that has empty strings at the start, middle and end.
func TestRunSplit(t *testing.T) {
	for _, long := range []string{"x", strings.Repeat("long", 100)} {
		var s Seq
		want := []string{"", "", "a", "", "bc", long, "", "def", ""}
		for _, v := range want {
			s.PushBack([]byte(v))
		}
		for from := range want {
			for to := from; to <= len(want); to++ {
				r, got := s.Run(from, to-from), make([]string, to-from)
				data := string(r.Data)
				for i := range r.Len() {
					got[i], data = data[:r.Length(i)], data[r.Length(i):]
				}
				require.Equal(t, want[from:to], got)
			}
		}
	}
}

// TestSums sums the lengths of enough elements to overflow one lane of the accumulator.
func TestSums(t *testing.T) {
	var s Seq
	for range 3000 {
		s.PushBack(make([]byte, 255))
	}
	for _, n := range []int{0, 1, 15, 16, 17, 1023, 1024, 1025, 2999, 3000} {
		require.Equal(t, 255*n, s.sum(0, n))
	}
}
