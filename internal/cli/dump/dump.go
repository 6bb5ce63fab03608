// Package dump reads dumps and append-only data of Redis, backups and directories of Reside,
// and JSON. It turns them into one another, merges and compares them, and says what is in them.
package dump

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/store"
)

// Options are what a command line says.
type Options struct {
	*console.Console
	Match     string // a pattern of the keys that are wanted
	Type      string // of the values that are wanted
	Skip      bool   // what Reside does not have is left out
	As        string // the form to write, if the name is not to say it
	Databases int    // 0 for as many as needed
	Top       int    // how many of the biggest keys a summary shows
}

// Check says what is wrong with the options.
func (o *Options) Check() error {
	if o.Databases < 0 || o.Databases > file.MaxDatabases {
		return console.Usagef("-databases is %d, and not between 0 and %d", o.Databases, file.MaxDatabases)
	}
	known := []store.Type{store.StringType, store.ListType, store.SetType, store.HashType, store.ZSetType, store.StreamType}
	if o.Type = strings.ToLower(o.Type); o.Type != "" && !slices.Contains(known, store.Type(o.Type)) {
		return console.Usagef("-type is %q, and none of %v", o.Type, known)
	}
	return nil
}

// Convert reads one file and writes the other.
func (o *Options) Convert(ctx context.Context, from, to string) error {
	return o.save(ctx, to, func() (*store.Store, error) {
		s, err := o.Load(ctx, from)
		if err == nil && file.IsPipe(from) && o.Databases == 0 { // the file would ask for all that there can be
			return resized(ctx, s, file.Needed(s))
		}
		return s, err
	})
}

// save writes the store that load makes. It tells of that in JSON only.
func (o *Options) save(ctx context.Context, to string, load func() (*store.Store, error)) error {
	write, err := o.outputFormat(to)
	if err != nil {
		return err
	}
	s, err := load()
	if err != nil {
		return err
	}
	defer func() { _ = s.Close() }()
	if err := o.drop(ctx, s); err != nil {
		return err
	}
	err = file.Save(to, o.Console, func(w io.Writer) error { return write(ctx, s, w) })
	if err != nil || to == "-" || !o.JSON {
		return err
	}
	return o.Print(saveResult{to, file.Keys(s)})
}

type saveResult struct {
	File string `json:"file"`
	Keys int64  `json:"keys"`
}

// String names the file.
func (s saveResult) String() string { return s.File }

// each calls f for the keys of all databases that are asked for, and shows how far it is.
func (o *Options) each(ctx context.Context, label string, s *store.Store, f func(db int, in *store.Store, key string) error) error {
	m := o.Meter(label, file.Keys(s))
	defer m.End()
	for _, db := range file.InUse(s) {
		in := s.Select(db)
		for key, err := range in.Scan(ctx, o.scan()) {
			if err == nil {
				err = f(db, in, key)
			}
			if err != nil {
				return err
			}
			m.Add(1)
		}
	}
	return nil
}

func (o *Options) scan() store.ScanOptions {
	return store.ScanOptions{Match: o.Match, Type: store.Type(o.Type), Batch: 1000}
}

// has reports whether a store has a key, of any database.
func has(ctx context.Context, s *store.Store, db int, key string) (bool, error) {
	if db >= file.NumDatabases(s) {
		return false, nil
	}
	n, err := s.Select(db).Exists(ctx, key)
	return n > 0, err
}

// sorted are the keys of a database that are asked for.
func (o *Options) sorted(ctx context.Context, in *store.Store) ([]string, error) {
	var keys []string
	for key, err := range in.Scan(ctx, o.scan()) {
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return slices.Compact(keys), nil
}
