// Command pipeline processes orders in the background. A producer adds them to a stream, and two workers consume
// them as a consumer group. One worker crashes while it holds an order, which the other then claims. An order is
// abandoned after three deliveries that fail or crash the worker.
//
//	go run ./examples/pipeline             # in memory
//	go run ./examples/pipeline -dir data   # on disk
//
// You can kill the second command at any moment, even with kill -9, and restart it. It resumes where it stopped: no
// order is lost and none is counted twice. The part to copy is Pipeline, in pipeline.go.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"sync"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func main() {
	dir := flag.String("dir", "", "`directory` for the orders, created if needed; in memory if empty")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := runIn(ctx, *dir, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "pipeline:", err)
		os.Exit(1)
	}
}

// runIn runs the demo on a store in dir, or in memory if dir is empty.
func runIn(ctx context.Context, dir string, out io.Writer) error {
	s, err := open(ctx, dir)
	if err != nil {
		return err
	}
	return errors.Join(run(ctx, s, out), s.Close())
}

func open(ctx context.Context, dir string) (*store.Store, error) {
	if dir == "" {
		return store.New(store.Options{}), nil
	}
	return store.OpenContext(ctx, dir, store.Options{Sync: store.SyncAlways})
}

// orders is the number of orders that the demo adds.
const orders = 20

// run adds the orders, waits until the workers have processed them, and prints the results to out.
func run(ctx context.Context, s *store.Store, out io.Writer) error {
	pipeline, err := NewPipeline(ctx, s, log.New(out, "", 0))
	if err != nil {
		return err
	}
	ctx, end := context.WithCancelCause(ctx)
	var workers sync.WaitGroup
	defer workers.Wait()
	defer end(nil)
	workers.Go(func() { end(pipeline.Work(ctx, "worker-1")) })
	workers.Go(func() {
		ctx, die := context.WithTimeoutCause(ctx, 7*workTime/2, errors.New("simulated crash of the worker"))
		defer die()
		_ = pipeline.Work(ctx, "worker-2")
	})

	for n := range orders {
		o := Order{Item: []string{"cups", "forks", "spoons"}[n%3], Pieces: int64(n)} // the first order is invalid: zero pieces
		if err := pipeline.Add(ctx, uint64(n+1), o); err != nil {
			return err
		}
	}
	failed, err := pipeline.finish(ctx, orders)
	if err != nil {
		return err
	}
	for _, order := range failed {
		pipeline.log.Printf("order %d is given up after %d tries", order.ID.Ms, order.Tries)
	}
	sold, err := pipeline.sold.Entries(ctx)
	for _, item := range sold {
		pipeline.log.Printf("sold: %d %s", item.Value, item.Key)
	}
	return err
}

// finish waits until every order is done or has failed for good, and returns the failed orders.
func (p *Pipeline) finish(ctx context.Context, orders int) (failed []types.Pending, err error) {
	for {
		done, _, err := p.done.Get(ctx)
		if err != nil {
			return nil, err
		}
		failed, err := p.Failed(ctx)
		if err != nil || int(done)+len(failed) == orders {
			return failed, err
		}
		if err := pause(ctx, workTime); err != nil {
			return nil, err
		}
	}
}
