package table

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

var randomSteps = flag.Int("steps", testenv.Long(2000, 400),
	"the number of steps for each deployment and key type in TestRandomTables")

// TestRandomTables compares a table with a model, while clients with different indexes take turns to make random calls,
// change the indexes, and are killed.
func TestRandomTables(t *testing.T) {
	for stream, d := range deployments() {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			if d.slow {
				testenv.Slow(t)
			}
			steps := *randomSteps
			if d.slow {
				steps = testenv.Short(steps, steps/4) // it runs the same scripts as the deployment "redis"
			}
			started := d.start(t)
			runRandom(t, started, testenv.Rand(t, 2*stream), steps, "integer keys", numbers)
			runRandom(t, started, testenv.Rand(t, 2*stream+1), steps, "string keys", texts)
		})
	}
}

// A randomRun is the state of TestRandomTables for one table.
type randomRun[K any] struct {
	*rand.Rand
	deployment
	name    string
	keys    domain[K]
	model   *model
	clients [numClients]caller[K]
}

func runRandom[K any](t *testing.T, d deployment, r *rand.Rand, steps int, name string, keys domain[K]) {
	ctx := t.Context()
	run := &randomRun[K]{Rand: r, deployment: d, name: name, keys: keys, model: newModel()}
	require.NoError(t, run.openAll(ctx))

	// These steps are slow, so they are spread evenly. Each then occurs even in a short run.
	rare := []func(context.Context, int) error{
		run.loadRecords, run.interruptBuild, run.loadExpired, run.killDuringBuild, run.checkStored, run.shrink,
	}
	period := min(steps/len(rare), 100)
	for i := range steps {
		step := run.step
		if i%period == period/2 {
			step = rare[i/period%len(rare)]
		}
		err := step(ctx, r.IntN(numClients))
		if errors.Is(err, remote.ErrUnknown) && d.elects {
			t.Logf("starting with an empty table after an election: %v", err)
			*run.model = *newModel()
			err = errors.Join(run.clients[0].table.Drop(ctx), run.openAll(ctx))
		}
		require.NoError(t, err, "%s, step %d", name, i)
	}
	require.NoError(t, run.checkStored(ctx, 0), name)
}

// step makes one random call or transaction with the given client.
func (r *randomRun[K]) step(ctx context.Context, client int) error {
	c := &r.clients[client]
	switch n := r.IntN(100); {
	case n < 45:
		return c.write(ctx)
	case n < 80:
		return c.read(ctx)
	case n < 92:
		return r.transact(ctx, client)
	case n < 95:
		return r.useCopy(ctx, client)
	case n < 98:
		return r.open(ctx, client, r.drawIndexes())
	}
	return r.dropIndex(ctx, client, pick(r.Rand, indexOrders))
}

func (r *randomRun[K]) drawIndexes() []*order {
	indexes := slices.DeleteFunc(slices.Clone(indexOrders), func(*order) bool { return r.IntN(3) == 0 })
	r.Shuffle(len(indexes), func(i, j int) { indexes[i], indexes[j] = indexes[j], indexes[i] })
	return indexes
}

// newCaller opens the table in s.
func (r *randomRun[K]) newCaller(ctx context.Context, s *store.Store, indexes []*order) (caller[K], error) {
	var indexers []table.Indexer[item]
	for _, o := range indexes {
		indexers = append(indexers, o.indexer)
	}
	opened, err := table.Open[K](ctx, s, r.name, indexers...)
	return caller[K]{r.Rand, opened, indexes, r.keys, r.model, s}, err
}

func (r *randomRun[K]) open(ctx context.Context, client int, indexes []*order) error {
	c, err := r.newCaller(ctx, r.store(client), indexes)
	if err == nil {
		r.clients[client] = c
	}
	return err
}

func (r *randomRun[K]) openAll(ctx context.Context) (err error) {
	for client := 0; client < numClients && err == nil; client++ {
		err = r.open(ctx, client, r.drawIndexes())
	}
	return err
}

// dropIndex drops an index, which the other clients may still have. They then build it again.
func (r *randomRun[K]) dropIndex(ctx context.Context, client int, o *order) error {
	others := slices.DeleteFunc(slices.Clone(r.clients[client].indexes), func(other *order) bool { return other == o })
	if err := r.open(ctx, client, others); err != nil {
		return err
	}
	_, err := r.clients[client].table.DropIndex(ctx, o.name)
	return err
}

var errRollback = errors.New("rollback")

// transact runs a View, or an Update that may be rolled back.
func (r *randomRun[K]) transact(ctx context.Context, client int) error {
	// A transaction cannot always bring an index up to date, but must not need to after Open.
	upToDate := r.IntN(2) == 0
	if upToDate {
		if err := r.open(ctx, client, r.clients[client].indexes); err != nil {
			return err
		}
	}
	c := r.clients[client]
	run := r.store(client).Update
	isView := r.IntN(4) == 0
	if isView {
		run = r.store(client).View
	}
	rollback := r.IntN(3) == 0
	seed := r.Uint64()

	var after *model
	err := run(ctx, func(ctx context.Context, tx *store.Tx) error {
		after = r.model.clone()
		in := caller[K]{rand.New(rand.NewPCG(seed, 0)), c.table.In(tx), c.indexes, r.keys, after, nil}
		for range 1 + in.IntN(8) {
			call := in.write
			if isView || in.IntN(2) == 0 {
				call = in.read
			}
			if err := call(ctx); err != nil {
				return err
			}
		}
		if rollback {
			return errRollback
		}
		return nil
	}, c.table.Keys()...)

	switch {
	case err == nil:
		*r.model = *after
	case errors.Is(err, errRollback):
	case errors.Is(err, table.ErrIndexNotReady) && !upToDate:
	default:
		return fmt.Errorf("in a transaction: %w", err)
	}
	return nil
}

// useCopy reads a cluster node's copy of the table. It then writes through the same store, while the copy falls behind.
func (r *randomRun[K]) useCopy(ctx context.Context, client int) error {
	if r.caughtUpCopy == nil {
		return nil
	}
	s, err := r.caughtUpCopy(ctx, client)
	if err != nil {
		return err
	}
	c, err := r.newCaller(ctx, s, r.drawIndexes())
	for i := 0; i < 10 && err == nil; i++ {
		err = c.read(ctx)
	}
	for i := 0; i < 4 && err == nil; i++ {
		err = c.write(ctx)
	}
	if err != nil {
		return fmt.Errorf("on a node's copy: %w", err)
	}
	return nil
}

// loadRecords makes more than a batch of records pending for the indexes that the client lacks.
func (r *randomRun[K]) loadRecords(ctx context.Context, client int) error {
	if err := r.clients[client].load(ctx, 0); err != nil {
		return err
	}
	return r.clients[(client+1)%numClients].readAll(ctx)
}

func (r *randomRun[K]) loadExpired(ctx context.Context, client int) error {
	if err := r.clients[client].load(ctx, shortTTL); err != nil {
		return err
	}
	return r.clients[(client+1)%numClients].readAll(ctx)
}

// shrink removes most records, so that a long run does not slow down.
func (r *randomRun[K]) shrink(ctx context.Context, client int) error {
	c := &r.clients[client]
	limit := max(len(r.model.records)-20, 1)
	after := func(string) table.Query { return c.table.ByKey().Limit(limit) }
	return c.removeRange(ctx, query{order: c.orders()[0], text: "most keys", limit: limit, after: after})
}

func (r *randomRun[K]) interruptBuild(ctx context.Context, client int) error {
	return r.buildPartly(ctx, client, func() {})
}

func (r *randomRun[K]) killDuringBuild(ctx context.Context, client int) error {
	if r.kill == nil {
		return r.interruptBuild(ctx, client)
	}
	if err := r.buildPartly(ctx, client, r.kill); err != nil {
		return err
	}
	if err := r.openAll(ctx); err != nil {
		return err
	}
	return r.clients[client].readAll(ctx)
}

// buildPartly starts to build an index. After the first batch it cancels the build, and calls interrupt.
func (r *randomRun[K]) buildPartly(ctx context.Context, client int, interrupt func()) error {
	if len(r.model.records) < overBatch {
		if err := r.clients[client].load(ctx, 0); err != nil {
			return err
		}
	}
	o := pick(r.Rand, indexOrders)
	if err := r.dropIndex(ctx, client, o); err != nil {
		return err
	}

	building, cancel := context.WithCancel(ctx)
	defer cancel()
	indexed := 0
	_, err := table.Open[K](building, r.store(client), r.name, o.observed(func() {
		indexed++
		if indexed == batchSize+1 {
			cancel()
			interrupt()
		}
	}))
	if building.Err() != nil {
		return nil
	}
	// The background work of another client has built the index first.
	interrupt()
	return err
}

// checkStored compares all indexes, and checks that the sorted set has no further members.
func (r *randomRun[K]) checkStored(ctx context.Context, client int) error {
	if len(r.model.records) == 0 { // the keys may not exist
		return nil
	}
	c, err := r.newCaller(ctx, r.store(client), indexOrders)
	if err != nil {
		return err
	}
	if err := c.readAll(ctx); err != nil {
		return err
	}
	n, err := types.NewZSet[string](r.store(client), c.table.Keys()[1]).Len(ctx)
	return compare("the number of members", r.model.members(), n, err)
}
