package serve

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/residedb/reside/store"
)

// Open opens the store, and tells how that goes.
func (o *Options) Open(ctx context.Context) (*store.Store, error) {
	if o.Dir == "" {
		return store.New(o.Store), nil
	}
	began := time.Now()
	o.Store.Durability.Progress = progress(o.Out, began)
	s, err := store.OpenContext(ctx, o.Dir, o.Store)
	if err != nil {
		return nil, err
	}
	if o.Store.Logger == nil { // which has heard of it
		tell(o.Out, s.Recovered(), time.Since(began))
	}
	return s, nil
}

// progress tells of a long loading once a second.
func progress(out io.Writer, began time.Time) func(store.Progress) {
	next := began.Add(time.Second)
	return func(p store.Progress) {
		now := time.Now()
		if now.Before(next) {
			return
		}
		next = now.Add(time.Second)
		if p.Total > 0 && p.Done < p.Total {
			fmt.Fprintf(out, "Loading the %s: %d of %d keys (%d%%)\n", p.Phase, p.Done, p.Total, 100*p.Done/p.Total)
		} else {
			fmt.Fprintf(out, "Loading the %s: %d so far\n", p.Phase, p.Done)
		}
	}
}

// tell tells what the store was opened with, if that was anything.
func tell(out io.Writer, r store.Recovered, took time.Duration) {
	var keys int64
	if r.Snapshot != nil {
		keys = r.Snapshot.Keys
	}
	if r.Snapshot != nil || r.Log.Records > 0 {
		fmt.Fprintf(out, "Loaded a snapshot of %d keys and %d transactions behind it in %v\n", keys, r.Log.Records, took.Round(time.Millisecond))
	}
	if r.Log.Torn > 0 {
		fmt.Fprintf(out, "The log's end was torn: %d bytes behind transaction %d were cut off\n", r.Log.Torn, r.Log.Position)
	}
}
