package types_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/types"
)

// readAs stores v in a string, and in a stream both as an entry and within a field. It returns the error of each read as
// an After.
func readAs[After, Before any](t *testing.T, v Before) []error {
	type within[T any] struct{ Inner T }
	s, ctx := newStore(t), t.Context()
	require.NoError(t, putValue(t, s, nil, "string", v))
	require.NoError(t, errorOf(types.NewStream[Before](s, "entry").Add(ctx, v)))
	require.NoError(t, errorOf(types.NewStream[within[Before]](s, "field").Add(ctx, within[Before]{v})))
	_, _, err := getValue[After](t, s, nil, "string")
	return []error{
		err,
		errorOf(types.NewStream[After](s, "entry").Range(ctx, types.EntryID{}, types.LastID, 0)),
		errorOf(types.NewStream[within[After]](s, "field").Range(ctx, types.EntryID{}, types.LastID, 0)),
	}
}

func requireReadFails[After, Before any](t *testing.T, v Before, parts ...string) {
	t.Helper()
	for i, err := range readAs[After](t, v) {
		require.ErrorIs(t, err, types.ErrDecode, "read %d", i)
		require.NotContains(t, err.Error(), "secret")
		for _, part := range parts {
			require.ErrorContains(t, err, part, "read %d", i)
		}
	}
}

func requireReads[After, Before any](t *testing.T, v Before) {
	t.Helper()
	for i, err := range readAs[After](t, v) {
		require.NoError(t, err, "read %d", i)
	}
}

// with is a struct whose field Old can be renamed to that of withNew.
type (
	withOld[T any] struct {
		ID  int
		Old T
	}
	withNew[T any] struct {
		ID  int
		New T
	}
)

func TestRenamedFieldFailsTheRead(t *testing.T) {
	requireReadFails[withNew[string]](t, withOld[string]{1, "secret"}, "field Old", "field New", `msgpack:"Old"`, `"-,alias:Old"`)

	// Only the type tells that these are not zero.
	requireReadFails[withNew[*bool]](t, withOld[*bool]{1, new(bool)})
	requireReadFails[withNew[[]int]](t, withOld[[]int]{1, []int{0}})
	requireReadFails[withNew[string]](t, withOld[string]{1, "0"})
	requireReadFails[withNew[map[string]struct{}]](t, withOld[map[string]struct{}]{1, map[string]struct{}{"secret": {}}})

	type Old struct{ ID, Old int }
	type New struct{ ID, New int }
	type Base = New
	requireReadFails[struct{ *Base }](t, struct{ ID, Old int }{1, 2}, "field Old")
	requireReadFails[withOld[[]New]](t, withOld[[]Old]{1, []Old{{1, 0}, {1, 2}}}, "field Old", "field New")
}

func TestUnrelatedValueFailsTheRead(t *testing.T) {
	type order struct {
		Total int `msgpack:",omitempty"`
	}
	requireReadFails[order](t, struct{ Name string }{}, "none of the type's fields", "Total", "Name")
	requireReadFails[order](t, map[string]int{"secret@example.com": 1}, "none of the type's fields")
}

func TestHarmlessChangesOfTypeAreSilent(t *testing.T) {
	type point struct{ X, Y int }
	v := withOld[int]{1, 2}
	requireReads[struct{ ID int }](t, v)
	requireReads[struct{ Old, ID, New int }](t, v)
	requireReads[struct {
		ID  int
		New int `msgpack:",alias:Old"`
	}](t, v)
	requireReads[struct {
		ID, New int
		Old     int `msgpack:"-"`
	}](t, v)
	requireReads[struct {
		New int
		_   struct{} `msgpack:"-,alias:Old"`
	}](t, struct{ Old int }{2})
	requireReads[struct {
		ID  int
		New int `msgpack:",omitempty"`
	}](t, v)
	requireReads[struct {
		ID int
		*point
	}](t, v)

	requireReads[withNew[int]](t, withOld[int]{ID: 1})
	requireReads[withNew[string]](t, withOld[string]{ID: 1})
	requireReads[withNew[time.Time]](t, withOld[time.Time]{ID: 1})
	requireReads[withNew[point]](t, withOld[point]{ID: 1})
	requireReads[withNew[[16]byte]](t, withOld[[16]byte]{ID: 1})
	requireReads[withNew[[]int]](t, withOld[[]int]{1, []int{}})
}

func TestFloatThatWouldBeRoundedFailsTheRead(t *testing.T) {
	requireReads[withOld[float32]](t, withOld[float64]{1, 0.1})
	requireReadFails[withOld[float32]](t, withOld[float64]{1, 0.123456789012})
	requireReadFails[withOld[float32]](t, withOld[int]{1, 1<<24 + 1})
	requireReads[withOld[float32]](t, withOld[float32]{1, 0.12345678})
}

func TestComparingValueWithRenamedFieldFails(t *testing.T) {
	s := newStore(t)
	require.NoError(t, putValue(t, s, nil, "k", withOld[int]{1, 2}))
	_, err := types.NewString[withNew[int]](s, "k").CompareAndDelete(t.Context(), withNew[int]{1, 2})
	require.ErrorIs(t, err, types.ErrDecode)
}

func TestErrorForJSONNamesTheCodec(t *testing.T) {
	s := newStore(t)
	require.NoError(t, putValue(t, s, nil, "k", `{"ID":1}`))
	_, _, err := getValue[withOld[int]](t, s, nil, "k")
	require.ErrorIs(t, err, types.ErrDecode)
	require.ErrorContains(t, err, "types.JSON")
}
