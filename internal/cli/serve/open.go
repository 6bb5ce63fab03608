package serve

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/store"
)

// Open opens the store in o.Dir, or in memory if that is empty. It prints the progress of recovery to o.Out.
func (o *Options) Open(ctx context.Context) (*store.Store, error) {
	if o.Dir == "" {
		inMemory := o.Store
		inMemory.Durability = store.Durability{}
		return store.New(inMemory), nil
	}
	o.Store.Progress = progress(o.Out, time.Now())
	bridge.OptionsOf(&o.Store).IgnoreRedisFiles = true // the configuration decides which of them are imported
	bridge.OptionsOf(&o.Store).AllowUnfinishedCopy = true
	return store.OpenContext(ctx, o.Dir, o.Store)
}

// progress returns a function that prints the progress of a long recovery to out once a second.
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
