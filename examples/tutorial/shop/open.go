package main

import (
	"context"
	"io"
	"os"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
)

func open(ctx context.Context) (*store.Store, io.Closer, error) {
	node, err := cluster.Open(ctx, cluster.Options{
		Addr:   "127.0.0.1:" + os.Getenv("NODE"),
		Peers:  cluster.List("127.0.0.1:7381", "127.0.0.1:7382", "127.0.0.1:7383"),
		Secret: os.Getenv("SECRET"),
		Dir:    "data-" + os.Getenv("NODE"),
	})
	if err != nil {
		return nil, nil, err
	}
	return node.Store(), node, nil
}
