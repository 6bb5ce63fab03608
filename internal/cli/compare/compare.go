// Package compare compares two servers that are running, key by key. It only reads.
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

// Options say how.
type Options struct {
	Match     string        // a pattern of keys, "" for all
	Tolerance time.Duration // by which deadlines may differ
	Recheck   time.Duration // after which a key that differs is read once more
	Timeout   time.Duration // for which a server may be silent
	TLS       *tls.Config
}

// maxSuspects is how many keys wait for their second reading.
const maxSuspects = 20_000

// comparison is one that is under way.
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

// String counts.
func (t total) String() string {
	return fmt.Sprintf("%d keys, of which %d differ", t.Keys, t.Different)
}

// Run shows the keys that two servers do not have alike, and is console.ErrDifferent then. If
// an address names a database, only that is compared.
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

// databases are those of the first and of the second that belong together.
func (c *comparison) databases() (pairs [][2]int) {
	switch a, b := c.a.address.DB, c.b.address.DB; {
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
	c.db, c.shown = a, map[string]bool{}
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

// scanSide goes through the keys of a side, and lets suspect choose among them.
func (c *comparison) scanSide(ctx context.Context, s *side, suspect func(context.Context, []string) error) error {
	return s.scan(ctx, c.Match, func(keys []string, passed int) error {
		c.meter.Add(passed)
		if err := suspect(ctx, keys); err != nil || len(c.suspects) < maxSuspects {
			return err
		}
		return c.confirm(ctx)
	})
}

// findChanged suspects the keys of the first that the second has otherwise, or not.
func (c *comparison) findChanged(ctx context.Context, keys []string) error {
	found, err := c.differences(ctx, keys)
	for _, d := range found {
		c.suspects = append(c.suspects, string(d.Key))
	}
	c.total.Keys += len(keys)
	return err
}

// findExtra suspects the keys of the second that the first has not.
func (c *comparison) findExtra(ctx context.Context, keys []string) error {
	keys, err := c.a.missing(ctx, keys)
	c.suspects = append(c.suspects, keys...)
	c.total.Keys += len(keys)
	return err
}

// confirm shows the suspects that still differ, after a replica had time to catch up.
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

// differences reads keys on both sides at once.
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

// differ says which side alone has a key, or what is not alike. A key that is about to expire may be gone.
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
