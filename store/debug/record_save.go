package debug

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/table/tagged"
	"github.com/residedb/reside/internal/table/untyped"
)

// This file checks and stores the text of a record's form.

// A textError says why the text of a form is not a record.
type textError string

func (e textError) Error() string { return string(e) }

// save replaces the record old by the one in source, provided that old is still stored.
func save(ctx context.Context, t *untyped.Table, typed engine.Table, old untyped.Record, source []byte) error {
	if err := checkSyntax(source); err != nil {
		return err
	}
	codec := t.Codec
	var oldText []byte
	if old.Exists() {
		oldText, codec = t.Codec.AppendJSON(nil, old.Value)
	}
	value, err := codec.Encode(source)
	if err != nil {
		return textError(err.Error())
	}

	normal, err := typed.Normalize(old.Key, old.Value, value)
	if err != nil {
		// The stored types name the field, which a codec may not.
		return textError(cmp.Or(t.CheckType(codec, value), err).Error())
	}
	if len(normal) > maxRecord {
		return textError("it is larger than " + formatBytes(maxRecord))
	}
	if old.Exists() {
		normalText, _ := codec.AppendJSON(nil, normal)
		if path := omittedField(bytes.TrimSpace(source), oldText, normalText, 0); path != "" {
			return textError("the text lacks the field " + path + "; to clear it, set it to null")
		}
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

// omittedField returns the path of a field that the JSON value edited lacks, although both the old and the normalized
// value have it. Saving would silently set it to zero. It returns "" if there is none.
func omittedField(edited, old, normal []byte, depth int) string {
	if depth == maxDepth || (depth > 0 && string(edited) == "null") {
		return ""
	}
	valuesOf := func(object []byte) map[string][]byte {
		values := map[string][]byte{}
		for _, f := range tagged.Fields(object) {
			values[f.Name] = f.Value
		}
		return values
	}
	editedValues := valuesOf(edited)
	oldValues := valuesOf(old)
	for _, f := range tagged.Fields(normal) {
		if oldValues[f.Name] == nil {
			continue
		}
		if editedValues[f.Name] == nil {
			return f.Name
		}
		if inner := omittedField(editedValues[f.Name], oldValues[f.Name], f.Value, depth+1); inner != "" {
			return f.Name + "." + inner
		}
	}
	return ""
}
