package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"

	"github.com/residedb/reside/internal/base/textfile"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/dump"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/table/tagged"
)

// An input is the file of an import, which is read twice. The caller must close it.
type input struct {
	name  string
	len   int64         // the number of objects
	saved spool[object] // the objects of a pipe
}

// String returns the name of in for messages.
func (in *input) String() string {
	if in.name == "-" {
		return "standard input"
	}
	return in.name
}

// scan reads the whole input, and checks that it consists of JSON objects.
func (in *input) scan(ctx context.Context, c *console.Console) error {
	f, err := file.OpenMetered(in.name, c)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	isPipe := file.IsPipe(in.name)
	for o, err := range objectsIn(ctx, f) {
		if err == nil && isPipe {
			err = in.saved.add(&o)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", in, err)
		}
		in.len++
	}
	return nil
}

// objects returns an iterator over the objects that scan has read. Each is valid until the next.
func (in *input) objects(ctx context.Context) iter.Seq2[object, error] {
	if in.saved.len > 0 {
		return in.saved.all()
	}
	return func(yield func(object, error) bool) {
		f, err := file.Open(in.name, nil)
		if err != nil {
			yield(object{}, err)
			return
		}
		defer func() { _ = f.Close() }()
		objectsIn(ctx, f)(yield)
	}
}

func (in *input) close() { in.saved.close() }

// An object is a JSON object of the input.
type object struct {
	Text []byte
	Line int
}

// objectsIn returns an iterator over the objects in text. Each is valid until the next.
func objectsIn(ctx context.Context, text io.Reader) iter.Seq2[object, error] {
	return func(yield func(object, error) bool) {
		p := dump.NewParser(textfile.NewReader(text))
		p.MaxObject = tagged.MaxLine
		for n := 0; ; n++ {
			b, line, err := p.NextObject()
			if err == io.EOF && n > 0 {
				return
			}
			err = cmp.Or(ctx.Err(), explainSyntax(line, err))
			if !yield(object{b, line}, err) || err != nil {
				return
			}
		}
	}
}

// explainSyntax completes an error of the parser, which may be nil, for an object that begins on the given line.
func explainSyntax(line int, err error) error {
	if err == nil {
		return nil
	}
	if err == io.EOF {
		return errors.New("it is empty")
	}
	if errors.As(err, new(dump.NotObjectError)) {
		return fmt.Errorf(`line %d: %w; import reads JSON Lines such as {"key":7,"value":{"Name":"Ada"}}`, line, err)
	}

	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("line %d: the input is cut short, or a record lacks its end", line)
	}

	// A missing brace is noticed in a later line.
	at := fmt.Sprintf("line %d: ", line)
	if line > 0 && !strings.HasPrefix(err.Error(), at) {
		return fmt.Errorf("%sthe record is invalid: %w", at, err)
	}
	return err
}
