package history

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckSerializable(t *testing.T) {
	type versions = []Version
	writeA := Transaction{Start: 1, End: 4, Reads: versions{{"b", 0}}, Writes: versions{{"a", 1}}}
	for name, c := range map[string]struct {
		other Transaction
		want  string
	}{
		"concurrent read": {Transaction{2, 5, versions{{"a", 0}}, nil}, ""},
		"later write":     {Transaction{5, 6, nil, versions{{"a", 2}}}, ""},
		"lost update":     {Transaction{2, 5, nil, versions{{"a", 1}}}, "lost update"},
		"dirty read":      {Transaction{2, 5, versions{{"a", 2}}, nil}, "dirty read"},
		"stale read":      {Transaction{5, 6, versions{{"a", 0}}, nil}, "cycle"},
		"fuzzy read":      {Transaction{2, 5, versions{{"a", 0}, {"a", 1}}, nil}, "cycle"},
		"write skew":      {Transaction{2, 5, versions{{"a", 0}}, versions{{"b", 1}}}, "cycle"},
	} {
		if err := CheckSerializable([]Transaction{writeA, c.other}); c.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.want, name)
		}
	}
}
