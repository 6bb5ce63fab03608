package records

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/internal/table/tagged"
	"github.com/residedb/reside/internal/table/tuple"
	"github.com/residedb/reside/internal/table/untyped"
)

// A header is the first and the last line of an export. The lines between them are records; see
// [untyped.Decoder.AppendExported]. Both have the same members, so a filter that keeps one keeps the other.
type header struct {
	Table   console.Text    `json:"table"` // for the reader; an import ignores it
	Last    *bool           `json:"last"`  // nil in an export of release e8c63f24, which has no last line
	Codec   tagged.Codec    `json:"codec"`
	Counter json.RawMessage `json:"counter,omitzero"` // in the form of a key
	Schema  json.RawMessage `json:"schema"`
}

// Export writes a table to the named file as JSON Lines.
func (o *Options) Export(ctx context.Context, place, table, outFile string) error {
	return o.read(ctx, place, with(ctx, table, func(t *untyped.Table) error {
		if t.Problem != nil {
			return t.Problem
		}
		h := header{Table: console.Text(table), Codec: t.Codec, Schema: t.Schema.Encode()}
		if t.Counter != 0 {
			h.Counter = tagged.AppendKey(nil, tuple.Int, tuple.AppendInt(nil, t.Counter))
		}

		var result printed
		write := func(w io.Writer) (err error) {
			if err := h.write(w, false); err != nil {
				return err
			}
			if result, err = o.printRange(ctx, w, t.AppendExported, t, t.ByKey(), 0); err != nil {
				return err
			}
			return h.write(w, true)
		}
		var err error
		if outFile == "-" { // the console has a buffer unless it is a terminal
			err = write(o.Console)
		} else {
			err = saveBuffered(outFile, write)
		}
		return cmp.Or(err, result.err())
	}))
}

func (h header) write(w io.Writer, isLast bool) error {
	h.Last = &isLast
	line, err := console.Marshal(h)
	if err != nil {
		return err
	}
	_, err = w.Write(append(line, '\n'))
	return err
}

func saveBuffered(name string, write func(io.Writer) error) error {
	return file.Save(name, nil, func(w io.Writer) error {
		buffered := bufio.NewWriterSize(w, 64<<10)
		if err := write(buffered); err != nil {
			return err
		}
		return buffered.Flush()
	})
}

// An exportedTable is the content of a header.
type exportedTable struct {
	schema  *storage.Schema
	codec   tagged.Codec
	counter int64
	last    *bool
}

// parseHeader ignores unknown members, because a jq filter that sets a field of each record also adds one here.
func parseHeader(members []tagged.Member) (e exportedTable, err error) {
	e.codec = tagged.Msgpack
	for _, member := range members {
		switch member.Name {
		case "schema":
			e.schema, err = parseSchema(member.Value)
		case "codec":
			e.codec = tagged.Codec(tagged.Plain(member.Value))
		case "counter":
			if json.Unmarshal(tagged.Plain(member.Value), &e.counter) != nil {
				err = errors.New("its counter is not an integer")
			}
		case "last":
			if json.Unmarshal(member.Value, &e.last) != nil {
				err = errors.New(`"last" must be true or false`)
			}
		}
		if err != nil {
			return e, fmt.Errorf("the exported table: %w", err)
		}
	}
	return e, nil
}

// parseSchema is like storage.ParseSchema, but also rejects names that no program stores. Messages show them unquoted.
func parseSchema(raw []byte) (*storage.Schema, error) {
	s, err := storage.ParseSchema(raw)
	if err != nil {
		return nil, err
	}
	isValid := tuple.IsShape(s.Key) && !strings.ContainsFunc(fmt.Sprint(s.Types), unicode.IsControl)
	for _, x := range s.Indexes {
		isValid = isValid && tuple.IsShape(x.Type)
	}
	if !isValid {
		return nil, storage.ErrBadSchema
	}
	return s, nil
}
