package engine

import (
	"context"
	"errors"

	"github.com/residedb/reside/internal/effect"
)

// Export visits a part and calls emit with chunks of effects that make its keys, and
// with how many keys begin in each: see effect.Chunks, and Recovery.Load, by which they
// come into another engine. A string of more than one page (64 KiB) is built of pages.
// Chunks are borrowed for the call, which is made while no lock is held. An error of emit
// ends the visit, but for ErrKept. The first part begins with the libraries of functions.
func (c *Cut) Export(ctx context.Context, part int, emit func(keys int, effects []byte) error) error {
	var x exporter
	x.Emit = func(keys int, effects []byte) error {
		err := emit(keys, effects)
		if err == ErrKept {
			x.Forget(nil)
			return nil
		}
		return err
	}
	if part == 0 && c.Bookmark != nil {
		if err := x.Emit(0, c.Bookmark); err != nil {
			return err
		}
	}
	if part == 0 {
		for _, l := range c.Libraries {
			if err := x.Library([]byte(l.Name), l.Source); err != nil {
				return err
			}
		}
	}
	if err := c.VisitPart(ctx, part, &x); err != nil {
		return err
	}
	return x.Flush()
}

// ErrKept says that emit keeps the bytes of a chunk: the next one is in other memory.
var ErrKept = errors.New("engine: the chunk was kept")

// exporter is a visitor that writes effects.
type exporter struct{ effect.Chunks }

func (x *exporter) Key(i Item) error {
	x.Chunks.Key(effect.Made{DB: i.DB, Key: i.Key, Kind: int64(i.Kind), Deadline: i.Deadline, Form: i.Form, Len: i.Len})
	return nil
}
