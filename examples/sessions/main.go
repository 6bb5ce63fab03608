// Command sessions is a go-redis program that no longer needs its Redis server. It counts a visit in the session of
// each user that it is given.
//
// To keep the sessions of a server, stop it, and name its directory and its data:
//
//	go run ./examples/sessions -dir /var/lib/redis -import dump.rdb ada bob
//
// If the server had "appendonly yes", import appendonlydir instead. Only the first run imports.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

// A Session is stored as a hash. go-redis and types.Struct use the same tags.
type Session struct {
	Theme  string `redis:"theme"`
	Visits int    `redis:"visits"`
}

func main() {
	dir := flag.String("dir", "data", "the data `directory`")
	from := flag.String("import", "", "the `file` or directory with Redis's data, relative to -dir")
	flag.Parse()
	if err := run(context.Background(), os.Stdout, *dir, *from, flag.Args()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, out io.Writer, dir, from string, users []string) (err error) {
	s, err := store.Open(dir, store.Options{ImportFrom: store.RedisData(from)})
	if err != nil {
		return err
	}
	srv := resp.NewServer(s, resp.Options{})
	client := redis.NewClient(&redis.Options{Dialer: srv.Dial}) // was Addr: "localhost:6379"
	defer func() { err = errors.Join(err, client.Close(), srv.Close(), s.Close()) }()

	for _, user := range users {
		key := "session:" + user
		if err := visit(ctx, client, key); err != nil {
			return err
		}

		// New code can use a handle for the same key.
		session, _, err := types.NewStruct[Session](s, key).Get(ctx)
		if err != nil {
			return err
		}
		_, _ = fmt.Fprintf(out, "%q: %+v\n", user, session)
	}
	return nil
}

// visit is the program's existing code, which needs no change.
func visit(ctx context.Context, client *redis.Client, key string) error {
	_, err := client.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.HIncrBy(ctx, key, "visits", 1)
		p.Expire(ctx, key, 24*time.Hour)
		return nil
	})
	return err
}
