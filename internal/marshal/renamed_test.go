package marshal

import (
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// readAs stores v as a value and as an entry, both alone and within a struct. It returns the error of each read as a T.
func readAs[T any](t *testing.T, v any) []error {
	within := func(inner reflect.Type) reflect.Type {
		return reflect.StructOf([]reflect.StructField{{Name: "Inner", Type: inner}})
	}
	outer := reflect.New(within(reflect.TypeOf(v))).Elem()
	outer.Field(0).Set(reflect.ValueOf(v))
	_, alone := readBack(t, v, reflect.TypeFor[T]())
	_, nested := readBack(t, outer.Interface(), within(reflect.TypeFor[T]()))
	return append(alone[:], nested[:]...)
}

func requireReadFails[T any](t *testing.T, v any, parts ...string) {
	t.Helper()
	for i, err := range readAs[T](t, v) {
		require.Error(t, err, "read %d", i)
		require.NotContains(t, err.Error(), "secret")
		for _, part := range parts {
			require.ErrorContains(t, err, part, "read %d", i)
		}
	}
}

func requireReads[T any](t *testing.T, v any) {
	t.Helper()
	for i, err := range readAs[T](t, v) {
		require.NoError(t, err, "read %d", i)
	}
}

// The field Old of withOld is renamed in withNew.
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

func TestOptionalFieldWithSimilarNameFailsTheRead(t *testing.T) {
	type session struct {
		Name   string
		UserID int `msgpack:",omitempty"`
		Role   string
	}
	requireReadFails[session](t, struct {
		Name, Role string
		UserID     int `msgpack:"user_id"`
	}{UserID: 7}, "field user_id", "field UserID")
	requireReadFails[struct {
		IDs  [2]int `msgpack:",omitempty"`
		Name string
	}](t, struct {
		Name string
		Ids  [2]int
	}{Ids: [2]int{1, 2}}, "field Ids")
	requireReads[session](t, struct {
		Name, Role string
		UserId     int
	}{})
	requireReads[session](t, struct {
		Name, Role     string
		UserId, UserID int
	}{UserId: 7, UserID: 8})
}

func TestBoolIsNoRenamedText(t *testing.T) {
	requireReads[withNew[bool]](t, withOld[string]{1, "555"})
	requireReads[withNew[bool]](t, withOld[string]{1, "b"})
	requireReads[withNew[*bool]](t, withOld[string]{1, "555"})
	requireReadFails[withNew[bool]](t, withOld[bool]{1, true})
	requireReadFails[struct {
		ID  int
		OLD bool
	}](t, withOld[string]{1, "yes"})
	requireReadFails[struct {
		ID       int
		Verified bool
		New      string
	}](t, withOld[string]{1, "555"}, "its field New is")

	// In an entry, a bool is the text "1", which can also be a renamed string.
	_, errs := readBack(t, withOld[bool]{1, true}, reflect.TypeFor[withNew[string]]())
	require.NoError(t, errs[0])
	require.ErrorContains(t, errs[1], "field Old")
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

func TestErrorForJSONNamesTheCodec(t *testing.T) {
	_, err := Default[withOld[int]]{}.Decode([]byte(`{"ID":1}`))
	require.ErrorIs(t, err, ErrDecode)
	require.ErrorContains(t, err, "types.JSON")
}
