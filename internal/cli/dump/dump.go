// Package dump reads Redis RDB and AOF files, Reside backups and store directories, and JSON. It converts, merges,
// compares and summarizes them.
package dump

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// Options holds the command-line options of the commands in this package.
type Options struct {
	*console.Console
	Match      string // selects keys by a glob pattern
	Type       string // selects keys by type
	Skip       bool   // skip unsupported data instead of failing
	Strict     bool   // fail if an AOF ends in an incomplete command
	As         string // the output format; by default the file name determines it
	RDBVersion int    // the version of an RDB output file; 0 for the default of store.ExportOptions
	Databases  int    // 0 for as many as needed
	Top        int    // the number of biggest keys in a summary

	Prefixes []string // OLD=NEW or NEW, for the tables and queues that get another prefix in the output
}

// Check validates the options, and converts Type to the spelling of store.Type.
func (o *Options) Check() error {
	if o.Databases > file.MaxDatabases {
		return console.Usagef("invalid --databases %d: must be between 0 and %d", o.Databases, file.MaxDatabases)
	}
	if v := o.RDBVersion; v != 0 && (v < 9 || v > 14) {
		return console.Usagef("invalid --rdb-version %d: must be between 9 and 14", v)
	}
	known := engine.KindNames()
	if t, ok := map[string]store.Type{"json": store.JSONType, "bloom": store.BloomType}[strings.ToLower(o.Type)]; ok {
		o.Type = string(t)
	}
	if i := slices.IndexFunc(known, func(name string) bool { return strings.EqualFold(name, o.Type) }); i >= 0 {
		o.Type = known[i]
	} else if o.Type != "" {
		return console.Usagef("invalid --type %q: must be one of %v", o.Type, known)
	}
	return nil
}

// Convert reads the data in inFile and writes it to outFile, in the format selected by o.As or by the name of
// outFile.
func (o *Options) Convert(ctx context.Context, inFile, outFile string) error {
	return o.save(ctx, outFile, func() (*store.Store, error) {
		s, err := o.Load(ctx, inFile)
		if err == nil && file.IsPipe(inFile) && o.Databases == 0 { // otherwise the output would require the maximum number of databases
			return resized(ctx, s, file.Needed(s))
		}
		return s, err
	})
}

// save calls load to get a store, and writes the keys that o selects to outFile. It prints a result only in JSON
// mode.
func (o *Options) save(ctx context.Context, outFile string, load func() (*store.Store, error)) error {
	prefixes, err := parsePrefixes(o.Prefixes)
	if err != nil {
		return err
	}
	output := *o
	if len(prefixes) > 0 && o.Match != "" {
		output.Match = "*" // the pattern is for the old names, and drop applies it
	}
	write, err := output.outputFormat(outFile)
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
	if err := o.noteSplitGroup(ctx, s); err != nil {
		return err
	}
	if len(prefixes) > 0 {
		if err := changePrefixes(ctx, s, prefixes); err != nil {
			return err
		}
	}
	err = file.Save(outFile, o.Console, func(w io.Writer) error { return write(ctx, s, w) })
	if err != nil || outFile == "-" || !o.JSON {
		return err
	}
	return o.Print(saveResult{outFile, file.Keys(s)})
}

type saveResult struct {
	File string `json:"file"`
	Keys int64  `json:"keys"`
}

// String returns the name of the written file.
func (s saveResult) String() string { return s.File }

// each calls f for each selected key in all databases of s, and shows a progress bar with the given label.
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

// has reports whether key exists in database db of s. db may be out of range.
func has(ctx context.Context, s *store.Store, db int, key string) (bool, error) {
	if db >= file.NumDatabases(s) {
		return false, nil
	}
	n, err := s.Select(db).Exists(ctx, key)
	return n > 0, err
}

// sorted returns the selected keys of a database in sorted order.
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
