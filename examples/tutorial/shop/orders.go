package main

import (
	"context"
	"errors"
	"log"
	"net/http"
	"sync"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

type order struct {
	User, Status string
	Items        []types.Pair[string, int64]
}

// byUser sorts a user's orders by ID. IDs ascend, so the newest order is last.
var byUser = table.NewIndex("user", func(o order) string { return o.User })

// serveOrders starts the workers. The function stop waits for their running jobs.
func serveOrders(ctx context.Context, mux *http.ServeMux, s *store.Store) (stop func(), err error) {
	options := table.Options[order]{Prefix: "{shop}:"}
	orders, err := table.OpenWith[int64](ctx, s, "orders", options, byUser)
	if err != nil {
		return nil, err
	}
	shipping := queue.New[int64](s, "shipping", queue.Options{Prefix: "{shop}:", Timeout: time.Minute, MaxDead: 1000})

	mux.HandleFunc("POST /orders/{user}", func(w http.ResponseWriter, r *http.Request) {
		o := order{User: r.PathValue("user"), Status: "placed"}
		c := cart(s, o.User)
		err := s.Update(r.Context(), func(ctx context.Context, tx *store.Tx) (err error) {
			o.Items, err = c.In(tx).Entries(ctx)
			if err != nil || len(o.Items) == 0 {
				return err
			}
			if _, err = tx.Delete(ctx, c.Key()); err != nil {
				return err
			}
			id, err := orders.In(tx).Add(ctx, func(int64) order { return o })
			if err != nil {
				return err
			}
			_, err = shipping.In(tx).Add(ctx, id)
			return err
		}, append(orders.Keys(), c.Key())...)
		reply(w, o.Items, err)
	})
	mux.HandleFunc("GET /orders/{user}", func(w http.ResponseWriter, r *http.Request) {
		newest := byUser.Equal(r.PathValue("user")).Reverse().Limit(20)
		page, next, err := orders.Page(r.Context(), newest.After(r.FormValue("after")))
		if errors.Is(err, table.ErrCursor) {
			http.Error(w, "invalid cursor", http.StatusBadRequest)
			return
		}
		w.Header().Set("Next", next)
		reply(w, page, err)
	})

	// A job is retried if it fails or its process dies, so running it twice must be harmless.
	ship := func(ctx context.Context, job queue.Job[int64]) error {
		return orders.Update(ctx, job.Value, func(o *order) error {
			o.Status = "shipped"
			return nil
		})
	}
	ctx, cancel := context.WithCancel(context.Background())
	var workers sync.WaitGroup
	workers.Go(func() {
		if err := shipping.Run(ctx, 4, ship); err != nil {
			log.Print(err)
		}
	})
	return func() {
		cancel()
		workers.Wait()
	}, nil
}
