package types_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

type basket struct {
	Owner string   `json:"owner,omitzero"`
	Total int      `json:"total,omitzero"`
	Tags  []string `json:"tags,omitzero"`
}

func TestDocumentChangesParts(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	whole := types.NewDocument[basket](s, "k")
	require.NoError(t, whole.Set(ctx, basket{"ada", 1, []string{"a"}}))
	_, err := whole.Expire(ctx, time.Hour)
	require.NoError(t, err)

	sum, err := types.NewDocumentPath[int](s, "k", ".total").Add(ctx, 2)
	require.NoError(t, err)
	require.EqualValues(t, 3, sum)
	for _, more := range [][]string{{"b", "c"}, nil} {
		n, err := types.NewDocumentPath[any](s, "k", "$.*").Append(ctx, more)
		require.NoError(t, err)
		require.EqualValues(t, 3, n)
	}
	require.NoError(t, whole.Merge(ctx, basket{Owner: "bob"}))

	later := types.NewDocumentPath[string](s, "k", `$.tags[?@ > "a"]`)
	tags, err := later.Values(ctx)
	require.NoError(t, err)
	require.Equal(t, []string{"b", "c"}, tags)
	require.Equal(t, "b", must(later.Get(ctx)))
	for _, want := range []string{"true <nil>", "false <nil>"} {
		require.Equal(t, want, fmt.Sprint(later.Exists(ctx)))
		require.Equal(t, want, fmt.Sprint(later.Delete(ctx)))
	}
	require.Equal(t, basket{"bob", 3, []string{"a"}}, must(whole.Get(ctx)))
	require.Positive(t, must(whole.TTL(ctx)))
}

func TestDocumentAddKeepsIntegers(t *testing.T) {
	ctx := t.Context()
	n := types.NewDocument[json.RawMessage](newStore(t), "k")
	for _, c := range []struct {
		stored json.Number
		delta  float64
		want   json.Number
	}{{"9007199254740993", 2, "9007199254740995"}, {"1", 0.5, "1.5"}, {"1.0", 1, "2.0"}, {"5000000000000000000", 5e18, "1e19"}} {
		require.NoError(t, n.Set(ctx, []byte(c.stored)))
		sum, err := n.Add(ctx, c.delta)
		require.NoError(t, err)
		require.Equal(t, c.want, json.Number(must(n.Get(ctx))))
		require.Equal(t, fmt.Sprint(c.want.Float64()), fmt.Sprint(sum, nil))
	}
}

func TestDocumentAddLeavesIntegersReadable(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	require.NoError(t, types.NewDocument[any](s, "k").Set(ctx, []int{1, 250}))
	for _, delta := range []float64{0.5, 1e19} {
		_, err := types.NewDocumentPath[int](s, "k", "$[0]").Add(ctx, delta)
		require.ErrorIs(t, err, store.ErrNotInteger)
	}
	all := types.NewDocumentPath[uint8](s, "k", "$[*]")
	for _, delta := range []float64{-2, 6} {
		_, err := all.Add(ctx, delta)
		require.ErrorIs(t, err, store.ErrOverflow)
	}
	require.NoError(t, types.NewDocument[any](s, "large").Set(ctx, uint64(math.MaxUint64-1)))
	_, err := types.NewDocumentPath[uint8](s, "large", "$").Add(ctx, 1)
	require.ErrorIs(t, err, store.ErrOverflow)
	sum, err := all.Add(ctx, 5)
	require.NoError(t, err)
	require.EqualValues(t, 6, sum)
	values, err := all.Values(ctx)
	require.NoError(t, err)
	require.Equal(t, []uint8{6, 255}, values)
}

func TestDocumentRejectsIntegersThatItWouldRound(t *testing.T) {
	ctx := t.Context()
	s := newStore(t)
	d := types.NewDocument[any](s, "k")
	const large = "123456789012345678901234567890"
	require.NoError(t, d.Set(ctx, []any{large, 1.2345678901234567e20, int64(math.MinInt64), uint64(math.MaxUint64)}))

	for _, n := range []json.Number{large, "18446744073709551617", "-9223372036854775809"} {
		require.ErrorIs(t, d.Set(ctx, []any{n}), types.ErrEncode)
		_, err := d.Append(ctx, []any{n})
		require.ErrorContains(t, err, "would round")
	}
	const want = `["` + large + `",1.2345678901234567e20,-9223372036854775808,18446744073709551615]`
	require.Equal(t, want, string(must(types.NewDocument[json.RawMessage](s, "k").Get(ctx))))
}

func TestDocumentTellsNullFromMissing(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	member := types.NewDocumentPath[any](s, "k", "$.a")
	for _, c := range [][2]string{{"", "<nil> false <nil>"}, {"{}", "<nil> false <nil>"}, {`{"a":null}`, "<nil> true <nil>"}} {
		if c[0] != "" {
			require.NoError(t, types.NewDocument[json.RawMessage](s, "k").Set(ctx, []byte(c[0])))
		}
		require.Equal(t, c[1], fmt.Sprint(member.Get(ctx)), c[0])
	}
}

func TestDocumentErrorsChangeNothing(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	const text = `{"s":"secret","n":9223372036854775807}`
	whole := types.NewDocument[json.RawMessage](s, "k")
	require.NoError(t, whole.Set(ctx, []byte(text)))
	require.NoError(t, types.NewString[string](s, "string").Set(ctx, "1"))
	at := func(key, path string) types.Document[any] { return types.NewDocumentPath[any](s, key, path) }
	second := func(_ any, err error) error { return err }
	_, _, undecodable := types.NewDocumentPath[int](s, "k", "$.s").Get(ctx)
	for i, c := range []struct{ err, want error }{
		{at("missing", "$.a").Set(ctx, 1), store.ErrJSONPath},
		{at("k", "$.a.b").Set(ctx, 1), store.ErrJSONPath},
		{at("k", "$[?@ == 'secret'").Set(ctx, 1), store.ErrJSONPath},
		{second(at("k", "$.s").Add(ctx, 1)), store.ErrJSONPath},
		{second(at("k", "$.s").Append(ctx, []int{1})), store.ErrJSONPath},
		{second(at("k", "$.n").Add(ctx, 1)), store.ErrOverflow},
		{second(at("k", "$.n").Add(ctx, math.NaN())), store.ErrInfinite},
		{second(at("k", "$").Append(ctx, "secret")), types.ErrEncode},
		{at("k", "$.n").Set(ctx, math.NaN()), types.ErrEncode},
		{at("string", "$").Set(ctx, 1), store.ErrWrongType},
		{undecodable, types.ErrDecode},
	} {
		require.ErrorIs(t, c.err, c.want, i)
		require.Regexp(t, `^reside: key "\w+"`, c.err.Error())
		require.NotContains(t, c.err.Error(), "secret")
	}
	failure := errors.New("failure")
	require.ErrorIs(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		require.NoError(t, at("k", "$.s").In(tx).Set(ctx, 1))
		return failure
	}), failure)
	require.Equal(t, text, string(must(whole.Get(ctx))))
}

// documentOf returns an object whose text has about size bytes.
func documentOf(size int) map[string]int {
	members := map[string]int{"n": 0}
	for i := range size / 20 {
		members[fmt.Sprintf("member%09d", i)] = 1
	}
	return members
}

func TestDocumentSetDoesNotCopyLargeDocument(t *testing.T) {
	testenv.Sequential(t)
	const size, calls = 1 << 20, 200
	s := newStore(t)
	require.NoError(t, types.NewDocument[any](s, "k").Set(t.Context(), documentOf(size)))
	n := types.NewDocumentPath[int](s, "k", "$.n")
	require.NoError(t, n.Set(t.Context(), 1))
	allocated := testenv.Allocated(func() {
		for i := range calls {
			require.NoError(t, n.Set(t.Context(), i))
		}
	})
	require.Less(t, allocated/calls, int64(size/50))
}
