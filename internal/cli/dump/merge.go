package dump

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/wire/client"
	"github.com/residedb/reside/store"
)

// Rule decides the outcome of a merge when two files have different values for a key.
type Rule string

// The conflict rules.
const (
	Fail  Rule = "fail" // nothing is written
	First Rule = "first"
	Last  Rule = "last"
)

// Merge combines the keys and function libraries of inFiles into outFile. It prints each conflict and resolves it
// according to rule.
func (o *Options) Merge(ctx context.Context, inFiles []string, outFile string, rule Rule) error {
	if !slices.Contains([]Rule{Fail, First, Last}, rule) {
		return console.Usagef("--on-conflict must be fail, first or last, not %q", rule)
	}
	reading := *o
	if outFile == "-" { // keep conflict messages out of the data on standard output
		reading.Console = &console.Console{In: o.In, Out: o.Err, Err: o.Err, JSON: o.JSON}
	}
	return o.save(ctx, outFile, func() (*store.Store, error) { return reading.merged(ctx, inFiles, rule) })
}

// merger holds the state of one merge.
type merger struct {
	*Options
	rule      Rule
	all       *store.Store
	libraries map[string]string // source code, by library name
	conflicts int
}

// merged returns an in-memory store with the keys of all named files, and only as many databases as they need.
func (o *Options) merged(ctx context.Context, names []string, rule Rule) (*store.Store, error) {
	all := store.New(store.Options{Databases: o.Databases, Logger: asynclog.PanicsOnly})
	m := merger{Options: o, rule: rule, all: all, libraries: map[string]string{}}
	for _, name := range names {
		if err := m.add(ctx, name); err != nil {
			return nil, errors.Join(err, m.all.Close())
		}
	}
	if err := m.finish(ctx); err != nil {
		return nil, errors.Join(err, m.all.Close())
	}
	return m.all, nil
}

func (m *merger) add(ctx context.Context, name string) error {
	s, err := m.Load(ctx, name)
	if err != nil {
		return err
	}
	defer func() { _ = s.Close() }()
	if err := m.collectLibraries(ctx, s, name); err != nil {
		return err
	}
	if used := file.InUse(s); len(used) > 0 && slices.Max(used) >= file.NumDatabases(m.all) {
		wider, err := resized(ctx, m.all, file.Needed(s))
		if err != nil {
			return err
		}
		m.all = wider
	}
	return m.mergeStore(ctx, s, name)
}

// mergeStore adds the keys of src, which was loaded from the named file, to the merged store. It sorts the keys, so
// that conflicts are printed in key order.
func (m *merger) mergeStore(ctx context.Context, src *store.Store, name string) error {
	meter := m.Meter("merging", file.Keys(src))
	defer meter.End()
	for _, db := range file.InUse(src) {
		in := src.Select(db)
		keys, err := m.sorted(ctx, in)
		if err != nil {
			return err
		}

		merged := map[string]bool{} // the groups, by the name of their first member
		for _, key := range keys {
			if group := protected.GroupOf([]byte(key)); group == nil {
				err = m.mergeKey(ctx, name, db, in, key)
			} else if !merged[group[0].Name] {
				merged[group[0].Name] = true
				err = m.mergeGroup(ctx, name, db, in, group, keys)
			}
			if err != nil {
				return err
			}
			meter.Add(1)
		}
	}
	return nil
}

// mergeGroup is like mergeKey for keys of a table or a queue, which must all come from the same input. selected has the
// sorted names of src's selected keys.
func (m *merger) mergeGroup(ctx context.Context, name string, db int, src *store.Store, group protected.Group, selected []string) error {
	to := m.all.Select(db)
	var incoming, existing []string
	for _, member := range group {
		if _, found := slices.BinarySearch(selected, member.Name); found {
			incoming = append(incoming, member.Name)
		}
		n, err := to.Exists(ctx, member.Name)
		if err != nil {
			return err
		}
		if n > 0 {
			existing = append(existing, member.Name)
		}
	}

	// With the same keys on both sides, the rule selects the same input for all of those that differ.
	if len(existing) > 0 && !slices.Equal(existing, incoming) {
		m.conflicts++
		difference := &console.Difference{DB: db, Key: console.Text(incoming[0]), Why: "its table or queue has other keys"}
		if err := m.Print(conflict{File: name, Difference: difference}); err != nil || m.rule != Last {
			return err
		}
		if _, err := to.Delete(ctx, existing...); err != nil {
			return err
		}
	}
	for _, key := range incoming {
		if err := m.mergeKey(ctx, name, db, src, key); err != nil {
			return err
		}
	}
	return nil
}

// mergeKey copies key from src, database db of the input file called name, to the merged store. If the key already
// exists there with a different value, mergeKey prints the conflict, and overwrites the existing value only if the
// conflict rule is Last.
func (m *merger) mergeKey(ctx context.Context, name string, db int, src *store.Store, key string) error {
	to := m.all.Select(db)
	why, err := differs(ctx, db, to, src, key)
	if why != "" && err == nil {
		m.conflicts++
		err = m.Print(conflict{File: name, Difference: &console.Difference{DB: db, Key: console.Text(key), Why: why}})
	}
	keepExisting := why != "" && m.rule != Last
	if err != nil || keepExisting {
		return err
	}
	return copyKey(ctx, src, to, key)
}

func copyKey(ctx context.Context, from, to *store.Store, key string) error {
	o := store.RestoreOptions{Replace: true}
	if at, expires, err := from.ExpireTime(ctx, key); err != nil {
		return err
	} else if expires {
		o.Deadline = at
	}
	payload, ok, err := from.DumpKey(ctx, key)
	if !ok {
		return err
	}
	return to.RestoreKey(ctx, key, payload, o)
}

// collectLibraries remembers the function libraries of s for the merged store, and prints those that conflict with
// an earlier file's. It does nothing if the key filter Match or Type is set.
func (m *merger) collectLibraries(ctx context.Context, s *store.Store, name string) error {
	if m.Match+m.Type != "" {
		return nil
	}
	return asClient(s, 0, func(c *client.Conn) error {
		list, err := c.Do(ctx, "FUNCTION", "LIST", "WITHCODE")
		for _, l := range list.Items {
			library := l.Field("library_name").Text
			code := l.Field("library_code").Text
			before, known := m.libraries[library]
			if !known || m.rule == Last {
				m.libraries[library] = code
			}
			if known && before != code {
				m.conflicts++
				err = errors.Join(err, m.Print(conflict{File: name, Library: library}))
			}
		}
		return err
	})
}

// finish loads the collected function libraries into the merged store. It returns an error if the merge had
// conflicts and the conflict rule is Fail.
func (m *merger) finish(ctx context.Context) error {
	if m.conflicts > 0 && m.rule == Fail {
		return console.AnswerError(fmt.Sprintf("%d conflicts, nothing written; resolve them with --on-conflict first or last", m.conflicts))
	}
	return asClient(m.all, 0, func(c *client.Conn) error {
		for name, code := range m.libraries {
			if _, err := c.Do(ctx, "FUNCTION", "LOAD", code); err != nil {
				return fmt.Errorf("load function library %q: %w", name, err)
			}
		}
		return nil
	})
}

// conflict describes a key or function library that differs from its version in an earlier file.
type conflict struct {
	File string `json:"conflict"`
	*console.Difference
	Library string `json:"library,omitzero"`
}

// String returns a message with the file name and the conflicting key or library.
func (c conflict) String() string {
	if c.Difference == nil {
		return fmt.Sprintf("conflict in %s: the library %q has other code", c.File, c.Library)
	}
	return fmt.Sprintf("conflict in %s: %s", c.File, c.Difference)
}
