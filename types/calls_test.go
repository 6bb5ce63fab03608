package types_test

import (
	"context"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// A methodSuite tests the properties that all methods of a handle type H must have.
type methodSuite[H any] struct {
	// calls has one call per method, valid on a key set up by fill. Lookups return their result.
	calls map[string]func(context.Context, H) (any, error)
	adds  []string // the calls that create a missing key
	open  func(db store.DB, key string, c types.Codec[string]) H
	in    func(h H, tx store.DB) H
	fill  func(context.Context, H) error
	state func(context.Context, H) ([]string, error)
}

func (f methodSuite[H]) test(t *testing.T) {
	run := func(name string, test func(*testing.T)) { t.Run(name, func(t *testing.T) { synctest.Test(t, test) }) }
	run("every method is covered", f.coversAllMethods)
	run("another type", f.wrongType)
	run("missing key", f.missingKey)
	run("must not start", f.canceledOrClosed)
	run("codec that uses the store", f.withReentrantCodec)
	run("transactions", f.inTransactions)
	run("transaction of another store", f.inOtherStore)
}

// filled returns a handle for key after populating it with f.fill.
func (f methodSuite[H]) filled(t *testing.T, s *store.Store, key string, c types.Codec[string]) H {
	t.Helper()
	h := f.open(s, key, c)
	require.NoError(t, f.fill(t.Context(), h))
	return h
}

func (f methodSuite[H]) contents(t *testing.T, h H) []string {
	t.Helper()
	have, err := f.state(t.Context(), h)
	require.NoError(t, err)
	return have
}

// coversAllMethods checks that f.calls has an entry for every method.
func (f methodSuite[H]) coversAllMethods(t *testing.T) {
	have := map[string]bool{}
	for name := range f.calls {
		have[name] = true
	}
	requireAllMethodsCalled(t, reflect.TypeFor[H](), have)
}

func (f methodSuite[H]) wrongType(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	require.NoError(t, types.NewCounter(s, "n").Set(ctx, 1))
	for name, call := range f.calls {
		_, err := call(ctx, f.open(s, "n", nil))
		require.ErrorIs(t, err, store.ErrWrongType, name)
	}
	n, _, err := types.NewCounter(s, "n").Get(ctx)
	require.NoError(t, err)
	require.EqualValues(t, 1, n)
}

func (f methodSuite[H]) missingKey(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	for name, call := range f.calls {
		v, err := call(ctx, f.open(s, name, nil))
		require.NoError(t, err, name)
		there, err := s.Exists(ctx, name)
		require.NoError(t, err)
		if slices.Contains(f.adds, name) {
			require.EqualValues(t, 1, there, name)
			continue
		}
		require.True(t, isNothing(v), "%s: %v", name, v)
		require.Zero(t, there, name)
	}
}

func (f methodSuite[H]) canceledOrClosed(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	ended, cancel := context.WithCancel(ctx)
	cancel()
	h := f.filled(t, s, "k", nil)
	before := f.contents(t, h)
	for name, call := range f.calls {
		_, err := call(ended, h)
		require.ErrorIs(t, err, context.Canceled, name)
	}
	require.Equal(t, before, f.contents(t, h))
	require.NoError(t, s.Close())
	for name, call := range f.calls {
		_, err := call(ctx, h)
		require.ErrorIs(t, err, store.ErrClosed, name)
	}
}

// withReentrantCodec runs every call with a codec that would deadlock if it ran under a lock.
func (f methodSuite[H]) withReentrantCodec(t *testing.T) {
	for name, call := range f.calls {
		s, asked := newStore(t), 0
		h := f.filled(t, s, "k", reentrantCodec{s, "k", &asked})
		require.Positive(t, asked)
		_, err := call(t.Context(), h)
		require.NoError(t, err, name)
		f.contents(t, h)
	}
}

// inTransactions checks the rollback and the commit of every call.
func (f methodSuite[H]) inTransactions(t *testing.T) {
	for name, call := range f.calls {
		s, ctx := newStore(t), t.Context()
		h, twin := f.filled(t, s, "k", nil), f.filled(t, s, "twin", nil)
		before := f.contents(t, h)
		require.ErrorIs(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			_, err := call(ctx, f.in(h, tx))
			require.NoError(t, err, name)
			return errNo
		}), errNo)
		require.Equal(t, before, f.contents(t, h), name)
		var inside any
		require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) (err error) {
			inside, err = call(ctx, f.in(h, tx))
			return err
		}), name)
		outside, err := call(ctx, twin)
		require.NoError(t, err, name)
		require.Equal(t, f.contents(t, twin), f.contents(t, h), name)
		require.Equal(t, outside, inside, name)
	}
}

// inOtherStore checks that every call fails in a transaction of another store, and changes neither store.
func (f methodSuite[H]) inOtherStore(t *testing.T) {
	home, other := newStore(t), newStore(t)
	h, twin := f.filled(t, home, "k", nil), f.filled(t, other, "k", nil)
	before := f.contents(t, h)
	require.NoError(t, other.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		for name, call := range f.calls {
			_, err := call(ctx, f.in(h, tx))
			require.ErrorIs(t, err, store.ErrOtherStore, name)
		}
		return nil
	}))
	require.Equal(t, before, f.contents(t, h))
	require.Equal(t, before, f.contents(t, twin))
}

// dropValue returns ok and err, discarding the value.
func dropValue[T any](_ T, ok bool, err error) (bool, error) { return ok, err }

// waitShort calls wait with a short timeout, and treats the timeout as an empty result.
func waitShort[T any](ctx context.Context, wait func(context.Context) (T, error)) (v T, err error) {
	if ctx.Err() != nil {
		return wait(ctx)
	}
	short, cancel := context.WithTimeout(ctx, 100*time.Millisecond) // in virtual time
	defer cancel()
	if v, err = wait(short); err == context.DeadlineExceeded {
		err = nil
	}
	return v, err
}

// collect returns the elements that seq yields before its first error, and that error.
func collect[E any](seq func(func(E, error) bool)) (list []E, err error) {
	for e, err := range seq {
		if err != nil {
			return list, err
		}
		list = append(list, e)
	}
	return list, nil
}

// isNothing reports whether v is a zero value or an empty slice.
func isNothing(v any) bool {
	r := reflect.ValueOf(v)
	return r.IsZero() || r.Kind() == reflect.Slice && r.Len() == 0
}

// requireAllMethodsCalled checks that have contains every method of the handle type typ that takes a context,
// except those of the embedded handle.
func requireAllMethodsCalled(t *testing.T, typ reflect.Type, have map[string]bool) {
	t.Helper()
	handle := typ.Field(0).Type
	for m := range typ.Methods() {
		_, ofKey := handle.MethodByName(m.Name)
		if ofKey || m.Type.NumIn() < 2 || m.Type.In(1) != reflect.TypeFor[context.Context]() {
			continue
		}
		require.True(t, have[m.Name], "the table of calls has no entry for the method %s", m.Name)
	}
}

// waited holds the result of a blocking call.
type waited[T any] struct {
	v   T
	err error
}

// whileWaiting starts wait, calls do once it has blocked, and returns its result.
func whileWaiting[T any](wait func(context.Context) (T, error), do func(cancel func())) waited[T] {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	done := make(chan waited[T])
	go func() {
		v, err := wait(ctx)
		done <- waited[T]{v, err}
	}()
	synctest.Wait()
	do(cancel)
	return <-done
}
