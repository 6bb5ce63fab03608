package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/dump"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/table/untyped"
	"github.com/residedb/reside/store"
)

// maxFindings is the number of problems that are listed for a table, and that of warnings.
const maxFindings = 20

// A Report is the result of checking that the records and the indexes of a table agree.
type Report struct {
	Table    console.Text `json:"table"`
	Prefix   console.Text `json:"prefix,omitzero"`
	DB       int          `json:"db"`
	Records  int64        `json:"records"`
	Pending  int64        `json:"pending"` // for the index that has the most
	Problems []string     `json:"problems,omitzero"`
	Warnings []string     `json:"warnings,omitzero"`
	Remedy   string       `json:"remedy,omitzero"`
}

// String returns a line for the table, and one for each problem and warning.
func (r Report) String() string {
	text := "table " + describe(handles.TableName{DB: r.DB, Prefix: string(r.Prefix), Name: string(r.Table)}) + ": "
	switch {
	case len(r.Problems) > 0:
		text += "corrupt"
	case r.Pending > 0:
		text += fmt.Sprintf("%s, %d pending; records and indexes agree", count(r.Records, "record"), r.Pending)
	default:
		text += count(r.Records, "record") + "; records and indexes agree"
	}
	for _, problem := range r.Problems {
		text += "\n  " + problem
	}
	if r.Remedy != "" {
		text += "\n  " + r.Remedy
	}
	for _, warning := range r.Warnings {
		text += "\n  warning: " + warning
	}
	return text
}

// Verdict returns a console.AnswerError if one of the tables is corrupt.
func Verdict(reports []Report) error {
	var n int64
	for _, r := range reports {
		if len(r.Problems) > 0 {
			n++
		}
	}
	if n == 0 {
		return nil
	}
	return console.AnswerError("found " + count(n, "corrupt table"))
}

// Verify checks all tables at the given place, and prints the reports.
func (o *Options) Verify(ctx context.Context, place string) error {
	return o.read(ctx, place, func(s source) error {
		reports, err := s.verifyAll(ctx)
		if err == nil && len(reports) == 0 {
			o.Notef("no table was found")
		}
		for _, r := range reports {
			err = cmp.Or(err, o.Print(r))
		}
		return cmp.Or(err, Verdict(reports))
	})
}

// VerifyStore checks all tables of s, which is in this process.
func VerifyStore(ctx context.Context, c *console.Console, s *store.Store) ([]Report, error) {
	return source{Options: &Options{Options: dump.Options{Console: c}}, store: s}.verifyAll(ctx)
}

func (s source) verifyAll(ctx context.Context) (reports []Report, _ error) {
	names, err := s.tables(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		r := Report{Table: console.Text(name.Name), Prefix: console.Text(name.Prefix), DB: name.DB}
		err := s.verify(ctx, name, &r)
		if err == untyped.ErrNoTable { // it has just been dropped
			continue
		}
		if errors.As(err, new(untyped.CorruptionError)) {
			r.Problems = append(r.Problems, err.Error())
		} else if err != nil {
			return reports, explain(name, err)
		}
		reports = append(reports, r)
	}
	return reports, nil
}

func (s source) verify(ctx context.Context, name handles.TableName, r *Report) error {
	t, err := s.open(ctx, name)
	if err != nil {
		return err
	}
	r.Records = t.Len
	if t.Problem == untyped.ErrMigrating {
		r.Warnings = append(r.Warnings, t.Problem.Error())
	}
	members := t.Len
	for _, x := range t.Indexes {
		r.Pending = max(r.Pending, x.Pending)
		members += x.Entries + x.Pending
	}

	meter := s.Meter("checking", max(members, 1))
	defer meter.End()
	return t.Verify(ctx, func(f untyped.Finding) {
		list := &r.Warnings
		if !f.IsDuplicate {
			list = &r.Problems
			r.Remedy = fmt.Sprintf("to rebuild the indexes from the records, delete the key %q and restart the program; "+
				"import lost records from a backup", untyped.KeysOf(name)[1])
		}
		switch {
		case len(*list) == maxFindings:
			*list = append(*list, "and more")
		case len(*list) > maxFindings:
			return
		case f.Key == nil:
			*list = append(*list, f.Text)
		default:
			*list = append(*list, fmt.Sprintf("record %s: %s", t.AppendKey(nil, f.Key), f.Text))
		}
	}, meter.Add)
}
