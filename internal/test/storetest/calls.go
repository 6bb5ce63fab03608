package storetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// These patterns match the methods, as Type.Method, whose results cannot be compared exactly.
var (
	inScenarios      = regexp.MustCompile(`\.(Follow|Messages)$|^Store\.(Update|View|Watch|Move|CopyTo|SwapDB|DumpKey|RestoreKey|Flush|FlushAll)$`)
	localOnly        = regexp.MustCompile(`^Store\.(Save|Sync|SyncBackup|WaitDurable|Digest|Backup|Restore|Events|EventsWith|Export|Import|ImportAOF|Replicate|Promote)$`)
	noOrder          = regexp.MustCompile(`^(Set|Hash)\.(All|Members|Inter|Union|Diff|Entries|Fields|Values)$|\.(Scan|ScanFields|Keys)$`)
	nondeterministic = regexp.MustCompile(`\.(Random|RandomKey|Sample|SampleRepeating|MemoryUsage|Encoding|IdleTime)$|` + diverging.String())
	diverging        = regexp.MustCompile(`^Set\.PopN?$|^Stream\.(Add|AddCapped)$`) // the stores diverge, so the key is deleted afterwards
	needsRedis8      = regexp.MustCompile(`^Hash\.(SetWith|GetRemove|GetExpire|(Expire|Persist)Fields|Field[TE])`)
)

// CompareCalls makes at least the given number of random calls on both stores, until every method of every handle has
// succeeded, and compares their results. redis8 says whether far has the commands of Redis 8.
func CompareCalls(t *testing.T, here, far *store.Store, calls int, redis8 bool) {
	r := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	called := map[string]bool{}
	differ := map[string]bool{}
	for i := range max(10*calls, 120_000) {
		// Some calls succeed rarely, so continue until each has.
		if i >= calls && len(neverSucceeded(called)) == 0 {
			break
		}
		if i%1500 == 0 {
			require.NoError(t, errors.Join(here.FlushAll(t.Context()), far.FlushAll(t.Context())))
		}
		n := r.Uint64()
		localCall := newCall(here, n)
		b := newCall(far, n)
		if !localCall.fn.IsValid() || inScenarios.MatchString(localCall.name) || localOnly.MatchString(localCall.name) {
			continue
		}
		if !redis8 && needsRedis8.MatchString(localCall.name) {
			if _, err := b.run(t.Context()); err != nil && !errors.Is(err, store.ErrWrongType) { // a near cache answers without the server
				require.ErrorIs(t, err, errors.ErrUnsupported, localCall.name)
			}
			continue
		}
		want, err := localCall.runWithoutBlocking(t.Context())
		called[localCall.name] = called[localCall.name] || err == nil
		if errors.Is(err, context.DeadlineExceeded) {
			continue
		}
		got, failed := b.run(t.Context())
		if strings.HasSuffix(t.Name(), "valkey-9.1") && errors.Is(failed, store.ErrExpiry) && localCall.hasInvalidTTL() &&
			(errors.Is(err, store.ErrWrongType) || strings.HasSuffix(localCall.name, ".GetExpire")) {
			continue // Valkey 9 validates a TTL before it looks at the key, and Redis afterwards
		}
		if (want != got || kindOf(err) != kindOf(failed)) && !differ[localCall.name] {
			differ[localCall.name] = true
			t.Errorf("call %d, %s of %s%v:\nlocal  %s %v\nremote %s %v", i, localCall.name, localCall.key, localCall.args[1:], want, err, got, failed)
			_ = here.FlushAll(t.Context())
			_ = far.FlushAll(t.Context())
		}
		if diverging.MatchString(localCall.name) {
			must(here.Delete(t.Context(), localCall.key))
			must(far.Delete(t.Context(), localCall.key))
		}
	}
	require.Greater(t, len(called), 250)
	require.Empty(t, neverSucceeded(called), "every method must succeed at least once")
}

// RandomCall returns the name of a random method, such as "Hash.Get", and a function that calls it on s and returns
// its results, other than the error, as text. The seed determines the call. Some seeds give none, and run is then nil.
func RandomCall(s store.DB, seed uint64) (name string, run func(context.Context) (string, error)) {
	if c := newCall(s, seed); c.fn.IsValid() {
		return c.name, c.run
	}
	return "", nil
}

// neverSucceeded returns the methods whose calls have all failed.
func neverSucceeded(called map[string]bool) (names []string) {
	for name, well := range called {
		if !well && name != "Store.Frequency" { // needs an LFU eviction policy
			names = append(names, name)
		}
	}
	return names
}

// kindOf describes err by the sentinel errors that it matches.
func kindOf(err error) string {
	kinds := fmt.Sprint(err != nil)
	for _, e := range []error{
		store.ErrWrongType, store.ErrNotInteger, store.ErrNotFloat, store.ErrOverflow, store.ErrInfinite, store.ErrNaN, store.ErrNoSuchKey, store.ErrSameKey,
		store.ErrOffset, store.ErrOldID, store.ErrNoGroup, store.ErrExpiry, store.ErrOptions, store.ErrCount, store.ErrIndex, store.ErrKeyExists, store.ErrPayload,
		store.ErrJSONPath, store.ErrFilterFull, store.ErrTooLong,
		store.ErrChanged, store.ErrTxDone, store.ErrRemote, types.ErrDecode, context.DeadlineExceeded, context.Canceled,
	} {
		if errors.Is(err, e) {
			kinds += ", " + e.Error()
		}
	}
	return kinds
}

// call is a call of a method, or of a function of package types, with its arguments.
type call struct {
	name, key string
	fn        reflect.Value
	args      []reflect.Value
}

// hasInvalidTTL reports whether one of the call's arguments is a negative TTL.
func (c call) hasInvalidTTL() bool {
	return slices.ContainsFunc(c.args[1:], func(v reflect.Value) bool {
		d, _ := reflect.TypeAssert[time.Duration](v)
		e, _ := reflect.TypeAssert[types.Expiry](v)
		return d < 0 || e == types.After(-1)
	})
}

func (c call) runWithoutBlocking(ctx context.Context) (string, error) {
	if !strings.Contains(c.name, "Wait") {
		return c.run(ctx)
	}
	return c.run(&expireOnWaitContext{Context: ctx})
}

// expireOnWaitContext is a context that expires as soon as Done is called. Unlike a timeout, it does not depend on
// the machine's load.
type expireOnWaitContext struct {
	context.Context
	over atomic.Bool
}

func (c *expireOnWaitContext) Done() <-chan struct{} {
	c.over.Store(true)
	done := make(chan struct{})
	close(done)
	return done
}

func (c *expireOnWaitContext) Err() error {
	if c.over.Load() {
		return context.DeadlineExceeded
	}
	return nil
}

func (c call) run(ctx context.Context) (text string, err error) {
	c.args[0] = reflect.ValueOf(ctx)
	results := c.fn.Call(c.args)
	if last := results[len(results)-1]; last.Kind() != reflect.Func {
		err, _ = reflect.TypeAssert[error](last)
		results = results[:len(results)-1]
	} else {
		var all []any
		for v, e := range last.Seq2() {
			all = append(all, v.Interface())
			err, _ = reflect.TypeAssert[error](e)
		}
		results[0] = reflect.ValueOf(all)
	}
	for _, v := range results {
		text += c.show(v) + "; "
	}
	return text, err
}

func (c call) show(v reflect.Value) string {
	var parts []string
	switch x := v.Interface().(type) {
	case bool:
		return fmt.Sprint(x)
	case time.Duration:
		return x.Round(time.Hour).String()
	case time.Time:
		return x.Sub(later).Round(time.Hour).String()
	}
	switch {
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, c.show(v.Index(i)))
		}
		if noOrder.MatchString(c.name) {
			slices.Sort(parts)
		}
	case v.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			parts = append(parts, c.show(field))
		}
	case nondeterministic.MatchString(c.name):
		return "?"
	case v.CanFloat():
		return fmt.Sprint(v.Float() + 0) // some servers keep -0
	default:
		return fmt.Sprintf("%q", fmt.Sprint(v))
	}
	return fmt.Sprint(parts)
}
