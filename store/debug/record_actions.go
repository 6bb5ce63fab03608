package debug

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/table/untyped"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This file handles the forms of Options.ManageTables. A form is posted to the address of its record's page.

// maxRecordFormBytes has room for a record whose bytes are all percent-encoded, and whose line breaks become CRLF.
const maxRecordFormBytes = 4 * maxRecord

// managesTables reports whether the handler accepts the forms of records.
func (h *Handler) managesTables() bool {
	return h.opts.ManageTables && h.opts.Password != "" && h.opts.ShowValues
}

// typed returns t with its Go types, or nil if it is not open in this process.
func (h *Handler) typed(t *untyped.Table) engine.Table {
	client, _ := bridge.Target(h.store).Client()
	return client.Table(t.Name)
}

// editError explains why the records of t cannot be changed. It returns "" if they can.
func (h *Handler) editError(t *untyped.Table) string {
	switch {
	case !h.managesTables():
		return "To change records here, a program needs Options.ManageTables, Options.Password, Options.ShowKeys and " +
			"Options.ShowValues. On a server, reside table set changes them."
	case h.typed(t) == nil:
		return "The table is not open in this process, so its Go type is unknown. Use the page of a program that has " +
			"opened it, or reside table set."
	}
	return ""
}

// changeRecord runs and logs the action of f. It returns an error only if it has not tried the action.
func (h *Handler) changeRecord(ctx context.Context, r *http.Request, f form) (outcome, error) {
	if f.Action != "save" && f.Action != "remove" {
		return outcome{}, errInvalidForm
	}
	t, err := h.selectedTable(ctx, r.URL.Query())
	if err != nil {
		return outcome{}, err
	}
	typed := h.typed(t)
	if typed == nil {
		return outcome{}, message(http.StatusConflict, "Nothing was changed", h.editError(t))
	}
	old, err := selectedRecord(ctx, t, r.URL.Query())
	if err != nil {
		return outcome{}, h.explainTable(err)
	}

	err = store.ErrChanged
	if digestOf(old) == f.Digest {
		err = replace(ctx, t, typed, old, f)
	}
	o := h.recordOutcome(f, err)
	o.record = recordLink(t, old.Key)
	if err != nil && f.Action == "save" {
		o.draft = strings.ReplaceAll(f.Value, "\r\n", "\n")
		o.digest = f.Digest
	}
	if err == nil && f.Action == "remove" { // so that the user can add the record again
		o.draft = textOf(t, old)
	}

	// An error may name a part of the record, so only its kind is logged.
	level := slog.LevelWarn
	if err != nil && !errors.Is(err, engine.ErrUnknown) {
		level = asynclog.Routine
	}
	h.logAction(level, "debug page: record action",
		"action", f.Action, "table", t.Name.Name, "outcome", o.summary, "client", r.RemoteAddr)
	return o, nil
}

// A textError says why the text of a form is not a record.
type textError string

func (e textError) Error() string { return string(e) }

// replace applies the action of f to the record old, provided that it is still stored.
func replace(ctx context.Context, t *untyped.Table, typed engine.Table, old untyped.Record, f form) error {
	if f.Action == "remove" {
		return typed.Replace(ctx, old.Key, old.Value, nil)
	}

	source := []byte(f.Value)
	if !utf8.Valid(source) {
		return textError("the text is not UTF-8")
	}
	if err := json.Unmarshal(source, new(json.RawMessage)); err != nil {
		line := 1
		if syntax := new(json.SyntaxError); errors.As(err, &syntax) {
			line += bytes.Count(source[:min(max(syntax.Offset-1, 0), int64(len(source)))], []byte("\n"))
		}
		return textError(fmt.Sprintf("the text is not JSON: line %d: %v", line, err))
	}
	codec := t.Codec
	if old.Exists() {
		_, codec = t.Codec.AppendJSON(nil, old.Value)
	}
	value, err := codec.Encode(source)
	if err != nil {
		return textError(err.Error())
	}
	return typed.Replace(ctx, old.Key, old.Value, value)
}

func (h *Handler) recordOutcome(f form, err error) outcome {
	switch {
	case err == nil && f.Action == "remove":
		return outcome{summary: "done", Title: "The record was removed", Done: true}
	case err == nil:
		return outcome{summary: "done", Title: "The record was saved", Done: true}
	case errors.Is(err, store.ErrChanged):
		return outcome{summary: "conflict", Title: "Nothing was changed",
			Text: "The record has changed since the form was loaded. This page shows its current state."}
	case errors.As(err, new(textError)), errors.Is(err, types.ErrDecode), errors.Is(err, types.ErrEncode):
		return outcome{summary: "invalid", Title: "Nothing was changed", Text: "The record is invalid:", Cause: lineOf(err.Error())}
	case errors.Is(err, engine.ErrDuplicate):
		return outcome{summary: "duplicate", Title: "Nothing was changed", Text: "With this change,", Cause: lineOf(err.Error())}
	}
	return h.failureOf(err)
}
