package msgpack

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/test/testenv"
)

// requireValueAllocs checks that decoding v makes at most limit allocations.
func requireValueAllocs[T any](t *testing.T, limit float64, v T) {
	t.Helper()
	b, err := Append(nil, &v, Store)
	require.NoError(t, err)
	have, err := Value[T](b)
	require.NoError(t, err)
	require.Equal(t, v, have)
	if testenv.Race(true, invariants.Enabled) { // these builds allocate more
		return
	}
	require.LessOrEqual(t, testing.AllocsPerRun(100, func() { _, _ = Value[T](b) }), limit)
}

// shortUUID implements its own binary encoding, as a UUID type does.
type shortUUID [4]byte

func (g shortUUID) MarshalBinary() ([]byte, error)  { return g[:], nil }
func (g *shortUUID) UnmarshalBinary(b []byte) error { copy(g[:], b); return nil }

func TestValueAllocatesOnlyItsResult(t *testing.T) {
	type record struct {
		ID   int64
		At   time.Time
		Tag  shortUUID
		Spot struct{ X, Y float64 }
	}
	one := record{ID: 7, At: time.Unix(1, 2).UTC(), Tag: shortUUID{1}}
	requireValueAllocs(t, 0, one)
	requireValueAllocs(t, 1, &one)
	requireValueAllocs(t, 1, []record{one, one, one})
	requireValueAllocs(t, 0, struct{ Empty []record }{[]record{}})
	requireValueAllocs(t, 3, struct{ Tags []string }{[]string{"one", "two"}})
}
