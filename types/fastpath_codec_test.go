package types_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// faultyCodec is a string codec that returns the result of calling it when it meets the value unreadable.
type faultyCodec func() error

func (c faultyCodec) Append(dst []byte, v string) ([]byte, error) {
	if v == unreadable {
		return dst, c()
	}
	return append(dst, v...), nil
}

func (c faultyCodec) Decode(b []byte) (string, error) {
	if string(b) == unreadable {
		return "", c()
	}
	return string(b), nil
}

func resultsOf(values ...any) string { return fmt.Sprintf("%+v", values) }

// A keyCall uses the key "k", and returns its formatted results.
type keyCall func(ctx context.Context, db store.DB) string

// recovering is like calling c, but returns a panic as the result.
func (c keyCall) recovering(ctx context.Context, db store.DB) (results string) {
	defer func() {
		if p := recover(); p != nil {
			results = resultsOf("panic", p)
		}
	}()
	return c(ctx, db)
}

// requireSameInTx makes the calls directly on one store and in transactions on another. It compares the results, the
// data and the number of commits.
func requireSameInTx(t *testing.T, name string, calls ...keyCall) {
	ctx, direct, inTx := t.Context(), store.New(store.Options{}), store.New(store.Options{})
	for _, s := range []*store.Store{direct, inTx} {
		defer func() { _ = s.Close() }()
		k := types.NewString[int](s, "k") // the fast path does not create a database
		require.NoError(t, k.Set(ctx, 0))
		require.NoError(t, errOf(k.Delete(ctx)))
	}
	for _, call := range calls {
		var want string
		require.NoError(t, inTx.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			want = call.recovering(ctx, tx)
			return nil
		}, "k", "missing"), name)
		require.Equal(t, want, call.recovering(ctx, direct), name)
		require.Equal(t, bridge.Engine(inTx).Dump(), bridge.Engine(direct).Dump(), name)
		require.Equal(t, inTx.Position(), direct.Position(), "expected the same number of commits: %s", name)
	}
}

// codecWrites returns a call for each data type that stores v with the codec c.
func codecWrites[T any](c types.Codec[T], v T) map[string]keyCall {
	return map[string]keyCall{
		"SetWith": func(ctx context.Context, db store.DB) string {
			return resultsOf(types.NewStringCodec(db, "k", c).SetWith(ctx, v, types.SetOptions{Expiry: types.KeepTTL()}))
		},
		"PushBack": func(ctx context.Context, db store.DB) string {
			return resultsOf(types.NewListCodec(db, "k", c).PushBack(ctx, v))
		},
		"PushFront": func(ctx context.Context, db store.DB) string {
			return resultsOf(types.NewListCodec(db, "k", c).PushFront(ctx, v, *new(T)))
		},
		"Hash.Set": func(ctx context.Context, db store.DB) string {
			return resultsOf(types.NewHashCodec[string](db, "k", nil, c).Set(ctx, "f", v))
		},
		"Hash.Set of another field": func(ctx context.Context, db store.DB) string {
			return resultsOf(types.NewHashCodec(db, "k", c, c).Set(ctx, v, v))
		},
		"ZSet.Add": func(ctx context.Context, db store.DB) string {
			return resultsOf(types.NewZSetCodec(db, "k", c).Add(ctx, v, 1))
		},
	}
}

// codecReads returns calls that decode with c.
func codecReads[T any](c types.Codec[T], field T) map[string]keyCall {
	return map[string]keyCall{
		"GetMany": func(ctx context.Context, db store.DB) string {
			return resultsOf(types.GetManyWith(ctx, db, c, "missing", "k", "k"))
		},
		"GetExpire": func(ctx context.Context, db store.DB) string {
			return resultsOf(types.NewStringCodec(db, "k", c).GetExpire(ctx, types.After(time.Hour)))
		},
		"PopFront": func(ctx context.Context, db store.DB) string {
			return resultsOf(types.NewListCodec(db, "k", c).PopFront(ctx))
		},
		"PopBack": func(ctx context.Context, db store.DB) string {
			return resultsOf(types.NewListCodec(db, "k", c).PopBack(ctx))
		},
		"Hash.Get": func(ctx context.Context, db store.DB) string {
			return resultsOf(types.NewHashCodec[string](db, "k", nil, c).Get(ctx, "f"))
		},
		"Hash.Get of another field": func(ctx context.Context, db store.DB) string {
			return resultsOf(types.NewHashCodec(db, "k", c, c).Get(ctx, field))
		},
		"ZSet.Range": func(ctx context.Context, db store.DB) string {
			list, err := types.NewZSetCodec(db, "k", c).Range(ctx, types.ByRank(0, -1))
			return resultsOf(list, list == nil, err)
		},
	}
}

// compareCodec makes each read on a missing key, and on each data type with a valid, empty or undecodable value.
func compareCodec[T any](c types.Codec[T], v T) func(*testing.T) {
	return func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			for _, writes := range []map[string]keyCall{codecWrites(c, v), codecWrites(nil, ""), codecWrites(nil, unreadable)} {
				for w, write := range writes {
					for r, read := range codecReads(c, v) {
						requireSameInTx(t, w+", "+r, read, write, read, write, read, read)
					}
				}
			}
		})
	}
}

func TestFastPathsMatchTransactions(t *testing.T) {
	testenv.Sequential(t)
	failing, panicking := faultyCodec(func() error { return errNo }), faultyCodec(func() error { panic(errNo) })
	t.Run("int", compareCodec(nil, -42))
	t.Run("struct", compareCodec(nil, job{ID: 7}))
	t.Run("bytes", compareCodec(nil, []byte("value")))
	t.Run("custom codec", compareCodec(failing, strings.Repeat("x", 3000)))
	t.Run("failing codec", compareCodec(failing, unreadable))
	t.Run("panicking codec", compareCodec(panicking, unreadable))
}

// TestWritesWithoutElementsMatchTransactions covers calls that a server's arity check keeps from the fast paths.
func TestWritesWithoutElementsMatchTransactions(t *testing.T) {
	for name, call := range map[string]keyCall{
		"List.PushBack": func(ctx context.Context, db store.DB) string {
			return resultsOf(types.NewList[int](db, "k").PushBack(ctx))
		},
		"Set.Add": func(ctx context.Context, db store.DB) string {
			return resultsOf(types.NewSet[int](db, "k").Add(ctx))
		},
		"Hash.SetMany": func(ctx context.Context, db store.DB) string {
			return resultsOf(types.NewHash[int, int](db, "k").SetMany(ctx))
		},
		"Hash.Remove": func(ctx context.Context, db store.DB) string {
			return resultsOf(types.NewHash[int, int](db, "k").Remove(ctx))
		},
		"ZSet.AddMany": func(ctx context.Context, db store.DB) string {
			return resultsOf(types.NewZSet[int](db, "k").AddMany(ctx))
		},
	} {
		t.Run(name, func(t *testing.T) {
			for w, write := range codecWrites(nil, 1) {
				requireSameInTx(t, w, call, write, call)
			}
		})
	}
}
