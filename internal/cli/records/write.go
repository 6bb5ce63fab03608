package records

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/table/tagged"
	"github.com/residedb/reside/internal/table/untyped"
)

// Allow holds the flags that permit writes with side effects.
type Allow struct {
	Duplicates bool // a unique index cannot be enforced
	Pending    bool // more than maxPending records may be pending
	Mismatch   bool // a record need not fit the stored types
	Replace    bool // a record replaces the stored one as a whole, also the fields that it lacks, and later changes
}

// maxPending is the number of pending records up to which a query of package table needs no write.
const maxPending = 256

const replaceHint = " (to replace the whole record, use --replace)"

// check returns an error if r needs a flag that is not set to replace old, which may not exist. isKnown reports the
// tokens of mismatches that need none, and may be nil.
func (a Allow) check(t *untyped.Table, old, r untyped.Record, isKnown func(token string) bool) error {
	if !a.Mismatch {
		if err := t.Check(old, r, isKnown); err != nil {
			return fmt.Errorf("%w (to write it anyway, use --allow-mismatch)", err)
		}
	}
	if !a.Replace {
		if err := t.CheckOmitted(old, r); err != nil {
			return fmt.Errorf("%w"+replaceHint, err)
		}
	}
	return nil
}

// addPending counts the replacement of old, which may not exist, in the indexes of t.
func addPending(t *untyped.Table, old untyped.Record) {
	for i := range t.Indexes {
		if x := &t.Indexes[i]; !old.Entries.IsPending(x.Section) {
			x.Pending++
		}
	}
}

// checkIndexes returns an error if writes that addPending has counted need a flag that is not set.
func (a Allow) checkIndexes(t *untyped.Table) error {
	var unique, behind string
	for _, x := range t.Indexes {
		if x.Unique && !a.Duplicates && unique == "" {
			unique = fmt.Sprintf("\n  the unique index %q cannot be checked without the program's code; "+
				"if no other record has the value, use --allow-duplicates", x.Name)
		}
		if x.Pending > maxPending && !a.Pending && behind == "" {
			behind = fmt.Sprintf("\n  %d records would be pending for the index %q, so that queries on it wait until the "+
				"program has indexed them, and fail on a replica; to accept that, use --allow-pending", x.Pending, x.Name)
		}
	}
	if unique+behind == "" {
		return nil
	}
	return console.UsageError("nothing was changed:" + unique + behind)
}

// Set changes the members of a record that the JSON text valueText has or, if allow.Replace is set, stores that as the
// whole record. It keeps the record's TTL, and prints the result.
func (o *Options) Set(ctx context.Context, place, table, keyText, valueText string, allow Allow) error {
	if err := json.Unmarshal([]byte(valueText), new(json.RawMessage)); err != nil {
		return console.Usagef(`the value is not JSON, such as '{"Name":"Ada"}': %v`, err)
	}
	if !utf8.ValidString(valueText) {
		return console.UsageError("the value is not UTF-8")
	}

	return o.writeOne(ctx, place, table, keyText, func(t *untyped.Table, key []byte) (untyped.Record, error) {
		result := untyped.Record{Key: key}
		change := func(old untyped.Record) (_ []byte, err error) {
			result.Deadline = old.Deadline
			result.Value, err = changeValue(t, old, []byte(valueText), allow)
			return result.Value, err
		}

		// A dry run finds the user's mistakes before the flags that they would not need.
		found, err := t.Get(ctx, key)
		if err != nil {
			return result, err
		}
		if _, err := change(found[0]); err != nil {
			return result, err
		}
		addPending(t, found[0])
		if err := allow.checkIndexes(t); err != nil {
			return result, err
		}
		err = t.Update(ctx, key, change)
		return result, err
	})
}

// changeValue returns the encoded value that Set stores instead of old.
func changeValue(t *untyped.Table, old untyped.Record, patch []byte, allow Allow) ([]byte, error) {
	if old.Err != nil {
		return nil, old.Err
	}
	form := t.Form()
	text := patch
	codec := form.Codec
	if !allow.Replace {
		var err error
		if text, codec, err = applyPatch(form, old, patch); err != nil {
			return nil, err
		}
	}

	value, err := form.Encode(codec, text)
	if err != nil {
		return nil, console.Usagef("invalid value: %v", err)
	}
	if err := allow.check(t, old, untyped.Record{Key: old.Key, Value: value}, nil); err != nil {
		return nil, console.Usagef("invalid value: %v", err)
	}
	return value, nil
}

// applyPatch returns the text of old with the members of patch, and the codec of that text.
func applyPatch(form tagged.Form, old untyped.Record, patch []byte) ([]byte, tagged.Codec, error) {
	if !old.Exists() {
		return nil, "", console.AnswerError("the record does not exist; to create it, use --replace")
	}
	current, codec := form.Append(nil, old.Value)
	if tagged.Fields(current) != nil && !bytes.HasPrefix(bytes.TrimSpace(patch), []byte("{")) {
		return nil, "", console.UsageError("the value is not a JSON object; to replace the whole record, use --replace")
	}
	merged, err := tagged.Merge(current, patch)
	if err != nil {
		return nil, "", console.Usagef("invalid value: %v", err)
	}
	return merged, codec, nil
}

// Remove removes a record, and prints it.
func (o *Options) Remove(ctx context.Context, place, table, keyText string) error {
	return o.writeOne(ctx, place, table, keyText, func(t *untyped.Table, key []byte) (untyped.Record, error) {
		return t.Remove(ctx, key)
	})
}

// writeOne calls change with a table and an encoded key. It prints the resulting record once the change is durable.
func (o *Options) writeOne(
	ctx context.Context, place, table, keyText string, change func(*untyped.Table, []byte) (untyped.Record, error),
) error {
	var show func() error
	err := o.write(ctx, place, false, with(ctx, table, func(t *untyped.Table) error {
		key, err := parseKey(t, keyText)
		if err != nil {
			return err
		}
		if err := untyped.CheckSize(untyped.Record{Key: key}); err != nil {
			return err
		}
		r, err := change(t, key)
		show = func() error { return printRecord(o.Console, t.AppendLine, r) }
		return err
	}))
	if err != nil {
		return err
	}
	return show()
}
