package evolution

import (
	"context"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

// This file tests the types whose calls do not fit the table in handles_test.go.

// eachPair runs test for each pair of versions on each deployment.
func eachPair(t *testing.T, test func(d *deployment, t *testing.T, earlier, later version)) {
	eachDeployment(t, func(t *testing.T, d *deployment) {
		for range testenv.Long(20, 1) {
			for earlier, later := range pairs() {
				if d.oneIn(testenv.Short(1, 5)) {
					test(d, t, earlier, later)
				}
			}
		}
	})
}

// newChecker draws up to n values.
func (d *deployment) newChecker(t *testing.T, subject string, earlier, later version, l layout, n int) checker {
	return checker{t, subject, d.draw(earlier, later, l, n)}
}

// isRefused checks the error of a write of the earlier type, and reports whether the write must have failed.
func (c checker) isRefused(err error) bool {
	c.Helper()
	if lostField(c.predictions[0].stored.Type()) == "" {
		c.expect(err == nil, "no error from the earlier type, got %v", err)
		return false
	}
	c.expect(errors.Is(err, types.ErrEncode), "ErrEncode, got %v", err)
	return true
}

func TestJobs(t *testing.T) { eachPair(t, (*deployment).testJob) }

// testJob checks that a handler receives the value of a job, or that the job waits for another worker.
func (d *deployment) testJob(t *testing.T, earlier, later version) {
	c := d.newChecker(t, "job", earlier, later, asMap, 1)
	p := c.predictions[0]
	name := d.newKey()
	producer := earlier.queue(d.store, name)
	stats := func() queue.Stats { return callMethod(producer, "Stats", t.Context()).Interface().(queue.Stats) }
	if c.isRefused(d.do(t, producer, call{"Add", theValue}, p.stored).err) {
		c.expect(stats() == queue.Stats{}, "no job")
		return
	}
	consumer := later.queue(d.store, name)
	c.checkResult(invoke(t.Context(), consumer, call{"Jobs", queue.Ready}, p.want), 1)

	received := make(chan reflect.Value, 1)
	handlerType := reflect.ValueOf(consumer).MethodByName("Run").Type().In(2)
	handler := reflect.MakeFunc(handlerType, func(args []reflect.Value) []reflect.Value {
		received <- args[1].FieldByName("Value")
		return []reflect.Value{reflect.Zero(handlerType.Out(0))}
	})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stopped := make(chan result, 1)
	go func() { stopped <- invoke(ctx, consumer, call{"Run", 1, handler.Interface()}, p.want) }()
	isTried := func() bool { return len(received) > 0 || stats().Delayed > 0 }
	require.Eventually(t, isTried, testenv.HangTimeout, time.Millisecond)
	cancel()
	<-stopped
	if len(received) > 0 {
		c.checkRead(<-received, nil)
		return
	}

	c.expect(p.mayFail, "the handler to run")
	c.predictions = []prediction{predict(p.stored, earlier.typ, asMap)}
	waiting := invoke(t.Context(), producer, call{"Jobs", queue.Delayed}, p.stored)
	if len(waiting.values) == 0 && waiting.err == nil { // its delay has elapsed
		waiting = invoke(t.Context(), producer, call{"Jobs", queue.Ready}, p.stored)
	}
	c.checkResult(waiting, 1)
}

func TestTables(t *testing.T) { eachPair(t, (*deployment).testTable) }

// testTable checks that Open fails, or that each read returns the stored records.
func (d *deployment) testTable(t *testing.T, earlier, later version) {
	c := d.newChecker(t, "table", earlier, later, asRecord, 3)
	name := d.newKey()
	writer, err := earlier.table(t.Context(), d.store, name, "")
	if lostField(earlier.typ) != "" && errors.Is(err, table.ErrSchema) {
		return
	}
	c.expect(err == nil, "no error from the first Open, got %v", err)
	for key, p := range c.predictions {
		if c.isRefused(d.do(t, writer, call{"Set", key, theValue}, p.stored).err) {
			c.expect(d.do(t, writer, call{"Len"}, p.stored).n == 0, "no record")
			return
		}
	}

	reader, err := later.table(t.Context(), d.store, name, "")
	if err != nil {
		mayFail := !keepsFields(earlier.typ, later.typ) || lostField(later.typ) != ""
		c.expect(mayFail && errors.Is(err, table.ErrSchema), "no error from Open, got %v", err)
		return
	}
	for _, p := range c.predictions {
		c.expect(!p.skipsData, "ErrSchema for a stored field that the type lacks")
	}
	want := c.predictions[0].want
	all := callMethod(reader, "ByKey").Interface()
	c.checkResult(d.do(t, reader, call{"Get", 0}, want), 1)
	c.checkResult(d.do(t, reader, call{"First", all}, want), 1)
	for _, method := range []string{"Values", "Page", "Range"} {
		c.checkResult(d.do(t, reader, call{method, all}, want), len(c.predictions))
	}
	if lostField(later.typ) != "" {
		return
	}

	// Update reads a record as Get does, and one that changes nothing loses nothing.
	changeType := reflect.ValueOf(reader).MethodByName("Update").Type().In(2)
	keep := reflect.MakeFunc(changeType, func(args []reflect.Value) []reflect.Value {
		c.checkRead(args[0].Elem(), nil)
		return []reflect.Value{reflect.Zero(changeType.Out(0))}
	})
	err = d.do(t, reader, call{"Update", 0, keep.Interface()}, want).err
	c.checkError(err)
	if err == nil { // the later type has stored the record, and omits its empty fields
		c.predictions[0].want = predict(want, later.typ, asRecord).want
	}
	c.checkResult(d.do(t, reader, call{"Get", 0}, want), 1)

	// The earlier type must still open the table, as it does in a rollback.
	_, err = earlier.table(t.Context(), d.store, name, "")
	c.expect(err == nil, "no error from a rollback, got %v", err)
}

func TestGroups(t *testing.T) { eachPair(t, (*deployment).testGroup) }

// testGroup checks that a consumer group delivers the stored entry, or fails and leaves it pending.
func (d *deployment) testGroup(t *testing.T, earlier, later version) {
	c := d.newChecker(t, "Group.Messages", earlier, later, asEntry, 1)
	p := c.predictions[0]
	key := d.newKey()
	if c.isRefused(d.do(t, d.handle(earlier, "Stream", key), call{"Add", theValue}, p.stored).err) {
		return
	}
	group := callMethod(d.handle(later, "Stream", key), "Group", "group").Interface()
	require.NoError(t, invoke(t.Context(), group, call{"Create", zero}, p.want).err)
	c.checkResult(first(callMethod(group, "Messages", t.Context(), "consumer"), later.typ), 1)
	pending := callMethod(group, "Pending", t.Context(), types.EntryID{}, lastID, int64(9))
	c.expect(pending.Len() == 1, "a pending entry")
}

func TestTopics(t *testing.T) { eachPair(t, (*deployment).testTopic) }

func (d *deployment) testTopic(t *testing.T, earlier, later version) {
	c := d.newChecker(t, "Topic.Subscribe", earlier, later, asMap, 1)
	p := c.predictions[0]
	name := d.newKey()
	publisher := d.handle(earlier, "Topic", name)
	received := make(chan result, 1)
	go func() {
		received <- first(callMethod(d.handle(later, "Topic", name), "Subscribe", t.Context()), later.typ)
	}()
	isSubscribed := func() bool { return invoke(t.Context(), publisher, call{"Subscribers"}, p.stored).n > 0 }
	require.Eventually(t, isSubscribed, testenv.HangTimeout, time.Millisecond)
	if !c.isRefused(d.do(t, publisher, call{"Publish", theValue}, p.stored).err) {
		c.checkResult(<-received, 1)
	}
}

// TestSketches tests the handles that store only hashes. They cannot notice a changed type, but must refuse one that
// loses data, and recognize the values of one that has the same encodings. Redis 7 has no Bloom filters.
func TestSketches(t *testing.T) {
	d := &deployment{generator: &generator{Rand: testenv.Rand(t, 7)}, store: backend.Memory(t).Open(t)}
	for earlier, later := range pairs() {
		for _, name := range []string{"BloomFilter", "HyperLogLog"} {
			c := d.newChecker(t, name+".Add", earlier, later, asMap, 1)
			p := c.predictions[0]
			key := d.newKey()
			add := call{"Add", theValue}
			if c.isRefused(d.do(t, d.handle(earlier, name, key), add, p.stored).err) {
				continue
			}
			if keepsMembers(earlier.typ, later.typ) && lostField(later.typ) == "" {
				r := d.do(t, d.handle(later, name, key), add, p.want)
				c.expect(r.err == nil && !r.ok, "the value to exist, got %v", r.err)
			}
		}
	}
}
