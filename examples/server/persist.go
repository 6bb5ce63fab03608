package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// persistFlags holds the persistence flags, which are named as in redis-server.
type persistFlags struct {
	dir     string // empty for an in-memory store
	needDir bool   // a flag that requires -dir was set
}

// define defines the persistence flags in f. All except -dir store their values in o.
func (k *persistFlags) define(f *flag.FlagSet, o *store.Options) {
	f.StringVar(&k.dir, "dir", "", "data `directory`, created if needed; the store is in memory if empty")
	needsDir := func(name, usage string, set func(string) error) {
		f.Func(name, usage, func(s string) error {
			k.needDir = true
			return set(s)
		})
	}
	needsDir("appendonly", "whether to log every write: `yes or no`; yes by default", func(s string) error {
		if s != "yes" && s != "no" {
			return errors.New("must be yes or no")
		}
		o.NoLog = s == "no"
		return nil
	})
	needsDir("appendfsync", "when the log is synced: `everysec, always or no`; everysec by default",
		func(s string) error { return o.Sync.UnmarshalText([]byte(s)) })
	needsDir("save", "`rules` for snapshots, as \"3600 1 300 100 60 10000\", which is the default without a log; none if empty",
		func(s string) (err error) {
			o.Save, err = resp.ParseSave(s)
			return err
		})
}

// open opens the store in dir, or in memory if dir is empty, and reports the recovery to out.
func open(ctx context.Context, dir string, o store.Options, out io.Writer) (*store.Store, error) {
	if dir == "" {
		return store.New(o), nil
	}
	start := time.Now()
	o.Progress = printProgress(out)
	s, err := store.OpenContext(ctx, dir, o)
	if err != nil {
		return nil, err
	}
	printRecovery(out, s.Recovered(), time.Since(start))
	return s, nil
}

// printRecovery prints a summary of the data that the store loaded at startup, if there was any.
func printRecovery(out io.Writer, r store.Recovered, took time.Duration) {
	var keys int64
	if r.Snapshot != nil {
		keys = r.Snapshot.Keys
	}
	if r.Snapshot != nil || r.Log.Records > 0 {
		fmt.Fprintf(out, "Loaded a snapshot of %d keys and %d later transactions in %v\n", keys, r.Log.Records, took.Round(time.Millisecond))
	}
	if r.Log.Torn > 0 {
		fmt.Fprintf(out, "Removed an incomplete write of %d bytes from the log, after transaction %d\n", r.Log.Torn, r.Log.Position)
	}
}

// printProgress returns a function that prints the progress of a long recovery once a second.
func printProgress(out io.Writer) func(store.Progress) {
	last := time.Now()
	return func(p store.Progress) {
		if time.Since(last) < time.Second {
			return
		}
		last = time.Now()
		if p.Done < p.Total {
			fmt.Fprintf(out, "Loading the %s: %d of %d keys (%d%%)\n", p.Phase, p.Done, p.Total, 100*p.Done/p.Total)
		} else {
			fmt.Fprintf(out, "Loading the %s: %d so far\n", p.Phase, p.Done)
		}
	}
}
