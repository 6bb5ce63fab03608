package main

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// queryPrice stands for a database query.
func queryPrice(_ context.Context, item string) (cents int, found bool, err error) {
	cents, found = map[string]int{"tea": 350, "cake": 420}[item]
	return cents, found, nil
}

func servePrices(mux *http.ServeMux, s *store.Store) error {
	prices, err := types.NewCache(s, types.CacheOptions[string, int]{
		Load: queryPrice, MaxEntries: 10_000, TTL: time.Minute,
	})
	if err != nil {
		return err
	}
	mux.HandleFunc("GET /prices/{item}", func(w http.ResponseWriter, r *http.Request) {
		cents, found, err := prices.Get(r.Context(), r.PathValue("item"))
		if err == nil && !found {
			http.NotFound(w, r)
			return
		}
		reply(w, fmt.Sprintf("%d cents, queries: %d", cents, prices.Stats().Loads), err)
	})
	return nil
}
