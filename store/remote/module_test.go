package remote_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/storetest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

// TestLargeModuleKeysInTransaction uses keys that are too large to be downloaded at their first use.
func TestLargeModuleKeysInTransaction(t *testing.T) {
	ctx, s := t.Context(), open(t, remote.Options{Timeout: testenv.HangTimeout}, served(t))
	numbers, seen := types.NewDocument[[]int](s, "document"), types.NewBloomFilter[string](s, "filter")
	last := types.NewDocumentPath[int](s, "document", "$[-1]")
	require.NoError(t, numbers.Set(ctx, make([]int, 100_000)))
	must(seen.Reserve(ctx, 500_000, 0.01))
	require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		_, err := types.NewList[int](tx, "document").PushBack(ctx, 1)
		require.ErrorIs(t, err, store.ErrWrongType)
		require.False(t, must(seen.In(tx).Contains(ctx, "a")))
		require.EqualValues(t, 100_001, must(numbers.In(tx).Append(ctx, []int{5})))
		require.EqualValues(t, 7, must(last.In(tx).Add(ctx, 2)))
		require.True(t, must(seen.In(tx).Add(ctx, "a")))
		require.False(t, must(seen.Contains(t.Context(), "a")))
		return nil
	}))
	require.EqualValues(t, 8, must(last.Add(ctx, 1)))
	require.Equal(t, "[true false] <nil>", fmt.Sprint(seen.ContainsEach(ctx, "a", "b")))
}

func TestServerWithoutModules(t *testing.T) {
	ctx, s := t.Context(), open(t, remote.Options{}, oracle.StartRedis(t))
	document := types.NewDocument[int](s, "k")
	require.ErrorIs(t, document.Set(ctx, 1), errors.ErrUnsupported)
	require.ErrorIs(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		return errors.Join(types.NewString[int](tx, "other").Set(ctx, 1), document.In(tx).Set(ctx, 1))
	}), errors.ErrUnsupported)
	require.Zero(t, must(s.Len(ctx)))
}

func TestModulesSameAsLocal(t *testing.T) {
	testenv.Sequential(t)
	for name, o := range map[string]remote.Options{"plain": {}, "near cache": {Near: remote.Near{Patterns: []string{"*"}}}} {
		t.Run(name, func(t *testing.T) {
			storetest.CompareModules(t, local(t), open(t, o, served(t)), testenv.Short(5000, 1000))
		})
	}
}

// withRedisDialect returns a fake that reads JSON paths as Redis does, and a remote store for it.
func withRedisDialect(t *testing.T) (*redistest.Server, *store.Store) {
	fake := redistest.New(t, redistest.Options{Version: "8.8"})
	return fake, open(t, remote.Options{}, fake.Addr())
}

func TestDocumentsMeanTheSameInRedisDialect(t *testing.T) {
	testenv.Sequential(t)
	_, s := withRedisDialect(t)
	storetest.CompareModules(t, local(t), s, testenv.Short(2000, 1000))
}

func TestPortablePathIsOneCommand(t *testing.T) {
	ctx := t.Context()
	fake, s := withRedisDialect(t)
	fake.Load(t, `JSON.SET k $ '[{"id":1,"n":5}]'`)
	fake.ForgetCommands()
	require.EqualValues(t, 6, must(types.NewDocumentPath[int](s, "k", "$[?@.id == 1].n").Add(ctx, 1)))
	require.Equal(t, 1, fake.Count("JSON.NUMINCRBY", "k", "$[?@.id == 1].n"))
	require.Zero(t, fake.Count("WATCH"))
}

func TestAddToElementNeedsNoCopy(t *testing.T) {
	ctx := t.Context()
	fake, s := withRedisDialect(t)
	whole := types.NewDocument[json.RawMessage](s, "k")
	require.NoError(t, whole.Set(ctx, json.RawMessage(`{"é":[0.5,9223372036854775806]}`)))
	require.InDelta(t, 0.6, must(types.NewDocumentPath[float64](s, "k", "$.é[0]").Add(ctx, 0.1)), 0)
	last := types.NewDocumentPath[int64](s, "k", "$.é[-1]")
	must(last.Add(ctx, 1))
	_, err := last.Add(ctx, 1)
	require.ErrorIs(t, err, store.ErrOverflow)
	require.Equal(t, []int64{9223372036854775807}, must(last.Values(ctx)))
	require.Equal(t, 3, fake.Count("EVALSHA"))
	require.Zero(t, fake.Count("WATCH"))
}

func TestRejectedPathInLargeDocument(t *testing.T) {
	ctx := t.Context()
	fake, redis := withRedisDialect(t)
	s := remote.Shadow(local(t), redis, func(d remote.Difference) { t.Error(d) })
	defer func() { _ = s.Close() }()
	require.NoError(t, types.NewDocument[map[string]int](s, "k").Set(ctx, map[string]int{"go": 1, " go": 100, strings.Repeat("x", 9000): 0}))
	require.EqualValues(t, 101, must(types.NewDocumentPath[int](s, "k", `$[" go"]`).Add(ctx, 1)))

	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			_, err := types.NewDocumentPath[int](redis, "k", `$[" go"]`).Add(ctx, 1)
			assert.NoError(t, err)
		})
	}
	callers.Wait()
	require.Equal(t, 9, fake.Count("WATCH"), "expected no conflicts")
	require.NoError(t, redis.View(ctx, func(ctx context.Context, tx *store.Tx) error {
		require.Equal(t, []int{1, 109}, must(types.NewDocumentPath[int](tx, "k", `$["go"," go"]`).Values(ctx)))
		return nil
	}))
}

func TestDocumentTooDeepForRedis(t *testing.T) {
	ctx := t.Context()
	deep := json.RawMessage(strings.Repeat("[", 128) + strings.Repeat("]", 128))
	write := func(ctx context.Context, tx *store.Tx) error {
		return errors.Join(types.NewString[int](tx, "other").Set(ctx, 1), types.NewDocument[json.RawMessage](tx, "k").Set(ctx, deep))
	}
	_, s := withRedisDialect(t)
	require.ErrorIs(t, types.NewDocument[json.RawMessage](s, "k").Set(ctx, deep), store.ErrTooLong)
	require.ErrorIs(t, s.Update(ctx, write), store.ErrTooLong)
	require.Zero(t, must(s.Len(ctx)))
	require.NoError(t, open(t, remote.Options{}, served(t)).Update(ctx, write))
}

func TestErrorsOfJSONModules(t *testing.T) {
	for text, want := range map[string]error{
		"ERR Existing key has wrong Redis type":             store.ErrWrongType,
		"WRONGTYPE Not a JSON document key":                 store.ErrWrongType,
		"ERR Path '$.secret' does not exist":                store.ErrJSONPath,
		"ERR bad object type":                               store.ErrJSONPath,
		"ERR Err wrong static path":                         store.ErrJSONPath,
		"ERR Error occurred at position 3, $.secret":        store.ErrJSONPath,
		"ERR numeric overflow":                              store.ErrOverflow,
		"ERR recursion limit exceeded at line 1 column 128": store.ErrTooLong,
	} {
		fake, s := withRedisDialect(t)
		fake.Fault(redistest.Fault{Command: "JSON.SET", Error: text})
		err := types.NewDocumentPath[int](s, "k", "$.secret").Set(t.Context(), 1)
		require.ErrorIs(t, err, want, text)
		require.NotContains(t, err.Error(), "secret")

		partlyCommitted := errors.Join(remote.ErrUnknown, command.ParseError(text))
		require.ErrorIs(t, command.JSONReplyError(partlyCommitted), remote.ErrUnknown)
	}
}
