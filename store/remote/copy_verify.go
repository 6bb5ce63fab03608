package remote

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/store"
)

// This file verifies that the destination of a Copy still has the keys that were written to it.
//
//	Loss                     Evidence
//	restart or failover      a lost connection, or other primaries
//	flush, SWAPDB            a lost marker, or the server's count of SWAPDB calls
//	eviction, deletion       a missing key
//
// Looking up every key takes long, and after CopyOptions.Cutover the writers wait for it. It is therefore skipped if
// the destination has evicted nothing and has as many keys as the source.

var errEvicted = fmt.Errorf("remote: copy: the destination evicts keys; raise its memory limit: %w", store.ErrNoMemory)

// watchDestination records the state of the destination's servers before the first key is written.
func (c *copier) watchDestination(ctx context.Context) (err error) {
	// A cluster of Reside retains the writes that it has acknowledged, so its failovers need not end the copy.
	if c.to.embedded == nil {
		err := c.to.retry(ctx, policy{}, func(*failure) error {
			return c.to.watch(ctx, func(node string) (*conn, error) {
				return c.to.sharedConn(ctx, endpoint{node, c.to.db, pipelined})
			})
		})
		if err != nil {
			return err
		}
	}
	c.evictions, err = c.countEvictions(ctx)
	return err
}

// checkDestination fails if the destination may have been reset to an earlier state, or emptied.
func (c *copier) checkDestination(ctx context.Context) error {
	if _, err := c.to.askPrimaries(ctx, "PING"); err != nil {
		return err
	}
	return c.checkMarker(ctx)
}

// copyAndVerify calls rounds, and then fails if the destination lacks a key that has not changed since.
func (c *copier) copyAndVerify(ctx context.Context, rounds func(context.Context) error) error {
	for lookups := 0; ; lookups++ {
		if err := rounds(ctx); err != nil {
			return err
		}
		if err := errors.Join(c.from.checkPrimaries(ctx), c.to.checkPrimaries(ctx)); err != nil {
			return err
		}
		if err := c.checkDestination(ctx); err != nil {
			return err
		}

		evictions, err := c.countEvictions(ctx)
		if err != nil {
			return err
		}

		// A server may keep evicting from another database. Equal counts then confirm the lookups.
		hasEvicted := evictions != c.evictions
		if lookups > 0 && !hasEvicted {
			return nil
		}
		if lookups > 0 || !hasEvicted {
			agree, err := c.countsAgree(ctx)
			if err != nil || agree {
				return err
			}
		}
		if lookups == copyAttempts {
			return errEvicted
		}

		// The lookups prove nothing if a key is evicted meanwhile, and the source may change. So another pass follows.
		err = c.from.scanKeys(ctx, c.prefixes, c.checkKeys)
		if errors.Is(err, errKeyLost) && evictions > c.evictions {
			return errEvicted
		}
		if err != nil {
			return err
		}
		c.evictions = evictions
	}
}

// countsAgree reports whether both databases have the same number of keys, and the servers' counters would have shown
// why that could be a coincidence.
func (c *copier) countsAgree(ctx context.Context) (bool, error) {
	if c.evictions == hiddenCount || c.swaps == hiddenCount || len(c.obsolete)+len(c.leftovers) > 0 {
		return false, nil
	}
	want, err := c.from.store.Len(ctx)
	if err != nil {
		return false, err
	}
	if c.token != "" {
		want++
	}
	got, err := c.to.store.Len(ctx)
	return got == want, err
}

var errKeyLost = errors.New("the destination has lost it, as through an eviction or a deletion by another client")

// checkKeys fails if the destination lacks one of the named keys, unless that has expired or is yet to be copied.
func (c *copier) checkKeys(ctx context.Context, names []string) error {
	names = slices.DeleteFunc(names, c.isInternal)
	var commands [][][]byte
	for _, name := range names {
		commands = append(commands, stringArgs("EXISTS", name))
	}
	found, err := c.to.readAll(ctx, commands)
	if err != nil {
		return err
	}
	var missing []string
	for i, name := range names {
		if found[i].N == 0 {
			missing = append(missing, name)
		}
	}
	return inParallel(missing, func(name string) error { return copyError(name, c.checkMissing(ctx, name)) })
}

// checkMissing returns errKeyLost if the destination should have the named key, which it lacks.
func (c *copier) checkMissing(ctx context.Context, name string) error {
	g, err := c.groupOf(ctx, name)
	if err != nil || g == nil || c.hasChanged(g) {
		return err
	}
	k := g[slices.IndexFunc(g, func(k copyKey) bool { return k.to == name })]
	differs, err := c.differs(ctx, k)
	if err != nil || !differs {
		return err
	}
	if err := c.awaitChanges(ctx); err != nil {
		return err
	}
	if c.hasChanged(g) {
		return nil
	}
	return errKeyLost
}

// hiddenCount stands for a counter that a server does not reveal.
const hiddenCount = -1

var (
	evictedKeys = regexp.MustCompile(`\nevicted_keys:(\d+)`)
	swapCalls   = regexp.MustCompile(`\ncmdstat_swapdb:calls=(\d+)`)
)

// countEvictions returns how many keys the destination's servers have evicted, or hiddenCount.
func (c *copier) countEvictions(ctx context.Context) (int64, error) {
	infos, err := c.to.askPrimaries(ctx, "INFO", "stats")
	if err != nil {
		return 0, err
	}
	n, matches := sumCounters(infos, evictedKeys)
	if matches == 0 || matches < len(infos) {
		return hiddenCount, nil
	}
	return n, nil
}

// countSwaps returns how often the servers of both sides have run SWAPDB, or hiddenCount.
func (c *copier) countSwaps(ctx context.Context) (int64, error) {
	var infos []reply.Value
	for _, side := range []*copySide{c.from, c.to} {
		replies, err := side.askPrimaries(ctx, "INFO", "commandstats")
		if err != nil {
			return 0, err
		}
		infos = append(infos, replies...)
	}
	n, _ := sumCounters(infos, swapCalls) // INFO omits a command that has not been called
	if n == 0 && slices.ContainsFunc(infos, isError) {
		return hiddenCount, nil
	}
	return n, nil
}

// sumCounters adds the numbers that counter finds in replies to INFO, and also returns how many it has found.
func sumCounters(infos []reply.Value, counter *regexp.Regexp) (sum int64, matches int) {
	for _, info := range infos {
		if m := counter.FindSubmatch(info.Text); m != nil {
			n, _ := strconv.ParseInt(string(m[1]), 10, 64)
			sum += n
			matches++
		}
	}
	return sum, matches
}
