// Command counter opens a store with a backup, increments a counter and prints it. It compiles with every release that
// has buckets.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"time"

	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

var (
	dir      = flag.String("dir", "", "the store's directory")
	to       = flag.String("bucket", "", "the bucket's directory")
	offset   = flag.Duration("offset", 0, "the error of the clock")
	takeOver = flag.Bool("takeover", false, "set TakeOver, and idle until a heartbeat is due")
	crash    = flag.Bool("crash", false, "exit without closing the store")
)

type clock struct{}

func (clock) Now() time.Time                                  { return time.Now().Add(*offset) }
func (clock) AfterFunc(d time.Duration, f func()) store.Timer { return time.AfterFunc(d, f) }

func main() {
	flag.Parse()
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	o := store.Options{Clock: clock{}}
	// The release b35beeff does not embed Durability in Options.
	o.Durability.Backup = store.Backup{To: bucket.Dir(*to), TakeOver: *takeOver}
	s, err := store.Open(*dir, o)
	if err != nil {
		return err
	}
	n, err := types.NewCounter(s, "runs").Incr(ctx)
	if err != nil {
		return err
	}
	if err := s.SyncBackup(ctx); err != nil {
		return err
	}
	fmt.Print(n)

	if *takeOver {
		time.Sleep(6 * time.Second)
	}
	if *crash {
		return nil
	}
	return s.Close()
}
