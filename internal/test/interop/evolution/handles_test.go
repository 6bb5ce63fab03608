package evolution

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.DiscardHandler)) // queues and tables warn of changed types
	os.Exit(m.Run())
}

// A collection lists the calls of a handle, by the property that they must have.
type collection struct {
	name       string
	layout     layout
	hasMembers bool // it finds values by their encodings, and has each only once
	holdsOne   bool // the write replaces the value

	writes   []call // the first one stores the values of the earlier type
	readsAll []call
	reads    []call // each returns some of the values
	pops     []call // each removes the values that it returns
	lookups  []call // each reports whether it has found its argument; the last one removes it
}

var (
	everywhere = types.Circle(1000)
	oneHour    = types.After(time.Hour)
	lastID     = types.EntryID{Ms: 1 << 62}
)

var collections = []collection{{
	name: "String", holdsOne: true,
	writes: []call{
		{"Set", theValue}, {"SetFor", theValue, time.Hour}, {"SetWith", theValue, zero}, {"Swap", theValue},
		{"CompareAndSwap", theValue, theValue},
	},
	readsAll: []call{{"Get"}, {"GetExpire", oneHour}},
	pops:     []call{{"GetDelete"}, {"Swap", theValue}, {"SwapWith", theValue, zero}},
	lookups:  []call{{"CompareAndDelete", theValue}},
}, {
	name:     "List",
	writes:   []call{{"PushBack", theValue}, {"PushFront", theValue}, {"PushBackIfPresent", theValue}, {"Set", 0, theValue}},
	readsAll: []call{{"Range", 0, -1}, {"All"}, {"Backward"}},
	reads:    []call{{"Index", -1}, {"Move", theHandle, types.Front, types.Back}},
	pops:     []call{{"PopFront"}, {"PopBack"}, {"PopFrontN", 2}, {"PopBackN", 9}, {"WaitPopFront"}},
	lookups: []call{
		{"IndexOf", theValue}, {"Positions", theValue, zero}, {"InsertAfter", theValue, theValue},
		{"InsertBefore", theValue, theValue}, {"Remove", -1, theValue}, {"Remove", 0, theValue},
	},
}, {
	name: "Set", hasMembers: true,
	writes:   []call{{"Add", theValue}, {"Add", theValue, theValue}},
	readsAll: []call{{"Members"}, {"All"}, {"Scan", ""}, {"Sample", 9}, {"Union", theHandle}, {"Inter", theHandle}, {"Diff"}},
	reads:    []call{{"Random"}, {"SampleRepeating", 2}},
	pops:     []call{{"Pop"}, {"PopN", 2}},
	lookups:  []call{{"Contains", theValue}, {"ContainsEach", theValue}, {"Move", theHandle, theValue}, {"Remove", theValue}},
}, {
	name: "ZSet", hasMembers: true,
	writes: []call{{"Add", theValue, 1}, {"AddMany", theValue}, {"AddWith", zero, theValue}, {"Incr", theValue, 1}},
	readsAll: []call{
		{"Range", types.ByRank(0, -1)}, {"All"}, {"Backward"}, {"Scan", ""}, {"Sample", 9}, {"Union", zero, theHandle},
	},
	reads: []call{{"Random"}, {"SampleRepeating", 2}},
	pops:  []call{{"PopMin"}, {"PopMax"}, {"PopMinN", 2}, {"PopMaxN", 9}, {"WaitPopMin"}},
	lookups: []call{
		{"Score", theValue}, {"Scores", theValue}, {"Rank", theValue}, {"RevRankScore", theValue}, {"Remove", theValue},
	},
}, {
	name: "Geo", hasMembers: true,
	writes:   []call{{"Add", theValue}, {"AddWith", zero, theValue}},
	readsAll: []call{{"Search", zero, everywhere}},
	lookups: []call{
		{"Position", theValue}, {"Positions", theValue}, {"Hash", theValue}, {"Distance", theValue, theValue},
		{"Remove", theValue},
	},
}, {
	name: "HashFields", hasMembers: true,
	writes:   []call{{"Set", theValue, 1}, {"SetIfAbsent", theValue, 1}, {"SetMany", theValue}, {"Add", theValue, 1}},
	readsAll: []call{{"Fields"}, {"Entries"}, {"All"}, {"Scan", ""}, {"ScanFields", ""}, {"Sample", 9}},
	reads:    []call{{"Random"}},
	lookups:  []call{{"Has", theValue}, {"Get", theValue}, {"GetMany", theValue}, {"Size", theValue}, {"Remove", theValue}},
}, {
	name: "HashValues", holdsOne: true,
	writes:   []call{{"Set", 0, theValue}, {"SetIfAbsent", 1, theValue}, {"SetMany", theValue}},
	readsAll: []call{{"Get", 0}, {"GetMany", 0}, {"Values"}, {"Entries"}, {"All"}, {"Scan", ""}, {"Random"}},
	pops:     []call{{"GetRemove", 0}},
}, {
	name: "Stream", layout: asEntry,
	writes:   []call{{"Add", theValue}, {"AddCapped", 1, theValue}, {"AddAs", lastID, theValue}},
	readsAll: []call{{"Range", zero, lastID, 9}, {"After", zero}, {"Backward"}},
}}

// A deployment is a store on which calls run directly, or each in a transaction.
type deployment struct {
	*generator
	store   *store.Store
	inTx    bool
	hasJSON bool // Redis 7 has no JSON documents
	share   int  // it makes one in so many calls
	keys    int  // the number of keys so far
}

// eachDeployment runs test in the process and on a server, with and without transactions.
func eachDeployment(t *testing.T, test func(t *testing.T, d *deployment)) {
	backends := []func(testing.TB) backend.Backend{backend.Memory, backend.Memory, backend.Redis, backend.Redis}
	for i, name := range []string{"memory", "transaction", "redis", "redis transaction"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := backends[i](t)
			d := &deployment{generator: &generator{Rand: testenv.Rand(t, 3+i)}, store: b.Open(t)}
			d.inTx = strings.HasSuffix(name, "transaction")
			d.hasJSON = len(b.Addrs) == 0
			d.share = testenv.Long(1, testenv.Short(4, 11))
			if len(b.Addrs) > 0 { // a round trip costs more than the rest of a trial
				d.share *= 2
			}
			test(t, d)
		})
	}
}

func (d *deployment) newKey() string {
	d.keys++
	return fmt.Sprint("key", d.keys)
}

// do makes a call on a handle, a queue or a table. A transaction commits even if the call has failed.
func (d *deployment) do(t *testing.T, receiver any, c call, v reflect.Value) (r result) {
	if !d.inTx {
		return invoke(t.Context(), receiver, c, v)
	}
	require.NoError(t, d.store.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		joined := reflect.ValueOf(receiver).MethodByName("In").Call([]reflect.Value{reflect.ValueOf(tx)})[0]
		r = invoke(ctx, joined.Interface(), c, v)
		return nil
	}))
	return r
}

func (d *deployment) handle(v version, name, key string) any {
	args := []reflect.Value{reflect.ValueOf(d.store), reflect.ValueOf(key)}
	return reflect.ValueOf(v.handles[name]).Call(args)[0].Interface()
}

// draw returns up to n predictions for values that differ, also when the later type reads them.
func (d *deployment) draw(earlier, later version, l layout, n int) (predictions []prediction) {
	for len(predictions) == 0 {
		for range n {
			p := predict(d.value(earlier.typ), later.typ, l)
			isSame := func(other prediction) bool { return show(other.want) == show(p.want) }
			if len(written(p.stored, l)) > 0 && !slices.ContainsFunc(predictions, isSame) {
				predictions = append(predictions, p)
			}
		}
	}
	return predictions
}

// A trial is a key that an earlier type has written, and one call of a later type.
type trial struct {
	checker
	deployment *deployment
	collection collection
	key        string
	handle     any // of the later type
	call       call
}

// newTrial stores up to n values.
func (d *deployment) newTrial(t *testing.T, earlier, later version, col collection, c call, n int) trial {
	if col.holdsOne {
		n = 1
	}
	key := d.newKey()
	tr := trial{deployment: d, collection: col, key: key, handle: d.handle(later, col.name, key), call: c}
	tr.checker = checker{t, col.name + "." + c.method(), d.draw(earlier, later, col.layout, n)}
	for i, p := range tr.predictions {
		err := invoke(t.Context(), d.handle(earlier, col.name, key), col.writes[0], p.stored).err
		tr.expect(err == nil, "no error from the earlier type, got %v", err)
		if col.hasMembers && !keepsMembers(earlier.typ, later.typ) {
			tr.predictions[i].mayFail = true
		}
	}
	return tr
}

func (tr trial) do(c call, v reflect.Value) result { return tr.deployment.do(tr.T, tr.handle, c, v) }

// run makes the trial's call with the first value, as the later type has it.
func (tr trial) run() result { return tr.do(tr.call, tr.predictions[0].want) }

// dump returns the contents of the key.
func (tr trial) dump() []byte {
	b, _, err := tr.deployment.store.DumpKey(tr.Context(), tr.key)
	require.NoError(tr.T, err)
	return b
}

func (tr trial) len() int {
	handle := tr.handle
	if tr.collection.name == "Geo" {
		handle = callMethod(handle, "ZSet").Interface()
	}
	r := invoke(tr.Context(), handle, call{"Len"}, tr.predictions[0].want)
	require.NoError(tr.T, r.err)
	return int(r.n)
}

// checkError checks that err is nil, or a permitted ErrDecode.
func (c checker) checkError(err error) {
	c.Helper()
	c.expect(err == nil || (errors.Is(err, types.ErrDecode) && c.mayFail()), "no error, got %v", err)
}

// checkResult checks the result of a call that must return at least n of the stored values, or fail.
func (c checker) checkResult(r result, n int) {
	c.Helper()
	c.checkError(r.err)
	if r.err != nil {
		return
	}
	c.expect(len(r.values) >= n, "%d values, got %d", n, len(r.values))
	for _, got := range r.values {
		c.checkRead(got, nil)
	}
}

// checkReads checks a call that returns at least n values. The handle must find and remove a value that it returns.
func (tr trial) checkReads(n int) {
	r := tr.run()
	tr.checkResult(r, n)
	if r.err != nil {
		return
	}
	lookups := tr.collection.lookups
	for i, c := range lookups {
		if i > 0 && i < len(lookups)-1 { // these may remove or duplicate the value
			continue
		}
		found := tr.do(c, r.values[0])
		if found.err != nil && !tr.collection.hasMembers { // a list may have other elements that cannot be read
			tr.checkError(found.err)
			return
		}
		tr.expect(found.err == nil && found.isHit(), "%s to find %s, got %v", c.method(), show(r.values[0]), found.err)
	}
}

// checkPop checks that each value that a call removes is in its result or in its error.
func (tr trial) checkPop() {
	before := tr.dump()
	r := tr.run()
	if errors.Is(r.err, errors.ErrUnsupported) { // Redis 7 has no HGETDEL
		return
	}
	tr.checkResult(r, 1)
	if r.err == nil || bytes.Equal(before, tr.dump()) {
		return
	}
	var decodeErr *types.DecodeError
	tr.expect(errors.As(r.err, &decodeErr), "a *DecodeError, got %T", r.err)
	recovered := 0
	for _, p := range tr.predictions {
		stored := encode(tr.T, p.stored)
		isCarried := slices.ContainsFunc(decodeErr.Stored(), func(b []byte) bool { return bytes.Equal(b, stored) })
		isReturned := slices.ContainsFunc(r.values, func(v reflect.Value) bool { return show(v) == show(p.want) })
		if isCarried || (isReturned && !p.mustFail) {
			recovered++
		}
	}
	removed := 1
	if !tr.collection.holdsOne {
		removed = len(tr.predictions) - tr.len()
	}
	tr.expect(recovered >= removed, "%d removed values, got %d; the error has %x", removed, recovered, decodeErr.Stored())
}

// checkLookup checks that a call finds a stored value, or fails.
func (tr trial) checkLookup() {
	r := tr.run()
	tr.checkError(r.err)
	tr.expect(r.err != nil || r.isHit() || tr.predictions[0].unspecified, "a hit or an error, got a miss")
}

// checkAdd checks that a call does not store a second encoding of a member.
func (tr trial) checkAdd() {
	tr.checkError(tr.run().err)
	tr.expect(tr.len() == 1, "one member")
}

// checkMixed checks that a list removes a value that each of the types has stored, or fails.
func (tr trial) checkMixed() {
	p := tr.predictions[0]
	require.NoError(tr.T, tr.do(pick(tr.deployment.generator, tr.collection.writes[:2]...), p.want).err)
	r := tr.run()
	tr.checkError(r.err)

	// An element that cannot be read equals no value.
	tr.expect(r.err != nil || r.n == 2 || p.mayFail, "two removed elements, got %d", r.n)
}

// checkRefused checks that a write of a type with an unexported field fails, and changes nothing.
func (tr trial) checkRefused(field string) {
	before := tr.dump()
	err := tr.run().err
	tr.expect(errors.Is(err, types.ErrEncode) && strings.Contains(err.Error(), field), "ErrEncode for %s, got %v", field, err)
	tr.expect(bytes.Equal(before, tr.dump()), "no change")
}

func TestHandles(t *testing.T) {
	eachDeployment(t, func(t *testing.T, d *deployment) {
		for range testenv.Long(10, 1) {
			for earlier, later := range pairs() {
				if lostField(earlier.typ) != "" {
					continue
				}
				for _, col := range collections {
					d.testCollection(t, earlier, later, col)
				}
			}
		}
	})
}

func (d *deployment) testCollection(t *testing.T, earlier, later version, col collection) {
	lost := lostField(later.typ)
	each := func(calls []call, n int, check func(trial)) {
		for _, c := range calls {
			isWrite := slices.Contains([]string{"Swap", "SwapWith", "InsertAfter", "InsertBefore"}, c.method())
			if (lost != "" && isWrite) || !d.oneIn(d.share) {
				continue
			}
			check(d.newTrial(t, earlier, later, col, c, n))
		}
	}
	each(col.readsAll, 3, func(tr trial) { tr.checkReads(len(tr.predictions)) })
	each(col.reads, 3, func(tr trial) { tr.checkReads(1) })
	each(col.pops, 3, trial.checkPop)

	// A collection samples only one member, so only with one must it notice every change. A String compares only with
	// the value that it returns.
	if col.hasMembers {
		each(col.lookups, 1, trial.checkLookup)
	} else if !col.holdsOne {
		each(col.lookups, 3, trial.checkLookup)
	}
	switch {
	case lost != "":
		for _, c := range col.writes {
			d.newTrial(t, earlier, later, col, c, 1).checkRefused(lost)
		}
	case col.hasMembers:
		each(col.writes, 1, trial.checkAdd)
	case col.name == "List":
		each([]call{{"Remove", 0, theValue}}, 1, trial.checkMixed)
	}
}
