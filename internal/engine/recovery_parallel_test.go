package engine

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/ds/bloom"
	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/test/testenv"
)

// readerOf returns an argument for ReplayLog. Like a log, it reuses the memory of a record for the next.
func readerOf(records []Record) func(func(Record) error) error {
	return func(replay func(Record) error) error {
		var buf []byte
		for _, rec := range records {
			buf = append(buf[:0], rec.Effects...)
			rec.Effects = buf
			if err := replay(rec); err != nil {
				return err
			}
		}
		return nil
	}
}

// replayPlans have short batches, so that short logs start many goroutines.
var replayPlans = []replayPlan{{1, 1, 3}, {2, 1, 1}, {3, 20, 2}, {8, 1, 40}}

// A replayResult describes an engine after a recovery.
type replayResult struct {
	Err      string
	Position int64
	Dump     string
	Details  map[string]string
	ReplInfo effect.ReplInfo
}

// requireSameReplay checks that each plan replays records as Replay does, and returns that result.
func requireSameReplay(t *testing.T, limits Limits, records []Record) replayResult {
	t.Helper()
	result := func(replay func(*Recovery) error) replayResult {
		e := New(Options{Stripes: 8, Databases: 3, Clock: newFakeClock()})
		defer e.Close()
		e.Configure(func(c *Config) { c.Limits = limits })
		r := e.Recover()
		err := replay(r)
		require.NoError(t, r.End(nil))
		if err != nil {
			return replayResult{Err: err.Error()}
		}
		checkAccounts(t, e)
		return replayResult{"", e.Position(), e.dumpAll(), e.details(), r.ReplInfo()}
	}

	read := readerOf(records)
	want := result(func(r *Recovery) error { return read(r.Replay) })
	for _, plan := range replayPlans {
		require.Equal(t, want, result(func(r *Recovery) error { return r.replayLog(plan, read) }), "plan %v", plan)
	}
	return want
}

func TestReplayLogMatchesReplay(t *testing.T) {
	var kinds [16]bool
	for seed := range uint64(testenv.Short(20, 3)) {
		_, log := randomRecords(t, testenv.Seed(t)+seed, 300)
		require.Empty(t, requireSameReplay(t, smallLimits, log.records).Err)
		for _, rec := range log.records {
			in := effect.NewReader(rec.Effects)
			for ef, ok := in.Next(); ok; ef, ok = in.Next() {
				kinds[ef.Op>>4] = true
			}
		}
	}
	for kind := range Stream + 1 {
		require.True(t, kinds[kind], "the logs must have effects on the type %v", kind)
	}
}

func TestReplayLogOfTablesMatchesReplay(t *testing.T) {
	limits := DefaultConfig().Limits
	limits.ZSet = zset.Limits{Packed: 4, MaxSize: 64}
	r := testenv.Rand(t, 0)
	for range testenv.Short(100, 20) {
		e, log := newEngine(t, Options{Databases: 2, Clock: newFakeClock()}), new(recorder)
		change(t, e, func(tx *Tx) error { attach(tx, log); return nil })
		for range 500 {
			change(t, e, func(tx *Tx) error { return changeOrder(tx, r) })
		}
		require.Empty(t, requireSameReplay(t, limits, log.records).Err)
	}
}

func TestReplayLogOfModuleTypesMatchesReplay(t *testing.T) {
	header, err := bloom.NewHeader(bloom.Params{ErrorRate: 0.01, Capacity: 10, Expansion: 2})
	require.NoError(t, err)
	r := testenv.Rand(t, 0)
	var records []Record
	add := func(op effect.Op, k Key, ints []int64, blobs ...[]byte) {
		effects := effect.Append(nil, false, op, 0, k.B, ints, blobs)
		records = append(records, Record{Seq: int64(len(records) + 1), Clock: 1, Effects: effects})
	}
	const keys = 8
	for i := range keys {
		add(effect.JSONPut, key("doc%d", i), nil, nil, []byte("[]"))
		add(effect.BloomCreate, key("filter%d", i), nil, header.Append(nil))
	}
	for i := range 300 {
		add(effect.JSONInsert, key("doc%d", r.IntN(keys)), numbersOf(0, 0), nil, fmt.Append(nil, i))
		add(effect.BloomAdd, key("filter%d", r.IntN(keys)), nil, number(i))
	}
	require.Empty(t, requireSameReplay(t, smallLimits, records).Err)
}

// shortRecords returns n valid records of a few effects. Many of them change nothing, and most have a replication
// offset.
func shortRecords(r *rand.Rand, n int) (records []Record) {
	for seq := range int64(n) {
		var effects []byte
		for range 1 + r.IntN(3) {
			name := number(r.IntN(20))
			switch op := r.IntN(40); {
			case op < 6:
				effects = effect.Append(effects, false, effect.StringPut, 0, name, numbersOf(0, 0), bytesOf("v"))
				effects = effect.Append(effects, true, effect.StringWrite, 0, nil, numbersOf(seq), bytesOf("w"))
			case op == 6:
				large := [][]byte{padded(1, maxCopiedEffect)}
				effects = effect.Append(effects, false, effect.StringPut, 0, name, numbersOf(0, 0), large)
			case op == 7:
				effects = effect.Append(effects, false, effect.Rename, 0, name, numbersOf(0), [][]byte{number(r.IntN(20))})
				effects = effect.Append(effects, true, effect.Delete, 0, nil, nil, nil)
			default:
				effects = effect.Append(effects, false, effect.Delete, 0, name, nil, nil)
			}
		}

		info := effect.ReplInfo{Offset: 100 + seq}
		if r.IntN(20) == 0 {
			info.ID = fmt.Sprint(seq)
		}
		if r.IntN(10) != 0 {
			effects = effect.AppendReplInfo(effects, info)
		}
		records = append(records, Record{Seq: seq + 1, Clock: 1, Effects: effects})
	}
	return records
}

func TestReplayLogFindsOffsetOfLastWrite(t *testing.T) {
	r := testenv.Rand(t, 0)
	found := 0
	for range testenv.Short(500, 100) {
		result := requireSameReplay(t, smallLimits, shortRecords(r, 30))
		require.Empty(t, result.Err)
		if result.ReplInfo.Wrote != 0 {
			found++
		}
	}
	require.Positive(t, found)
}

func TestReplayLogReportsFirstError(t *testing.T) {
	r := testenv.Rand(t, 0)
	for range testenv.Short(500, 100) {
		records := shortRecords(r, 40)
		first := r.IntN(len(records) - 3)
		for range 4 {
			rec := &records[first+r.IntN(3)]
			name := number(r.IntN(20))
			put := effect.Append(nil, false, effect.StringPut, 0, name, numbersOf(0, 0), bytesOf("v"))
			invalid := [][]byte{
				effect.Append(put, true, effect.SetAdd, 0, nil, nil, bytesOf("m")),
				effect.Append(nil, false, effect.StringPut, 0, name, nil, nil),
				effect.Append(nil, false, effect.Delete, 3, name, nil, nil),
				effect.Append(nil, false, effect.Extend, 0, name, nil, nil),
				{byte(effect.Delete), 0xff},
			}
			if i := r.IntN(len(invalid) + 1); i < len(invalid) {
				rec.Effects = slices.Concat(invalid[i], rec.Effects)
			} else {
				rec.Seq++
			}
		}
		require.NotEmpty(t, requireSameReplay(t, smallLimits, records).Err)
	}
}

func TestReplayLogPrefersErrorOfRecordToThatOfReader(t *testing.T) {
	replay := func(last []byte) error {
		r := newEngine(t, Options{}).Recover()
		defer func() { require.NoError(t, r.End(nil)) }()
		good := effectOf(effect.StringPut, numbersOf(0, 0), "v")
		return r.replayLog(replayPlan{2, 1, 10}, func(replay func(Record) error) error {
			require.NoError(t, readerOf([]Record{{Seq: 1, Effects: good}, {Seq: 2, Effects: last}})(replay))
			return context.Canceled
		})
	}
	require.ErrorIs(t, replay(effectOf(effect.Delete, nil)), context.Canceled)
	require.ErrorIs(t, replay(effectOf(effect.SetAdd, nil, "m")), ErrWrongType)
}

// hookedClock calls a function, if it has one, whenever it is read.
type hookedClock struct {
	*fakeClock
	hook atomic.Pointer[func()]
}

func (c *hookedClock) Now() time.Time {
	if hook := c.hook.Swap(nil); hook != nil {
		(*hook)()
	}
	return c.fakeClock.Now()
}

// replayWithHook replays records whose deletion makes the goroutine of a worker call hook. It calls afterwards once
// that goroutine has been started.
func replayWithHook(t *testing.T, hook, afterwards func()) error {
	clock := &hookedClock{fakeClock: newFakeClock()}
	r := newEngine(t, Options{Clock: clock, Log: asynclog.New(slog.New(slog.DiscardHandler), -1)}).Recover()
	defer func() { require.NoError(t, r.End(nil)) }()
	put := effectOf(effect.StringPut, numbersOf(1<<50, 0), "v")
	records := []Record{{Seq: 1, Effects: put}, {Seq: 2, Effects: effectOf(effect.Delete, nil)}, {Seq: 3, Effects: put}}
	return r.replayLog(replayPlan{2, 1, 1}, func(replay func(Record) error) error {
		require.NoError(t, readerOf(records[:2])(replay))
		clock.hook.Store(&hook)
		err := replay(records[2])
		afterwards()
		return err
	})
}

func TestReplayLogContainsPanicOfWorker(t *testing.T) {
	t.Setenv(asynclog.ContainEnv, "1")
	require.ErrorIs(t, replayWithHook(t, func() { panic("clock") }, func() {}), asynclog.ErrInternal)
}

func TestReplayLogWaitsForWorkersIfReaderPanics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var finished atomic.Bool
		slow := func() {
			time.Sleep(time.Second)
			finished.Store(true)
		}
		fail := func() {
			synctest.Wait() // for the worker to call slow
			panic("reader")
		}
		require.PanicsWithValue(t, "reader", func() { _ = replayWithHook(t, slow, fail) })
		require.True(t, finished.Load())
	})
}

func TestReplayLogLimitsCollectedChangesOfAllWorkers(t *testing.T) {
	testenv.Sequential(t)
	r := newEngine(t, Options{}).Recover()
	const size = 16 << 10
	const tables = 16
	most := 0
	require.NoError(t, r.replayLog(replayPlan{4, 1, maxQueuedEffects}, func(replay func(Record) error) error {
		for i := range 2 * maxBatchedBytes / size {
			members := [][]byte{padded(i, size)}
			effects := effect.Append(nil, false, effect.ZSetPut, 0, orderKey(i%tables).B, numbersOf(0), members)
			if err := replay(Record{Seq: int64(i + 1), Effects: effects}); err != nil {
				return err
			}
			sum := 0
			for _, w := range r.workers {
				w.running.Wait()
				sum += w.batches.bytes + w.filling.size()
			}
			most = max(most, sum)
		}
		return nil
	}))
	require.NoError(t, r.End(nil))
	require.InDelta(t, maxBatchedBytes, most, maxBatchedBytes/8)
}
