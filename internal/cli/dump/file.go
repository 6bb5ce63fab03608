package dump

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/textfile"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/datadir"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/persist/rdbfile"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/aof"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
)

// Load reads a file or a directory into an in-memory store. Unless the input is a pipe, the store has only as many
// databases as it needs.
func (o *Options) Load(ctx context.Context, name string) (*store.Store, error) {
	if datadir.IsStore(name) || datadir.Has(name, datadir.LockName) {
		v, err := datadir.Open(ctx, name, o.Console)
		if err != nil {
			return nil, err
		}
		defer v.Close()
		return v.Load(ctx)
	}
	if err := datadir.CheckAOF(name); err != nil {
		return nil, err
	}
	if o.Databases > 0 || file.IsPipe(name) {
		return o.load(ctx, name, cmp.Or(o.Databases, file.MaxDatabases))
	}
	return file.OpenSized(ctx, func(databases int) (*store.Store, error) {
		try := *o
		if databases == file.MaxDatabases {
			try.Console = &console.Console{Err: io.Discard} // this pass only counts the databases
		}
		return try.load(ctx, name, databases)
	})
}

// load reads a file into a new in-memory store with the given number of databases.
func (o *Options) load(ctx context.Context, name string, databases int) (*store.Store, error) {
	s := store.New(store.Options{Databases: databases, Logger: asynclog.PanicsOnly})
	if err := o.Read(ctx, s, name); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Read reads a file in any supported format, or a Redis AOF directory, into the empty store s.
func (o *Options) Read(ctx context.Context, s *store.Store, name string) error {
	read := o.readFile
	if file.IsDir(name) {
		read = o.importLog
	}
	err := read(ctx, s, name)
	var unsupported *rdb.UnsupportedError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, store.ErrDB):
		err = fmt.Errorf("%w (set the number of databases with --databases)", err)
	case o.Skip:
	case errors.Is(err, aof.ErrUnknown), errors.As(err, &unsupported) && unsupported.CanSkip:
		err = fmt.Errorf("%w (leave it out with --skip)", err)
	}
	return fmt.Errorf("%s: %w", name, err)
}

// isLog reports whether the input is a Redis AOF, judging by its name or its first bytes.
func isLog(name string, in *file.Input) bool {
	head, _ := in.Peek(1 << 10)
	if ext := filepath.Ext(file.TrimCompressionExt(name)); ext == ".aof" || ext == ".manifest" || isCommand(head) {
		return true
	}
	r, err := rdbfile.NewReader(bytes.NewReader(head), rdbfile.Options{Follows: true})
	return err == nil && r.Report().Aux["aof-preamble"] == "1" // an RDB preamble followed by commands
}

// errUnknown is returned for a file whose format is not recognized.
var errUnknown = errors.New("unknown file format: not RDB, AOF, a Reside backup or JSON in UTF-8")

// readFile detects the format of the named file and reads it into s.
func (o *Options) readFile(ctx context.Context, s *store.Store, name string) error {
	in, err := file.OpenMetered(name, o.Console)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	if isLog(name, in) {
		return in.OnDisk(name, func(path string) error { return o.importLog(ctx, s, path) })
	}
	begin, err := in.Peek(6)
	switch {
	case len(begin) == 0 && err == io.EOF:
		return errEmpty
	case err != nil && err != io.EOF:
		return err
	case string(begin) == "RSNAP\n":
		return s.Restore(ctx, in)
	case rdbfile.Begins(begin):
		err := o.importDump(ctx, s, in)
		if at := new(persist.CorruptionError); errors.As(err, &at) && hasCommandAt(name, at.Offset) {
			return o.rereadAsLog(ctx, s, name)
		}
		return err
	}
	return o.readText(ctx, s, in)
}

// hasCommandAt reports whether an AOF command or annotation begins at the given offset of the named file, after
// decompression. It reports false for a pipe, which cannot be read again.
func hasCommandAt(name string, offset int64) bool {
	if file.IsPipe(name) {
		return false
	}
	in, err := file.Open(name, nil)
	if err != nil {
		return false
	}
	defer func() { _ = in.Close() }()
	_, _ = io.CopyN(io.Discard, in, offset) // after an error, Peek returns nothing
	head, _ := in.Peek(len("#TS:"))
	return isCommand(head)
}

// isCommand reports whether head is the beginning of an AOF command or annotation.
func isCommand(head []byte) bool {
	return bytes.HasPrefix(head, []byte("*")) || bytes.HasPrefix(head, []byte("#TS:"))
}

// rereadAsLog reads the named file, whose RDB data has turned out to be the preamble of an AOF, into s.
func (o *Options) rereadAsLog(ctx context.Context, s *store.Store, name string) error {
	in, err := file.Open(name, nil)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	return in.OnDisk(name, func(path string) error { return o.importLog(ctx, s, path) })
}

// errEmpty is returned for an empty input. That usually means that the program which wrote it failed, because even
// a store without keys produces a non-empty file.
var errEmpty = errors.New("file is empty")

// readText reads JSON into s. It returns errUnknown if the input does not look like JSON.
func (o *Options) readText(ctx context.Context, s *store.Store, in *file.Input) error {
	text := bufio.NewReader(textfile.NewReader(in))
	begin, err := text.Peek(text.Size())
	begin = bytes.TrimLeft(begin, " \t\r\n")
	switch {
	case len(begin) > 0 && begin[0] != '{' && begin[0] != '[':
		return errUnknown
	case len(begin) == 0 && err == io.EOF:
		return errEmpty
	}
	return o.readLines(ctx, s, text)
}
