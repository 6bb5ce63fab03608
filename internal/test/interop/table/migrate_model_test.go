package table

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

type numberTable = table.Table[int64, int]

func openNumbers(ctx context.Context, s *store.Store, name, accept string) *numberTable {
	return must(table.OpenWith[int64](ctx, s, name, table.Options[int]{Accept: accept}))
}

func keepNumber(id int64, n int) (int64, int, error) { return id, n, nil }

// fillNumbers gives the keys from 1 to n the same value, and returns these records.
func fillNumbers(t *testing.T, numbers *numberTable, n int64, value int) map[int64]int {
	records := map[int64]int{}
	var rows []types.Pair[int64, int]
	for id := int64(1); id <= n; id++ {
		records[id] = value
		rows = append(rows, types.Pair[int64, int]{Key: id, Value: value})
	}
	require.NoError(t, numbers.InsertMany(t.Context(), rows...))
	return records
}

func readNumbers(ctx context.Context, numbers *numberTable) (map[int64]int, error) {
	records := map[int64]int{}
	for row, err := range numbers.Range(ctx, numbers.ByKey()) {
		if err != nil {
			return nil, err
		}
		records[row.Key] = row.Value
	}
	return records, nil
}

// A migrationModel predicts the results of Migrate from the history of both tables.
type migrationModel struct {
	t         *testing.T
	random    *rand.Rand
	from, to  func() *store.Store
	lastValue int
	outcomes  map[string]int

	source, copy map[int64]int // the records of the tables; copy is meaningless while it is unfinished
	copied       map[int64]int // the source as of the last copy or accepted word; nil before the first
	unfinished   bool
	written      bool // the new table may have data of its own
	dropped      bool // the source has been dropped since the copy began
	held         bool // a second copy has begun since Migrate last returned nil
}

func (m *migrationModel) old() *numberTable { return openNumbers(m.t.Context(), m.from(), "old", "") }
func (m *migrationModel) new() *numberTable { return openNumbers(m.t.Context(), m.to(), "new", "") }

// write changes a random record of a table, and of its model. It reports whether it did.
func (m *migrationModel) write(numbers *numberTable, records map[int64]int) (changed bool, err error) {
	ctx := m.t.Context()
	id := 1 + m.random.Int64N(overBatch+10)
	m.lastValue++
	switch m.random.IntN(3) {
	case 0:
		existed, err := numbers.Remove(ctx, id)
		delete(records, id)
		return existed, err
	case 1:
		err = numbers.SetFor(ctx, id, m.lastValue, longTTL)
	default:
		err = numbers.Set(ctx, id, m.lastValue)
	}
	records[id] = m.lastValue
	return true, err
}

func (m *migrationModel) writeOld() { must(m.write(m.old(), m.source)) }

func (m *migrationModel) writeNew() {
	changed, err := m.write(m.new(), m.copy)
	if m.unfinished {
		require.ErrorIs(m.t, err, table.ErrSchema)
		return
	}
	require.NoError(m.t, err)
	m.written = m.written || changed
}

// replaceOld drops the source, and gives it n new records.
func (m *migrationModel) replaceOld(n int64) {
	ctx := m.t.Context()
	if m.held && len(m.source) > 0 {
		require.ErrorIs(m.t, m.old().Drop(ctx), table.ErrSchema)
		must(m.old().RemoveRange(ctx, m.old().ByKey()))
	}
	require.NoError(m.t, m.old().Drop(ctx))
	m.held = false
	m.lastValue++
	m.source = fillNumbers(m.t, m.old(), n, m.lastValue)
	m.dropped = true
}

func (m *migrationModel) dropNew() {
	require.NoError(m.t, m.new().Drop(m.t.Context()))
	m.copy = map[int64]int{}
	m.copied = nil
	m.unfinished = false
	m.written = false
}

var wordPattern = regexp.MustCompile(`changes=[0-9a-f]{8}`)

// migrate calls Migrate, which may be interrupted or see a write to the source, and checks its result.
func (m *migrationModel) migrate() {
	t := m.t
	isFinished := m.copied != nil && !m.unfinished
	needsCopy := m.unfinished || (len(m.source) > 0 && !maps.Equal(m.source, m.copied))
	wouldLose := len(m.copy) > 0 && !m.unfinished && (!isFinished || m.dropped)
	mustRefuse := needsCopy && (wouldLose || (isFinished && m.written))
	mayRefuse := mustRefuse || (m.unfinished && (m.dropped || len(m.source) == 0))
	if isFinished && len(m.source) == 0 && len(m.copied) > 0 && !m.dropped {
		m.written = true // it is the only copy
	}

	failAt := m.random.IntN(3 * overBatch)
	writeAt := m.random.IntN(2 * overBatch)
	calls := 0
	err := table.Migrate(t.Context(), m.new(), m.old(), func(id int64, n int) (int64, int, error) {
		calls++
		if calls == writeAt {
			m.writeOld()
		}
		if calls == failAt {
			return 0, 0, errRollback
		}
		return id, n, nil
	})
	m.held = err != nil && (m.held || (isFinished && calls > 0))

	switch {
	case errors.Is(err, table.ErrSchema):
		require.True(t, mayRefuse, "expected no refusal: %v", err)
		m.outcomes["refused"]++
		if m.random.IntN(2) == 0 {
			m.accept(wordPattern.FindString(err.Error()))
		}
	case !needsCopy:
		require.NoError(t, err)
		require.Zero(t, calls)
		m.outcomes["unchanged"]++
	case errors.Is(err, errRollback):
		require.False(t, mustRefuse)
		m.outcomes["interrupted"]++
		m.dropped = m.dropped && m.unfinished
		m.unfinished = true
	default:
		require.NoError(t, err)
		require.False(t, mustRefuse)
		m.outcomes["copied"]++
		m.copy = maps.Clone(m.source)
		m.endCopy(false)
	}
}

func (m *migrationModel) accept(word string) {
	ctx := m.t.Context()
	require.NoError(m.t, table.Migrate(ctx, openNumbers(ctx, m.to(), "new", word), m.old(), keepNumber))
	if m.unfinished {
		m.copy = must(readNumbers(ctx, m.new()))
	}
	m.held = false
	m.endCopy(true)
}

func (m *migrationModel) endCopy(written bool) {
	m.copied = maps.Clone(m.source)
	m.unfinished = false
	m.written = written
	m.dropped = len(m.source) == 0
}

func (m *migrationModel) check() {
	ctx := m.t.Context()
	records, err := readNumbers(ctx, m.new())
	if m.unfinished {
		require.ErrorIs(m.t, err, table.ErrSchema)
		require.ErrorIs(m.t, errOf2(m.new().Get(ctx, 1)), table.ErrSchema)
		return
	}
	require.NoError(m.t, err)
	require.Equal(m.t, m.copy, records)
}

// TestRandomMigrations interleaves Migrate with writes to both tables, reloads, errors and kills.
func TestRandomMigrations(t *testing.T) {
	for _, kind := range deployments() {
		for _, acrossStores := range []bool{false, true} {
			t.Run(fmt.Sprint(kind.name, "/across stores=", acrossStores), func(t *testing.T) {
				t.Parallel()
				d := kind.start(t)
				if d.elects {
					t.Skip("the model cannot tell the result of a write that an election has interrupted")
				}
				m := migrationModel{t: t, random: testenv.Rand(t, len(t.Name())), outcomes: map[string]int{}}
				m.to = func() *store.Store { return d.store(m.random.IntN(numClients)) }
				m.from = m.to
				if acrossStores {
					other := backend.Memory(t).Open(t)
					m.from = func() *store.Store { return other }
				}
				m.dropNew()
				m.replaceOld(overBatch)

				for range testenv.Long(5000, testenv.Short(500, 200)) {
					switch n := m.random.IntN(100); {
					case n < 50:
						m.migrate()
					case n < 78:
						m.writeOld()
					case n < 84:
						m.writeNew()
					case n < 90:
						m.replaceOld([]int64{0, 3, overBatch, overBatch}[m.random.IntN(4)])
					case n < 99:
						m.dropNew()
					case d.kill != nil:
						d.kill()
					}
					m.check()
				}
				require.Len(t, m.outcomes, 4, "expected each outcome: %v", m.outcomes)
			})
		}
	}
}

// TestCopyingAgainLosesNoWrite has one client write to the new table while the others copy the changed source again.
func TestCopyingAgainLosesNoWrite(t *testing.T) {
	for _, kind := range deployments() {
		t.Run(kind.name, func(t *testing.T) {
			t.Parallel()
			ctx := t.Context()
			d := kind.start(t)
			old := openNumbers(ctx, d.store(0), "old", "")
			numbers := openNumbers(ctx, d.store(0), "new", "")
			source := fillNumbers(t, old, overBatch, 0)
			stride := 1
			if kind.slow {
				stride = testenv.Short(1, 3) // it runs the same scripts as the deployment "redis"
			}
			for round := 0; round < testenv.Long(200, 12); round += stride {
				require.NoError(t, numbers.Drop(ctx))
				require.NoError(t, table.Migrate(ctx, numbers, old, keepNumber))
				want := maps.Clone(source)
				source[1] = round + 1
				require.NoError(t, old.Set(ctx, 1, source[1]))

				var g errgroup.Group
				var refusals atomic.Int32
				for client := range numClients {
					to := openNumbers(ctx, d.store(client), "new", "")
					from := openNumbers(ctx, d.store(client), "old", "")
					g.Go(func() error {
						err := table.Migrate(ctx, to, from, keepNumber)
						if errors.Is(err, table.ErrSchema) && wordPattern.MatchString(err.Error()) {
							refusals.Add(1)
							return nil
						}
						return err
					})
				}

				// The reads delay the write, so that it meets each phase of the copy in some round.
				for range round % 12 {
					if n, err := numbers.Len(ctx); !errors.Is(err, table.ErrSchema) {
						require.NoError(t, compare("Len", overBatch, n, err))
					}
				}
				refused := numbers.Set(ctx, -1, round)
				err := errors.Join(g.Wait(), refused)
				if d.elects && errors.Is(err, remote.ErrUnknown) {
					continue
				}
				require.NoError(t, g.Wait())

				if refusals.Load() == 0 {
					want = maps.Clone(source)
				}
				if !errors.Is(refused, table.ErrSchema) {
					require.NoError(t, refused)
					want[-1] = round
				}
				require.Equal(t, want, must(readNumbers(ctx, numbers)))
			}
		})
	}
}

// TestMigrateSurvivesACutAtEachRequest cancels a second copy at its first request, then at its second, and so on.
func TestMigrateSurvivesACutAtEachRequest(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		ctx := t.Context()
		s := connect(t, remote.Options{}, addr)
		old := openNumbers(ctx, s, "old", "")
		numbers := openNumbers(ctx, s, "new", "")
		source := fillNumbers(t, old, overBatch, 0)
		require.True(t, must(old.Expire(ctx, 2, longTTL)))
		require.NoError(t, table.Migrate(ctx, numbers, old, keepNumber))

		var mu sync.Mutex
		var left int
		cancel := func() {}
		m := meter{beforeTrip: func() {
			mu.Lock()
			defer mu.Unlock()
			left--
			if left == 0 {
				cancel()
			}
		}}
		cut := connect(t, remote.Options{Dial: m.dial}, addr)
		to := openNumbers(ctx, cut, "new", "")
		from := openNumbers(ctx, cut, "old", "")

		for request := 1; ; request++ {
			source[1] = request
			require.NoError(t, old.Set(ctx, 1, request))
			cutCtx, stop := context.WithCancel(ctx)
			mu.Lock()
			left = request
			cancel = stop
			mu.Unlock()
			cutErr := table.Migrate(cutCtx, to, from, keepNumber)
			stop()

			if n, err := numbers.Len(ctx); !errors.Is(err, table.ErrSchema) {
				require.NoError(t, compare("Len", overBatch, n, err))
			}
			require.NoError(t, table.Migrate(ctx, numbers, old, keepNumber))
			require.Equal(t, source, must(readNumbers(ctx, numbers)))
			if cutErr == nil {
				require.Greater(t, request, 10, "expected the cuts to interrupt Migrate")
				return
			}
		}
	})
}

// TestWriteDuringTheScanIsKept writes to the new table after Migrate has found it unwritten.
func TestWriteDuringTheScanIsKept(t *testing.T) {
	ctx := t.Context()
	var beforeTrip atomic.Pointer[func()]
	m := meter{beforeTrip: func() {
		if f := beforeTrip.Swap(nil); f != nil {
			(*f)()
		}
	}}
	old := openNumbers(ctx, connect(t, remote.Options{Dial: m.dial}, startServer(t, "reside")), "old", "")
	for _, isCopied := range []bool{false, true} {
		numbers := openNumbers(ctx, backend.Memory(t).Open(t), "new", "")
		if isCopied {
			require.NoError(t, table.Migrate(ctx, numbers, old, keepNumber))
		}
		require.NoError(t, old.Upsert(ctx, 1, func(n *int, _ bool) error {
			*n++
			return nil
		}))

		written := make(chan error, 1)
		write := func() { written <- numbers.Set(ctx, -1, 7) }
		beforeTrip.Store(&write)
		require.ErrorIs(t, table.Migrate(ctx, numbers, old, keepNumber), table.ErrSchema)
		require.NoError(t, <-written)
		require.Equal(t, 7, found(numbers.Get(ctx, -1)))
	}
}

// TestMigrateFromAReplica has a source that Migrate cannot mark.
func TestMigrateFromAReplica(t *testing.T) {
	ctx := t.Context()
	addr := startServer(t, "redis", "--repl-diskless-sync-delay", "0")
	host, port, err := net.SplitHostPort(addr)
	require.NoError(t, err)
	primary := connect(t, remote.Options{}, addr)
	replica := connect(t, remote.Options{}, startServer(t, "redis", "--replicaof", host, port))
	old := openNumbers(ctx, primary, "old", "")
	source := fillNumbers(t, old, overBatch, 0)
	numbers := openNumbers(ctx, backend.Memory(t).Open(t), "new", "")

	for value := 1; value <= 2; value++ {
		source[1] = value
		require.NoError(t, old.Set(ctx, 1, value))
		require.NoError(t, awaitCopy(ctx, primary, replica))
		require.NoError(t, table.Migrate(ctx, numbers, openNumbers(ctx, replica, "old", ""), keepNumber))
		require.Equal(t, source, must(readNumbers(ctx, numbers)))
	}

	// A process that has only the replica can start once the primary has the copy.
	require.NoError(t, table.Migrate(ctx, openNumbers(ctx, primary, "new", ""), old, keepNumber))
	require.NoError(t, awaitCopy(ctx, primary, replica))
	from := openNumbers(ctx, replica, "old", "")
	require.NoError(t, table.Migrate(ctx, openNumbers(ctx, replica, "new", ""), from, keepNumber))
}
