package dump

import (
	"cmp"
	"context"
	"fmt"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/store"
)

// Get prints the value of key in database db of inFile. It prints a string unchanged and other types as JSON. If
// structs is true, it prints MessagePack maps and arrays as JSON too, and the records of a table.
func (o *Options) Get(ctx context.Context, inFile string, db int, key string, structs bool) error {
	s, err := o.Load(ctx, inFile)
	if err != nil {
		return err
	}
	defer func() { _ = s.Close() }()
	var missing error = console.AnswerError(fmt.Sprintf("key %q does not exist in database %d", key, db))
	if db >= file.NumDatabases(s) {
		return missing
	}
	l, ok, err := readHeader(ctx, db, s.Select(db), key)
	if ok && structs {
		l.Value, err = decodeTable(ctx, db, s.Select(db), key, l.Type)
	}
	if err != nil {
		return err
	}
	if l.Value != nil {
		return o.PrintRaw(l)
	}

	l, ok, err = readRecord(ctx, db, s.Select(db), key)
	if !ok {
		return cmp.Or(err, missing)
	}
	if structs && l.Type != store.JSONType {
		l.Value, err = decodeMessagePack(l.Value)
		if err != nil {
			return err
		}
	}
	return o.PrintRaw(l)
}

// String returns the record's value: the raw bytes of a string, and JSON for other types.
func (l record) String() string {
	var v text
	if l.Type == store.StringType && decode(l.Value, &v) == nil {
		return string(v)
	}
	return string(l.Value)
}

// Keys prints the keys that o selects in database db of inFile, in sorted order.
func (o *Options) Keys(ctx context.Context, inFile string, db int) error {
	s, err := o.Load(ctx, inFile)
	if err != nil {
		return err
	}
	defer func() { _ = s.Close() }()
	if db >= file.NumDatabases(s) {
		return nil
	}
	in := s.Select(db)
	keys, err := o.sorted(ctx, in)
	if err != nil {
		return err
	}
	for _, key := range keys {
		l, ok, err := readHeader(ctx, db, in, key)
		if ok {
			err = o.Print(listed{l})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// listed is a record without its value, as Keys prints it.
type listed struct{ record }

// String returns the key, quoted if necessary.
func (l listed) String() string { return console.Text(*l.Key).String() }
