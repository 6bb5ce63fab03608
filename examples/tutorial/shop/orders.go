package main

import (
	"context"
	"log"
	"net/http"
	"sync"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

type order struct{ Items []types.Pair[string, int64] }

// serveOrders starts the workers. The function stop waits for their running jobs.
func serveOrders(mux *http.ServeMux, s *store.Store) (stop func()) {
	orders := queue.New[order](s, "orders", queue.Options{Timeout: time.Minute, MaxDead: 1000})
	shipped := types.NewSet[string](s, "shipped")

	mux.HandleFunc("POST /orders/{user}", func(w http.ResponseWriter, r *http.Request) {
		c := cart(s, r.PathValue("user"))
		var o order
		err := s.Update(r.Context(), func(ctx context.Context, tx *store.Tx) (err error) {
			o.Items, err = c.In(tx).Entries(ctx)
			if err != nil || len(o.Items) == 0 {
				return err
			}
			if _, err = tx.Delete(ctx, c.Key()); err != nil {
				return err
			}
			_, err = orders.In(tx).Add(ctx, o)
			return err
		}, c.Key())
		reply(w, o.Items, err)
	})
	mux.HandleFunc("GET /shipped", func(w http.ResponseWriter, r *http.Request) {
		n, err := shipped.Len(r.Context())
		reply(w, n, err)
	})

	// A job is retried if it fails or its process dies, so running it twice must be harmless.
	ship := func(ctx context.Context, job queue.Job[order]) error {
		_, err := shipped.Add(ctx, job.ID)
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var workers sync.WaitGroup
	workers.Go(func() {
		if err := orders.Run(ctx, 4, ship); err != nil {
			log.Print(err)
		}
	})
	return func() {
		cancel()
		workers.Wait()
	}
}
