// Package compare compares two running servers key by key. It does not write to them.
package compare

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/wire/client"
)

// Options configures a comparison.
type Options struct {
	Match     string        // a glob pattern of keys; empty for all
	Tolerance time.Duration // the allowed difference between expiration times
	Recheck   time.Duration // the delay before a key that differs is read again
	Timeout   time.Duration // the longest wait for a reply
	TLS       *tls.Config
}

// maxSuspects is the number of differing keys that are buffered before they are rechecked.
const maxSuspects = 20_000

// comparison holds the state of one call of Run.
type comparison struct {
	Options
	console *console.Console
	meter   *console.Meter
	a, b    *side
	total   total

	db       int
	suspects []string
	shown    map[string]bool // SCAN may repeat a key
}

type total struct {
	Keys      int `json:"keys"`
	Different int `json:"different"`
}

// String returns the number of keys compared and the number that differ.
func (t total) String() string {
	return fmt.Sprintf("%d keys, of which %d differ", t.Keys, t.Different)
}

// Run prints the keys that differ between two servers, and returns console.ErrDifferent if there are any. If an
// address names a database, only that database is compared.
func Run(ctx context.Context, out *console.Console, first, second client.Address, o Options) (err error) {
	c := &comparison{Options: o, console: out}
	if c.a, err = connect(ctx, first, o); err != nil {
		return err
	}
	defer func() { _ = c.a.Close() }()
	if c.b, err = connect(ctx, second, o); err != nil {
		return err
	}
	defer func() { _ = c.b.Close() }()
	pairs := c.databases()
	var keys int64
	for _, p := range pairs {
		keys += c.a.sizes[p[0]] + c.b.sizes[p[1]]
	}
	c.meter = out.Meter("comparing", keys)
	defer c.meter.End()
	for _, p := range pairs {
		if err := c.database(ctx, p[0], p[1]); err != nil {
			return err
		}
	}
	if err := out.Print(c.total); err != nil || c.total.Different == 0 {
		return err
	}
	return console.ErrDifferent
}

// databases returns the pairs of database numbers to compare, on the first and on the second server.
func (c *comparison) databases() (pairs [][2]int) {
	a, b := c.a.address.DB, c.b.address.DB
	switch {
	case min(a, b) >= 0:
		return [][2]int{{a, b}}
	case max(a, b) >= 0:
		return [][2]int{{max(a, b), max(a, b)}}
	}
	all := maps.Clone(c.a.sizes)
	maps.Copy(all, c.b.sizes)
	for _, db := range slices.Sorted(maps.Keys(all)) {
		pairs = append(pairs, [2]int{db, db})
	}
	return pairs
}

func (c *comparison) database(ctx context.Context, a, b int) error {
	c.db = a
	c.shown = map[string]bool{}
	if err := errors.Join(c.a.selectDB(ctx, a), c.b.selectDB(ctx, b)); err != nil {
		return err
	}
	if err := c.scanSide(ctx, c.a, c.findChanged); err != nil {
		return err
	}
	if err := c.scanSide(ctx, c.b, c.findExtra); err != nil {
		return err
	}
	return c.confirm(ctx)
}

// scanSide scans the keys of the server s. It passes each batch to the callback suspect, which adds the keys that
// appear to differ to c.suspects. Whenever c.suspects is full, scanSide rechecks those keys and prints the ones
// that still differ.
func (c *comparison) scanSide(ctx context.Context, s *side, suspect func(context.Context, []string) error) error {
	return s.scan(ctx, c.Match, func(keys []string, passed int) error {
		c.meter.Add(passed)
		if err := suspect(ctx, keys); err != nil || len(c.suspects) < maxSuspects {
			return err
		}
		return c.confirm(ctx)
	})
}

// findChanged adds to c.suspects those keys of the first server that differ or are missing on the second.
func (c *comparison) findChanged(ctx context.Context, keys []string) error {
	found, err := c.differences(ctx, keys)
	for _, d := range found {
		c.suspects = append(c.suspects, string(d.Key))
	}
	c.total.Keys += len(keys)
	return err
}

// findExtra adds to c.suspects those keys of the second server that are missing on the first.
func (c *comparison) findExtra(ctx context.Context, keys []string) error {
	keys, err := c.a.missing(ctx, keys)
	c.suspects = append(c.suspects, keys...)
	c.total.Keys += len(keys)
	return err
}

// confirm waits for Recheck, so that a replica can catch up, and then prints the suspect keys that still differ.
func (c *comparison) confirm(ctx context.Context) error {
	if len(c.suspects) == 0 {
		return nil
	}
	select {
	case <-time.After(c.Recheck):
	case <-ctx.Done():
		return ctx.Err()
	}
	slices.Sort(c.suspects)
	for keys := range slices.Chunk(c.suspects, pageSize) {
		found, err := c.differences(ctx, keys)
		for _, d := range found {
			if !c.shown[string(d.Key)] {
				c.shown[string(d.Key)] = true
				c.total.Different++
				err = cmp.Or(err, c.console.Print(d))
			}
		}
		if err != nil {
			return err
		}
	}
	c.suspects = nil
	return nil
}

// differences reads keys from both servers concurrently and returns those that differ.
func (c *comparison) differences(ctx context.Context, keys []string) (found []console.Difference, err error) {
	var as []value
	var first sync.WaitGroup
	first.Go(func() { as, err = c.a.values(ctx, keys) })
	bs, failed := c.b.values(ctx, keys)
	first.Wait()
	if err := cmp.Or(err, failed); err != nil {
		return nil, err
	}
	for i, key := range keys {
		if only, why := differ(&as[i], &bs[i], c.Tolerance); only+why != "" {
			found = append(found, console.Difference{DB: c.db, Key: console.Text(key), Only: only, Why: why})
		}
	}
	return found, nil
}

// differ compares a and b, the values of one key on the two servers. Both results are empty if the values match. If
// just one server has the key, the result named only is console.First or console.Second. Any other difference is
// described in the result named why. A key that expires within tolerance may be missing on one server without
// counting as a difference.
func differ(a, b *value, tolerance time.Duration) (only, why string) {
	switch {
	case a.kind == none && b.expiresWithin(tolerance), b.kind == none && a.expiresWithin(tolerance):
		return "", ""
	case b.kind == none:
		return console.First, ""
	case a.kind == none:
		return console.Second, ""
	case a.kind != b.kind:
		return "", fmt.Sprintf("a %s, and a %s", a.kind, b.kind)
	case a.content.sum != b.content.sum:
		return "", "another value"
	case a.groups.sum != b.groups.sum:
		return "", "other groups, pending messages or last ID"
	case !maps.EqualFunc(a.fields, b.fields, func(a, b time.Time) bool { return a.Sub(b).Abs() <= tolerance }):
		return "", "other deadlines of fields"
	}
	return "", console.Deadlines(a.deadline, b.deadline, tolerance)
}
