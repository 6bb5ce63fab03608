package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// journal holds the parsed log in a store. Each field is a typed handle for one key.
type journal struct {
	lines       types.Counter             // number of lines
	first, last types.String[time.Time]   // times of the first and last line
	actions     types.Hash[string, int64] // number of lines, by action
	unpacked    types.Set[string]         // packages that were unpacked
	installed   types.Set[string]         // packages that are installed at the end of the log
	order       types.List[string]        // packages in order of installation
	busiest     types.ZSet[string]        // packages, scored by their number of lines
}

func newJournal(s *store.Store) *journal {
	return &journal{
		lines:     types.NewCounter(s, "lines"),
		first:     types.NewString[time.Time](s, "first"),
		last:      types.NewString[time.Time](s, "last"),
		actions:   types.NewHash[string, int64](s, "actions"),
		unpacked:  types.NewSet[string](s, "{packages}unpacked"),  // a cluster puts keys with the same {tag} in one slot,
		installed: types.NewSet[string](s, "{packages}installed"), // which Diff needs
		order:     types.NewList[string](s, "order"),
		busiest:   types.NewZSet[string](s, "busiest"),
	}
}

// read parses the log from r and adds each line to the journal. It skips blank lines.
func (j *journal) read(ctx context.Context, r io.Reader) error {
	lines := bufio.NewScanner(r)
	for n := 1; lines.Scan(); n++ {
		words := strings.Fields(lines.Text())
		if len(words) == 0 {
			continue
		}
		if err := j.addLine(ctx, words); err != nil {
			return fmt.Errorf("line %d: %w", n, err)
		}
	}
	return lines.Err()
}

// addLine adds one log line, split into words, to the journal. A line looks like "2025-06-24 14:36:25 status
// installed libc6:amd64 2.36-9" or "... install libc6:amd64 <none> 2.36-9".
func (j *journal) addLine(ctx context.Context, words []string) error {
	if len(words) < 4 || len(words) > 6 {
		return fmt.Errorf("log line has %d words, want 4 to 6", len(words))
	}
	at, err := time.Parse(time.DateTime, words[0]+" "+words[1])
	if err != nil {
		return err
	}
	action, rest := words[2], words[3:]
	if action == "status" {
		if len(rest) < 2 {
			return errors.New("missing package name")
		}
		action, rest = rest[0], rest[1:]
	}
	if err := j.countLine(ctx, at, action); err != nil || action == "startup" || action == "conffile" {
		return err // these are not about a package
	}
	return j.recordPackage(ctx, action, rest[0])
}

// countLine updates the line count, the first and last time, and the count for action.
func (j *journal) countLine(ctx context.Context, at time.Time, action string) error {
	if _, err := j.lines.Incr(ctx); err != nil {
		return err
	}
	if _, err := j.first.SetWith(ctx, at, types.SetOptions{If: types.IfAbsent}); err != nil {
		return err
	}
	if err := j.last.Set(ctx, at); err != nil {
		return err
	}
	_, err := j.actions.Add(ctx, action, 1)
	return err
}

// recordPackage records an action, such as "installed", on the named package. It updates the ranking of the busiest
// packages and the package's state.
func (j *journal) recordPackage(ctx context.Context, action, name string) error {
	if _, err := j.busiest.Incr(ctx, name, 1); err != nil {
		return err
	}
	switch action {
	case "unpacked":
		_, err := j.unpacked.Add(ctx, name)
		return err
	case "installed":
		return j.install(ctx, name)
	case "not-installed":
		_, err := j.installed.Remove(ctx, name)
		return err
	}
	return nil
}

func (j *journal) install(ctx context.Context, name string) error {
	added, err := j.installed.Add(ctx, name)
	if err == nil && added > 0 {
		_, err = j.order.PushBack(ctx, name)
	}
	return err
}
