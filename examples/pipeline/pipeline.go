package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// Order is an event: somebody wants some pieces of something.
type Order struct {
	Item   string
	Pieces int64
}

// What an order is given: the time that a worker needs for it, the time after which another
// one takes it over, and how often it is tried.
const (
	workTime   = 100 * time.Millisecond
	retryAfter = 5 * workTime
	maxTries   = 3
)

// Pipeline takes orders, and has workers who handle them. Each order counts once, whoever
// dies in the middle: a worker, or the program.
type Pipeline struct {
	store   *store.Store
	orders  types.Stream[Order]
	workers types.Group[Order]
	sold    types.Hash[string, int64] // pieces of each item
	done    types.Counter             // orders
	log     *log.Logger
}

// NewPipeline makes a pipeline, or finds the one that the store has.
func NewPipeline(ctx context.Context, s *store.Store, l *log.Logger) (*Pipeline, error) {
	orders := types.NewStream[Order](s, "orders")
	p := &Pipeline{
		store: s, orders: orders, workers: orders.Group("workers").Retry(retryAfter, maxTries),
		sold: types.NewHash[string, int64](s, "sold"), done: types.NewCounter(s, "done"), log: l,
	}
	_, err := p.workers.Create(ctx, types.EntryID{})
	return p, err
}

// Add takes an order, whose number is behind those of all before. One that was taken already
// is left alone: who does not know whether he has added it adds it again.
func (p *Pipeline) Add(ctx context.Context, number uint64, o Order) error {
	err := p.orders.AddAs(ctx, types.EntryID{Ms: number}, o)
	if errors.Is(err, store.ErrOldID) {
		return nil
	}
	return err
}

// Work handles orders until ctx ends. One that fails is given to a worker again, later.
func (p *Pipeline) Work(ctx context.Context, worker string) error {
	for order, err := range p.workers.Messages(ctx, worker) {
		if err == nil {
			err = p.handle(ctx, order)
		} else if !errors.Is(err, types.ErrDecode) {
			return err
		}
		if err != nil {
			p.log.Printf("%s fails at order %d: %v", worker, order.ID.Ms, err)
		} else {
			p.log.Printf("%s has done order %d", worker, order.ID.Ms)
		}
	}
	return nil
}

var errTaken = errors.New("another worker has it")

// handle packs what was ordered. That it was sold is stored together with the acknowledgement.
func (p *Pipeline) handle(ctx context.Context, order types.Message[Order]) error {
	if order.V.Pieces <= 0 {
		return fmt.Errorf("nobody can pack %d pieces", order.V.Pieces)
	}
	if err := pause(ctx, workTime); err != nil {
		return err
	}
	return p.store.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		if mine, err := order.In(tx).Ack(ctx); err != nil || !mine {
			return errors.Join(err, errTaken)
		}
		if _, err := p.done.In(tx).Incr(ctx); err != nil {
			return err
		}
		_, err := p.sold.In(tx).Add(ctx, order.V.Item, order.V.Pieces)
		return err
	})
}

// Failed are the orders that no worker is given any more: each try failed, or the worker died, as
// an order can be what kills him. They stay pending until somebody has looked into them and
// acknowledges them.
func (p *Pipeline) Failed(ctx context.Context) (failed []types.Pending, err error) {
	pending, err := p.workers.Pending(ctx, types.EntryID{}, types.LastID, 0)
	for _, order := range pending {
		if order.Tries >= maxTries && order.Idle >= retryAfter {
			failed = append(failed, order)
		}
	}
	return failed, err
}

// pause sleeps unless ctx ends.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}
