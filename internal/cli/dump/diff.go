package dump

import (
	"bytes"
	"cmp"
	"context"
	"fmt"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/store"
)

// Diff prints the keys and function libraries that differ between two files, and returns console.ErrDifferent if
// there are any. It ignores libraries if the key filter Match or Type is set.
func (o *Options) Diff(ctx context.Context, one, other string) error {
	first, err := o.Load(ctx, one)
	if err != nil {
		return err
	}
	defer func() { _ = first.Close() }()
	second, err := o.Load(ctx, other)
	if err != nil {
		return err
	}
	defer func() { _ = second.Close() }()
	var answer error
	side := func(name string, s, against *store.Store) error {
		return o.each(ctx, "comparing", s, func(db int, in *store.Store, key string) error {
			d := console.Difference{DB: db, Key: console.Text(key)}
			both, err := has(ctx, against, db, key)
			if !both {
				d.Only = name
			} else if name == console.First {
				d.Why, err = differs(ctx, db, in, against.Select(db), key)
			}
			if err != nil || d.Only+d.Why == "" {
				return err
			}
			if still, err := has(ctx, s, db, key); !still {
				return err // it has just expired
			}
			answer = console.ErrDifferent
			if err := o.Print(d); err != nil || d.Why == "" {
				return err
			}
			return o.diffRecords(ctx, db, s, against, key)
		})
	}
	if err = side(console.First, first, second); err == nil {
		err = side(console.Second, second, first)
	}
	if err == nil && o.Match+o.Type == "" {
		for _, d := range diffLibraries(first, second) {
			answer = console.ErrDifferent
			err = cmp.Or(err, o.Print(d))
		}
	}
	return cmp.Or(err, answer)
}

// differs describes how key differs between the stores first and second. It returns "" if the key is the same in
// both or does not exist in the first.
func differs(ctx context.Context, db int, first, second *store.Store, key string) (why string, err error) {
	a, ok, err := readRecord(ctx, db, first, key)
	if !ok {
		return "", err
	}
	b, ok, err := readRecord(ctx, db, second, key)
	switch {
	case !ok:
		return "it has expired in the second", err
	case a.Type != b.Type:
		return fmt.Sprintf("a %s, and a %s", a.Type, b.Type), nil
	case !bytes.Equal(a.Value, b.Value):
		return "another value", nil
	}
	return console.Deadlines(cmp.Or(a.Expires, &timestamp{}).Time, cmp.Or(b.Expires, &timestamp{}).Time, 0), nil
}

// diffLibraries returns the function libraries that differ between two stores.
func diffLibraries(first, second *store.Store) (found []libraryDifference) {
	a := bridge.Engine(first).Libraries()
	b := bridge.Engine(second).Libraries()
	for _, l := range a {
		if other := b.Find(l.Name); other == nil {
			found = append(found, libraryDifference{Library: l.Name, Only: console.First})
		} else if !bytes.Equal(l.Source, other.Source) {
			found = append(found, libraryDifference{Library: l.Name, Why: "different code"})
		}
	}
	for _, l := range b {
		if a.Find(l.Name) == nil {
			found = append(found, libraryDifference{Library: l.Name, Only: console.Second})
		}
	}
	return found
}

// libraryDifference is like console.Difference, but describes a function library.
type libraryDifference struct {
	Library string `json:"library"`
	Only    string `json:"only,omitzero"`
	Why     string `json:"why,omitzero"`
}

// String formats the difference with the same prefixes as that of a key.
func (d libraryDifference) String() string {
	switch d.Only {
	case console.First:
		return fmt.Sprintf("- library %q", d.Library)
	case console.Second:
		return fmt.Sprintf("+ library %q", d.Library)
	}
	return fmt.Sprintf("~ library %q: %s", d.Library, d.Why)
}
