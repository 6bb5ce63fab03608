package script_test

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

func newStore(t testing.TB, o store.Options) *store.Store {
	t.Helper()
	s := store.New(o)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

// requireResult runs source on an empty store and checks that its result equals want.
func requireResult[T any](t *testing.T, want T, source string, args ...any) {
	t.Helper()
	got, err := script.New[T](source).Run(t.Context(), newStore(t, store.Options{}), nil, args...)
	require.NoError(t, err, source)
	require.Equal(t, want, got, source)
}

type user struct {
	Name string
	Age  int
}

func TestResults(t *testing.T) {
	requireResult(t, int64(3), "return 3.9")
	requireResult(t, int8(-3), "return '-3'")
	requireResult(t, uint(3), "return ARGV[1]", 3)
	requireResult(t, 2.5, "return '2.5'")
	requireResult(t, 2.0, "return 2")
	requireResult(t, "three", "return 'three'")
	requireResult(t, "3", "return 3")
	requireResult(t, "OK", "return redis.call('SET', 'k', 1)")
	requireResult(t, []byte("a\x00"), "return 'a\\0'")
	requireResult(t, []int{1, 2, 3}, "return {1, '2', 3}")
	requireResult(t, [][]string{{"a"}, {}, {"b", "c"}}, "return {{'a'}, {}, {'b', 'c'}}")
	requireResult(t, map[string]int{"a": 1, "b": 2}, "redis.call('HSET', 'h', 'a', 1, 'b', 2) return redis.call('HGETALL', 'h')")
	requireResult(t, user{"Ada", 36}, "return {'Name', 'Ada', 'Age', 36, 'Other', 'x'}")
	requireResult(t, []user{{"Ada", 36}, {}}, "return {{'Name', 'Ada', 'Age', 36}, {}}")
	requireResult(t, any([]any{int64(1), "a", nil, []any{"OK"}}), "return {1, 'a', false, {redis.status_reply('OK')}}")
	requireResult(t, time.Unix(1, 5).UTC(), "return ARGV[1]", time.Unix(1, 5))
	requireResult(t, user{"Ada", 36}, "return ARGV[1]", user{"Ada", 36})
	requireResult(t, []string{"a", "b"}, "return ARGV[1]", []string{"a", "b"})
}

func TestBoolAndNilResults(t *testing.T) {
	for source, want := range map[string]bool{"return 1 == 1": true, "return 1 == 2": false, "return 2": true, "return 0": false, "return nil": false,
		"return '1'": true, "return '0'": false, "return redis.call('SET', 'k', 1)": true, "return redis.call('SET', 'k', 1, 'XX')": false,
		"redis.setresp(3) return false": false, "redis.setresp(3) return true": true} {
		requireResult(t, want, source)
	}
	requireResult(t, "", "return redis.call('GET', 'none')")
	requireResult(t, 0, "return nil")
	requireResult(t, []string(nil), "return false")
	requireResult(t, (*string)(nil), "return redis.call('GET', 'none')")
	empty, n := "", 5
	requireResult(t, &empty, "return ''")
	requireResult(t, &n, "return 5")
	requireResult(t, []*int{nil, &n}, "return {false, 5}")
	requireResult(t, any(nil), "return nil")
}

func TestResultsOfAnotherType(t *testing.T) {
	s := newStore(t, store.Options{})
	fails := func(_ any, err error) {
		t.Helper()
		require.ErrorIs(t, err, types.ErrDecode)
	}
	fails(script.New[int]("return 'three'").Run(t.Context(), s, nil))
	fails(script.New[int8]("return 300").Run(t.Context(), s, nil))
	fails(script.New[int]("return {1}").Run(t.Context(), s, nil))
	fails(script.New[string]("return {'a'}").Run(t.Context(), s, nil))
	fails(script.New[user]("return {'Name'}").Run(t.Context(), s, nil))
	fails(script.New[user]("return {'Age', 'x'}").Run(t.Context(), s, nil))
	fails(script.New[map[string]int]("return {'a', {}}").Run(t.Context(), s, nil))
	_, err := script.New[user]("return {'Age', 'x'}").Run(t.Context(), s, nil)
	require.ErrorContains(t, err, "field Age")
	got, err := script.New[[]int]("redis.call('INCR', 'k') return {1, 'x'}").Run(t.Context(), s, nil)
	fails(got, err)
	require.Nil(t, got)
	n, _, err := types.NewCounter(s, "k").Get(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 1, n, "the script's write must take effect although its result cannot be decoded")
}

// TestArgumentsUseHandleEncoding checks that a script can compare an argument with a value that a handle stored,
// and that a handle can read an argument that the script stored.
func TestArgumentsUseHandleEncoding(t *testing.T) {
	s := newStore(t, store.Options{})
	requireRoundTrip(t, s, "text")
	requireRoundTrip(t, s, 1e100)
	requireRoundTrip(t, s, time.Minute)
	requireRoundTrip(t, s, user{"Ada", 36})

	// Each type of handle slows the compilation. TestStoredForms in package types shows that handles use these forms.
	for stored, arg := range map[string]any{
		"\x00\xff":             []byte{0, 255},
		"-5":                   -5,
		"18446744073709551615": uint64(math.MaxUint64),
		"0.1":                  float32(0.1),
		"1":                    true,
		"\x81\xa1a\x01":        map[string]int{"a": 1},
		"\x01\x00\x00\x00\x0e\xb3,\xc1\x00\x00\x00\x00\x05\xff\xff": time.Unix(1e9, 5).UTC(),
	} {
		requireResult(t, stored, "return ARGV[1]", arg)
	}

	_, err := script.New[int]("return 1").Run(t.Context(), s, nil, make(chan int))
	require.ErrorIs(t, err, types.ErrEncode)
	_, err = script.New[int]("return 1").Run(t.Context(), s, nil, nil)
	require.ErrorIs(t, err, types.ErrEncode)
}

func requireRoundTrip[T any](t *testing.T, s *store.Store, v T) {
	t.Helper()
	stored, copied := types.NewString[T](s, "stored"), types.NewString[T](s, "copied")
	require.NoError(t, stored.Set(t.Context(), v))
	is, err := script.New[bool]("redis.call('SET', KEYS[2], ARGV[1]) return redis.call('GET', KEYS[1]) == ARGV[2]").
		Run(t.Context(), s, script.Keys(stored, copied), v, v)
	require.NoError(t, err)
	require.True(t, is, "%T", v)
	got, _, err := copied.Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, v, got)
}

// TestDatabases checks that a script starts in the database of the store or transaction that it is run on.
func TestDatabases(t *testing.T) {
	s := newStore(t, store.Options{})
	set := script.New[string]("return redis.call('SET', KEYS[1], ARGV[1])")
	_, err := set.Run(t.Context(), s.Select(3), []string{"k"}, "three")
	require.NoError(t, err)
	require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		_, err := set.Run(ctx, tx.Select(4), []string{"k"}, "four")
		return err
	}))
	returns := script.New[[]string]("redis.call('SELECT', 3) local a = redis.call('GET', 'k') redis.call('SELECT', 4) return {a, redis.call('GET', 'k')}")
	got, err := returns.Run(t.Context(), s, nil)
	require.NoError(t, err)
	require.Equal(t, []string{"three", "four"}, got)
	n, err := s.Len(t.Context())
	require.NoError(t, err)
	require.Zero(t, n)
}
