package store_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// method is a method of the store or a handle, bound to suitable arguments.
type method struct {
	name string
	call func(ctx context.Context) error // nil if the method takes no context
	run  func()                          // set if the method takes no context
}

// methodsOf returns all exported methods of s and of its handles. It fails the test if a method has a parameter of
// an unknown type, or takes a context but returns neither an error nor an iterator.
func methodsOf(t *testing.T, s *store.Store) (all []method) {
	for _, on := range []any{
		s, types.NewString[string](s, "string"), types.NewCounter(s, "n"), types.NewList[string](s, "list"),
		types.NewSet[string](s, "set"), types.NewZSet[string](s, "zset"), types.NewHash[string, string](s, "hash"),
	} {
		v := reflect.ValueOf(on)
		for i := range v.NumMethod() {
			name, _, _ := strings.Cut(v.Type().String(), "[")
			all = append(all, methodOf(t, s, name+"."+v.Type().Method(i).Name, on, v.Method(i)))
		}
	}
	require.Greater(t, len(all), 200)
	return all
}

var contextType = reflect.TypeFor[context.Context]()

func methodOf(t *testing.T, s *store.Store, name string, on any, f reflect.Value) method {
	of := f.Type()
	in := make([]reflect.Value, of.NumIn())
	hasContext := false
	for i := range in {
		if of.In(i) == contextType {
			hasContext = true
			continue
		}
		a := argument(s, name, on, of.In(i))
		require.NotNil(t, a, "%s: add a case for the type %s to func argument", name, of.In(i))
		in[i] = reflect.ValueOf(a)
	}
	call := f.Call
	if of.IsVariadic() {
		call = f.CallSlice
	}
	if !hasContext {
		return method{name: name, run: func() { call(in) }}
	}
	last := of.Out(of.NumOut() - 1)
	require.True(t, last == reflect.TypeFor[error]() || last.Kind() == reflect.Func,
		"%s must return an error or an iterator", name)
	return method{name: name, call: func(ctx context.Context) error {
		args := append([]reflect.Value(nil), in...)
		args[0] = reflect.ValueOf(ctx)
		out := call(args)
		if e, ok := reflect.TypeAssert[*store.Events](out[0]); ok && e != nil {
			e.Close()
		}
		if w, ok := reflect.TypeAssert[*store.Watch](out[0]); ok && w != nil {
			w.Close()
		}
		return errorIn(out[len(out)-1])
	}}
}

// errorIn returns v if it is an error, or the first error that it yields if it is an iterator.
func errorIn(v reflect.Value) (err error) {
	if v.Kind() != reflect.Func {
		err, _ = reflect.TypeAssert[error](v)
		return err
	}
	for _, second := range v.Seq2() {
		if err, _ = reflect.TypeAssert[error](second); err != nil {
			return err
		}
	}
	return nil
}

// argument returns a valid argument of type of for the named method, or nil if the type is unknown.
func argument(s *store.Store, name string, on any, of reflect.Type) any {
	for _, a := range []any{
		"k", true, 1, int64(1), 1.5, time.Hour, time.Now().Add(time.Hour), []byte("b"), []string{"a"}, on,
		store.TxFunc(func(context.Context, *store.Tx) error { return nil }), store.AllKeysLRU, types.ByRank(0, -1),
		func(*string) error { return nil }, func(*int64) error { return nil },
	} {
		if reflect.TypeOf(a) == of || of.Kind() == reflect.Interface && of.NumMethod() > 0 && reflect.TypeOf(a).Implements(of) {
			return a
		}
	}
	switch {
	case of == reflect.TypeFor[io.Reader]():
		return sources[name]()
	case of == reflect.TypeFor[io.Writer]():
		return io.Discard
	case of == reflect.TypeFor[fmt.State]():
		return fmtState{io.Discard}
	case of == reflect.TypeFor[store.DB]():
		return s
	case of == reflect.TypeFor[replicate.Follower]():
		return rejectingFollower{}
	case of.Kind() == reflect.Interface && reflect.TypeOf(on).Implements(of):
		return on
	case of.Kind() == reflect.Slice && reflect.TypeOf(on).AssignableTo(of.Elem()):
		list := reflect.MakeSlice(of, 1, 1)
		list.Index(0).Set(reflect.ValueOf(on))
		return list.Interface()
	case of.Kind() == reflect.Slice:
		return reflect.MakeSlice(of, 1, 1).Interface()
	case of.Kind() == reflect.Struct, of.Kind() == reflect.Uint8, of.Kind() == reflect.Int, of.Kind() == reflect.Int32:
		return reflect.Zero(of).Interface()
	}
	return nil
}

// sources provides an empty input for each method that takes an io.Reader.
var sources = map[string]func() io.Reader{
	"*store.Store.Import":  func() io.Reader { return new(bytes.Buffer) },
	"*store.Store.Restore": func() io.Reader { return new(bytes.Buffer) },
}

// fmtState is a fmt.State without flags, width or precision.
type fmtState struct{ io.Writer }

func (fmtState) Width() (int, bool)     { return 0, false }
func (fmtState) Precision() (int, bool) { return 0, false }
func (fmtState) Flag(int) bool          { return false }

// rejectingFollower is a Follower whose methods all fail.
type rejectingFollower struct{}

var errRejected = errors.New("not now")

func (rejectingFollower) State(context.Context) (replicate.State, error) {
	return replicate.State{}, errRejected
}
func (rejectingFollower) Continue(context.Context, replicate.State) error { return errRejected }
func (rejectingFollower) Append(context.Context, []persist.Record) error  { return errRejected }
func (rejectingFollower) Create(context.Context, persist.Snapshot) (persist.SnapshotWriter, error) {
	return nil, errRejected
}

// populatedStore returns a store on disk with one key of each basic type.
func populatedStore(t *testing.T) *store.Store {
	s, err := store.Open(t.TempDir(), store.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	ctx := t.Context()
	require.NoError(t, types.NewString[string](s, "string").Set(ctx, "v"))
	_, err = types.NewList[string](s, "list").PushBack(ctx, "a", "b")
	require.NoError(t, err)
	_, err = types.NewSet[string](s, "set").Add(ctx, "a", "b")
	require.NoError(t, err)
	_, err = types.NewZSet[string](s, "zset").Add(ctx, "a", 1)
	require.NoError(t, err)
	_, err = types.NewHash[string, string](s, "hash").Set(ctx, "f", "v")
	require.NoError(t, err)
	return s
}

// requireReturns fails the test if f does not return within 20 seconds.
func requireReturns(t *testing.T, name string, f func()) {
	t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	select {
	case <-done:
	case <-time.After(testenv.HangTimeout):
		t.Errorf("%s did not return", name)
	}
}

// TestAllMethodsFailAfterClose also checks that methods without an error result do not hang.
func TestAllMethodsFailAfterClose(t *testing.T) {
	s := populatedStore(t)
	all := methodsOf(t, s)
	require.NoError(t, s.Close())
	for _, m := range all {
		requireReturns(t, m.name, func() {
			if m.call == nil {
				m.run()
				return
			}
			require.ErrorIs(t, m.call(context.Background()), store.ErrClosed, m.name)
		})
	}
	require.ErrorIs(t, s.SaveInBackground(), store.ErrClosed)
	require.ErrorIs(t, s.RewriteLog(), store.ErrClosed)
}

// TestAllMethodsFailWithCanceledContext also checks that the store is left unchanged.
func TestAllMethodsFailWithCanceledContext(t *testing.T) {
	s := populatedStore(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	was, err := s.Digest(t.Context())
	require.NoError(t, err)
	for _, m := range methodsOf(t, s) {
		if m.call != nil {
			require.ErrorIs(t, m.call(ctx), context.Canceled, m.name)
		}
	}
	is, err := s.Digest(t.Context())
	require.NoError(t, err)
	require.Equal(t, was, is)
}

// TestAllMethodsFailInsideTransaction checks that a call that has not joined the transaction returns ErrInTx,
// whatever its keys, and that methods without a context still work.
func TestAllMethodsFailInsideTransaction(t *testing.T) {
	s := populatedStore(t)
	all := methodsOf(t, s)
	was := s.Position()
	require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		for _, m := range all {
			switch {
			case m.name == "*store.Store.Close": // see TestCloseEndsATransaction
			case m.call != nil:
				requireReturns(t, m.name, func() { require.ErrorIs(t, m.call(ctx), store.ErrInTx, m.name) })
			default:
				requireReturns(t, m.name, m.run)
			}
		}
		return nil
	}))
	require.Equal(t, was, s.Position())
}

// TestAllMethodsHonorDeadline calls every method while a transaction locks the whole store.
func TestAllMethodsHonorDeadline(t *testing.T) {
	s := populatedStore(t)
	held, release, over := make(chan struct{}), make(chan struct{}), make(chan error)
	go func() {
		over <- s.Update(context.Background(), func(ctx context.Context, tx *store.Tx) error {
			err := tx.FlushAll(ctx)
			close(held)
			<-release
			return errors.Join(err, errRejected)
		})
	}()
	<-held
	waitForNobody := map[string]bool{"*store.Store.Sync": true, "*store.Store.WaitDurable": true, "*store.Store.Promote": true, "*store.Store.ImportAOF": true, "*store.Store.Import": true, "*store.Store.Restore": true}
	waitForNobody["*store.Store.Now"] = true // locks no key
	waitForNobody["*store.Store.SyncBackup"] = true
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	var calls sync.WaitGroup
	for _, m := range methodsOf(t, s) {
		if m.call == nil || waitForNobody[m.name] {
			continue
		}
		calls.Go(func() {
			requireReturns(t, m.name, func() {
				if err := m.call(ctx); !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("%s: %v", m.name, err)
				}
			})
		})
	}
	calls.Wait()
	close(release)
	require.ErrorIs(t, <-over, errRejected)
	n, err := s.Len(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 5, n, "calls that timed out must not delete keys")
}

// TestAllMethodsDuringClose calls every method in a loop until it returns ErrClosed, and checks that none hangs.
func TestAllMethodsDuringClose(t *testing.T) {
	s := populatedStore(t)
	var closed atomic.Bool
	var calls sync.WaitGroup
	for _, m := range methodsOf(t, s) {
		if m.call == nil {
			continue
		}
		calls.Go(func() {
			for late := false; ; late = closed.Load() {
				err := m.call(context.Background())
				if errors.Is(err, store.ErrClosed) {
					return
				}
				if late {
					t.Errorf("%s returned %v after Close, want ErrClosed", m.name, err)
					return
				}
			}
		})
	}
	<-time.After(20 * time.Millisecond)
	requireReturns(t, "Close", func() { require.NoError(t, s.Close()) })
	closed.Store(true)
	requireReturns(t, "a call", calls.Wait)
}

// TestCloseEndsATransaction checks that Close does not wait for an open transaction, which rolls back with
// ErrClosed.
func TestCloseEndsATransaction(t *testing.T) {
	for _, o := range []store.Options{{}, {Durability: store.Durability{NoLog: true}}} {
		dir := t.TempDir()
		s, err := store.Open(dir, o)
		require.NoError(t, err)
		put(t, s, "before")
		requireReturns(t, "Update", func() {
			require.ErrorIs(t, s.Update(context.Background(), func(ctx context.Context, tx *store.Tx) error {
				put(t, tx, "inside")
				require.NoError(t, s.Close())
				require.ErrorIs(t, types.NewString[string](tx, "late").Set(ctx, "v"), store.ErrClosed)
				return nil
			}), store.ErrClosed)
		})
		s, err = store.Open(dir, o)
		require.NoError(t, err)
		keys, err := s.Keys(t.Context(), "*")
		require.NoError(t, err)
		require.Equal(t, []string{"before"}, keys, fmt.Sprint(o.NoLog))
		require.NoError(t, s.Close())
	}
}

func TestCanceledUpdateRollsBack(t *testing.T) {
	s := populatedStore(t)
	ctx, cancel := context.WithCancel(t.Context())
	require.ErrorIs(t, s.Update(ctx, func(_ context.Context, tx *store.Tx) error {
		put(t, tx, "inside")
		cancel()
		return nil
	}), context.Canceled)
	n, err := s.Exists(t.Context(), "inside")
	require.NoError(t, err)
	require.Zero(t, n)
}
