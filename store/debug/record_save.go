package debug

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/table/untyped"
)

// This file checks and stores the text of a record's form.

// A textError says why the text of a form is not a record.
type textError string

func (e textError) Error() string { return string(e) }

// save replaces the record old by the one in source, provided that old is still stored.
func save(ctx context.Context, t *untyped.Table, typed handles.Table, old untyped.Record, source []byte) error {
	if err := checkSyntax(source); err != nil {
		return err
	}
	form := t.Form()
	codec := form.Codec
	if old.Exists() {
		_, codec = form.Append(nil, old.Value)
	}
	value, err := form.Encode(codec, source)
	if err != nil {
		return textError(err.Error())
	}

	normal, err := typed.Normalize(old.Key, old.Value, value)
	if err != nil {
		return textError(err.Error())
	}
	if len(normal) > maxRecord {
		return textError("it is larger than " + formatBytes(maxRecord))
	}
	return typed.Replace(ctx, old.Key, old.Value, normal, 0)
}

func checkSyntax(source []byte) error {
	if !utf8.Valid(source) {
		return textError("the text is not UTF-8")
	}
	err := json.Unmarshal(source, new(json.RawMessage))
	if err == nil {
		return nil
	}
	line := 1
	if syntax := new(json.SyntaxError); errors.As(err, &syntax) {
		line += bytes.Count(source[:min(max(syntax.Offset-1, 0), int64(len(source)))], []byte("\n"))
	}
	return textError(fmt.Sprintf("the text is not JSON: line %d: %v", line, err))
}
