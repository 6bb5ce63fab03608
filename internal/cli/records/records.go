// Package records implements the commands of "reside table", which show and change the records of tables without their
// Go types.
package records

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/datadir"
	"github.com/residedb/reside/internal/cli/dump"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/owner"
	"github.com/residedb/reside/internal/table/tagged"
	"github.com/residedb/reside/internal/table/untyped"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
)

// Options holds the command-line options that all commands have.
type Options struct {
	dump.Options
	Server ServerOptions
	DB     int    // of the table; a server's URL may name it instead
	Prefix string // see table.Options
}

// A source is a store that a command has opened.
type source struct {
	*Options
	store    *store.Store
	isServer bool
}

// read calls use with the store at the given place: a server, or a copy of a directory or a file.
func (o *Options) read(ctx context.Context, place string, use func(source) error) error {
	if isServer(place) {
		return o.onServer(place, use)
	}
	defer limitGarbage()()
	s, err := o.Load(ctx, place)
	if err != nil {
		return err
	}
	defer func() { _ = s.Close() }()
	return use(source{o, s, false})
}

// isServer reports whether place is the address of a server. The name of an existing file is not.
func isServer(place string) bool {
	if _, err := os.Stat(place); err == nil {
		return false
	}
	hasPort := strings.HasSuffix(strings.TrimRight(place, "0123456789"), ":")
	return hasPort || strings.Contains(place, "://") || strings.HasPrefix(place, "unix:")
}

// write calls use with the store of a server, of a shared directory's owner, or of a directory that is not in use. If
// mayCreate is set, the directory may be empty.
func (o *Options) write(ctx context.Context, place string, mayCreate bool, use func(source) error) error {
	if isServer(place) {
		return o.onServer(place, use)
	}

	// Asking the owner first leaves the lock to the next one during a handover.
	if owner.IsShared(place) {
		if err := o.onOwner(ctx, place, use); !errors.Is(err, owner.ErrAbsent) {
			return err
		}
	}
	s, err := o.openDir(ctx, place, mayCreate)
	if err != nil {
		return err
	}
	err = use(source{o, s, false})
	return errors.Join(err, s.Close())
}

// openDir opens the store in dir in a way that deletes none of its history.
func (o *Options) openDir(ctx context.Context, dir string, mayCreate bool) (*store.Store, error) {
	if _, err := os.Stat(dir); err != nil {
		if mayCreate {
			err = fmt.Errorf("%w; to import into a new store, create its directory", err)
		}
		return nil, err
	}
	if err := datadir.RejectForeign(dir); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	isNew := mayCreate && err == nil && len(entries) == 0
	if !isNew && !datadir.IsStore(dir) {
		return nil, console.Usagef("%s cannot be changed: it is neither a server nor the directory of a store", dir)
	}
	if err := datadir.CheckOwner(dir); err != nil {
		return nil, err
	}

	meter := o.Meter("opening", 100)
	defer meter.End()
	d := store.Durability{
		GrowthPercent: -1,
		KeepSnapshots: math.MaxInt32,
		NoLog:         !isNew && !datadir.Has(dir, datadir.Segments), // a store without a log stays without one
		Progress:      func(p store.Progress) { meter.Set(100 * p.Done / max(p.Total, p.Done, 1)) },
	}
	s, err := file.OpenSized(ctx, func(databases int) (*store.Store, error) {
		return store.OpenContext(ctx, dir, store.Options{Databases: databases, Durability: d, Logger: asynclog.PanicsOnly})
	})
	if errors.Is(err, persist.ErrLocked) {
		return nil, fmt.Errorf("%s is in use, and its program has not opened it with resp.Open; stop that program, or "+
			"change the record through its server or its debug page", dir)
	}
	return s, err
}

// name returns the full name of a table that the command line names.
func (s source) name(table string) handles.TableName {
	return handles.TableName{DB: s.DB, Prefix: s.Prefix, Name: table}
}

// open opens the named table.
func (s source) open(ctx context.Context, name handles.TableName) (*untyped.Table, error) {
	if name.DB >= file.NumDatabases(s.store) {
		return nil, untyped.ErrNoTable
	}
	return untyped.Open(ctx, s.store, name)
}

// with returns a function that opens the named table in a source, and calls use with it.
func with(ctx context.Context, table string, use func(*untyped.Table) error) func(source) error {
	return func(s source) error {
		t, err := s.open(ctx, s.name(table))
		if err == nil {
			err = use(t)
		}
		return explain(s.name(table), err)
	}
}

// explain adds the name of a table to err, which may be nil.
func explain(name handles.TableName, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, untyped.ErrNoTable):
		return console.AnswerError(fmt.Sprintf("table %s does not exist; see reside table list", describe(name)))
	case err == untyped.ErrNoRecord:
		err = console.AnswerError(err.Error())
	case errors.Is(err, store.ErrReplica):
		err = errors.New("the store is a replica; write to its primary")
	}
	return fmt.Errorf("table %s: %w", describe(name), err)
}

// describe returns the name of a table, with the flags that select it.
func describe(name handles.TableName) string {
	text := console.Text(name.Name).String()
	if name.Prefix != "" {
		text += fmt.Sprintf(" --prefix %q", name.Prefix)
	}
	if name.DB != 0 {
		text += fmt.Sprintf(" --db %d", name.DB)
	}
	return text
}

// tables returns the names of the tables in all databases of a file, or in the selected one of a server.
func (s source) tables(ctx context.Context) (names []handles.TableName, _ error) {
	databases := []int{s.DB}
	if !s.isServer {
		databases = file.InUse(s.store)
	}
	for _, db := range databases {
		for key, err := range s.store.Select(db).Scan(ctx, store.ScanOptions{Match: untyped.KeyPattern, Batch: 1000}) {
			if err != nil {
				return nil, err
			}
			if name, _, ok := untyped.ParseKey(db, []byte(key)); ok {
				names = append(names, name)
			}
		}
	}
	slices.SortFunc(names, handles.TableName.Compare)
	return slices.Compact(names), nil
}

// parseKey encodes a key of t from the command line.
func parseKey(t *untyped.Table, text string) ([]byte, error) {
	key, err := tagged.ParseKey(t.Schema.Key, text)
	if err != nil {
		return nil, console.Usagef("invalid key: %v", err)
	}
	return key, nil
}
