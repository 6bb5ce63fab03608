package remote

import (
	"context"
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/store"
)

// This file decides which keys Copy writes together, and under which names.

// A copyKey is one key of a Copy.
type copyKey struct {
	from  string      // its name in the source
	to    string      // its name in the destination
	large *collection // its type if it is copied in pieces, and otherwise nil
}

// A copyGroup holds keys that are replaced atomically: a [protected.Group], or else a single key. Some of them may not
// exist.
type copyGroup []copyKey

func (g copyGroup) isLarge() bool {
	return slices.ContainsFunc(g, func(k copyKey) bool { return k.large != nil })
}

// groupOf returns the group of the destination's key with the given name. It returns nil if no key of the source can
// get that name.
//
// It starts from the destination because several names in the source can lead to one key there. The deletion of one of
// them must not delete the copy of another.
func (c *copier) groupOf(ctx context.Context, name string) (copyGroup, error) {
	newPrefix, ok := protected.PrefixOf(name)
	if !ok {
		return copyGroup{{from: name, to: name}}, nil
	}
	source, ok, err := c.sourceOf(ctx, name)
	if err != nil || !ok {
		return nil, err
	}

	oldPrefix, _ := protected.PrefixOf(source)
	var g copyGroup
	for _, m := range protected.GroupOf([]byte(name)) {
		k := copyKey{from: oldPrefix + m.Name[len(newPrefix):], to: m.Name}
		if !sameSlot(k.from, source) || !sameSlot(k.to, name) { // as with the prefix "{}", which disables the hash tag
			return copyGroup{{from: source, to: name}}, nil
		}
		g = append(g, k)
	}
	return g, nil
}

func sameSlot(a, b string) bool { return hashslot.KeySlot([]byte(a)) == hashslot.KeySlot([]byte(b)) }

// sourceOf returns the name in the source for the given name of a table's or a queue's key in the destination. ok is
// false if there can be no such key. It fails if two tables or queues of the source would get the same keys.
func (c *copier) sourceOf(ctx context.Context, name string) (source string, ok bool, err error) {
	candidates := c.prefixes.Sources(name)
	if len(candidates) == 0 {
		return "", false, nil
	}
	source = candidates[0]
	if len(candidates) == 1 {
		return source, true, nil
	}

	var found string
	for _, candidate := range candidates {
		existing, err := c.existingKey(ctx, candidate)
		if err != nil {
			return "", false, err
		}
		if existing == "" {
			continue
		}
		if found != "" {
			prefix, _ := protected.PrefixOf(name)
			return "", false, fmt.Errorf("remote: copy: the keys %q and %q collide, because both would have the "+
				"prefix %q; use CopyOptions.Prefixes to give one of them another", found, existing, prefix)
		}
		found = existing
		source = candidate
	}
	return source, true, nil
}

// existingKey returns a key that the source has of the table or queue to which name belongs, or "" if it has none. Two
// queues collide even if they have no key in common, because their jobs would be mixed.
func (c *copier) existingKey(ctx context.Context, name string) (string, error) {
	var commands [][][]byte
	for _, m := range slices.Concat(protected.Groups([]byte(name))...) {
		commands = append(commands, stringArgs("EXISTS", m.Name))
	}
	replies, err := c.from.readAll(ctx, commands)
	if err != nil {
		return "", copyError(name, err)
	}
	for i, v := range replies {
		if isError(v) {
			return "", copyError(string(commands[i][1]), command.ParseError(string(v.Text)))
		}
		if v.N > 0 {
			return string(commands[i][1]), nil
		}
	}
	return "", nil
}

// checkPrefixes fails if CopyOptions.Prefixes cannot be applied to the source as it is now.
func (c *copier) checkPrefixes(ctx context.Context) error {
	if len(c.prefixes) == 0 {
		return nil
	}
	for name, err := range c.from.store.Scan(ctx, store.ScanOptions{Match: "*}:*", Batch: copyBatch}) {
		if err != nil {
			return err
		}
		renamed := c.prefixes.Rename(name)
		if renamed == name {
			continue
		}
		if _, _, err := c.sourceOf(ctx, renamed); err != nil {
			return err
		}
	}
	return nil
}
