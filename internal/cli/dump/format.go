package dump

import (
	"context"
	"io"
	"path/filepath"
	"strings"
	"unicode"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/store"
)

// A format writes a store to w in one file format.
type format func(ctx context.Context, s *store.Store, w io.Writer) error

// outputFormat returns the output format selected by o.As or by the extension of name. A name without an extension,
// or with a numeric one such as a date, selects the backup format.
func (o *Options) outputFormat(name string) (format, error) {
	kind := o.As
	if kind == "" {
		kind = strings.ToLower(strings.TrimPrefix(filepath.Ext(file.TrimCompressionExt(name)), "."))
		switch {
		case name == "-":
			kind = "jsonl"
		case !strings.ContainsFunc(kind, unicode.IsLetter):
			kind = "backup"
		}
	}
	if o.RDBVersion != 0 && kind != "rdb" {
		return nil, console.Usagef("%s: --rdb-version applies only to RDB files", name)
	}
	switch kind {
	case "rdb":
		return o.exportDump, nil
	case "jsonl", "ndjson":
		return o.linesIn(asLines), nil
	case "json":
		return o.linesIn(asArray), nil
	case "backup":
		return o.backup, nil
	}
	return nil, console.Usagef("%s: unknown output format %q: use the extension .rdb, .jsonl, .json or .backup, or choose the format with --as", name, kind)
}

func (o *Options) linesIn(f frame) format {
	return func(ctx context.Context, s *store.Store, w io.Writer) error { return o.writeLines(ctx, s, w, f) }
}

func (o *Options) backup(ctx context.Context, s *store.Store, w io.Writer) error {
	_, err := file.WriteBackup(ctx, o.Console, s, w)
	return err
}

// drop deletes the keys of s that the filters o.Match and o.Type do not select.
func (o *Options) drop(ctx context.Context, s *store.Store) error {
	if o.Match == "" && o.Type == "" {
		return nil
	}
	wanted := map[int]map[string]bool{}
	err := o.each(ctx, "choosing", s, func(db int, _ *store.Store, key string) error {
		if wanted[db] == nil {
			wanted[db] = map[string]bool{}
		}
		wanted[db][key] = true
		return nil
	})
	if err != nil {
		return err
	}
	return (&Options{Console: o.Console}).each(ctx, "choosing", s, func(db int, in *store.Store, key string) error {
		if wanted[db][key] {
			return nil
		}
		_, err := in.Delete(ctx, key)
		return err
	})
}
