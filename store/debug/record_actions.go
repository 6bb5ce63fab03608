package debug

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/table/untyped"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This file handles the forms of Options.ManageTables. A form is posted to the address of its record's page.

// maxRecordFormBytes has room for a record whose bytes are all percent-encoded, and whose line breaks become CRLF.
const maxRecordFormBytes = 4 * maxRecord

// typed returns t with its Go types, or nil if it is not open in this process.
func (h *Handler) typed(t *untyped.Table) handles.Table {
	return bridge.Handles(h.store).Tables.Find(t.Name)
}

// editError explains why the records of t cannot be changed. It returns "" if they can.
func (h *Handler) editError(t *untyped.Table) string {
	switch {
	case !h.opts.ManageTables:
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
	if f.Action != "save" && f.Action != "remove" && f.Action != "restore" {
		return outcome{}, errInvalidForm
	}
	t, err := h.selectedTable(ctx, r.URL.Query())
	if err != nil {
		return outcome{}, err
	}
	typed := h.typed(t)
	if typed == nil {
		return outcome{}, message(http.StatusConflict, "The record cannot be changed", h.editError(t))
	}
	old, err := selectedRecord(ctx, t, r.URL.Query())
	if err != nil {
		return outcome{}, h.explainTable(err)
	}

	switch {
	case f.Action == "restore":
		err = h.restore(ctx, t, typed, old, f.Digest)
	case digestOf(old) != f.Digest:
		err = store.ErrChanged
	case f.Action == "save":
		err = save(ctx, t, typed, old, []byte(f.Value))
	default:
		err = h.remove(ctx, t, typed, old)
	}

	o := h.recordOutcome(f, err)
	o.record = recordState{link: recordLink(t, old.Key), action: f.Action, digest: f.Digest}
	switch {
	case err != nil:
		o.record.draft = strings.ReplaceAll(f.Value, "\r\n", "\n")
	case f.Action == "restore":
		o.record.result = &f.Digest
	case f.Action == "remove":
		o.record.result = new("")
	default:
		if saved, err := selectedRecord(ctx, t, r.URL.Query()); err == nil {
			o.record.result = new(digestOf(saved))
		}
	}

	// An error may name a part of the record, so only its kind is logged.
	level := slog.LevelWarn
	if err != nil && !isUnknown(err) {
		level = asynclog.Routine
	}
	h.logAction(level, "debug page: record action",
		"action", f.Action, "table", t.Name.Name, "outcome", o.summary, "client", r.RemoteAddr)
	return o, nil
}

// A recordState is what an action leaves for the next page of its record.
type recordState struct {
	link   string  // of the record
	action string  // of the form
	digest string  // of the record that the form has shown
	draft  string  // the text of the form, if the action has failed
	result *string // the digest of the record after a successful action; nil if it is unknown
}

// about returns the state that o, which may be nil, has for r.
func (o *outcome) about(t *untyped.Table, r untyped.Record) recordState {
	if o == nil || o.record.link != recordLink(t, r.Key) {
		return recordState{}
	}
	return o.record
}

func (h *Handler) recordOutcome(f form, err error) outcome {
	const unchanged = "Nothing was changed"
	switch {
	case err == nil:
		done := map[string]string{"save": "saved", "remove": "removed", "restore": "restored"}
		return outcome{summary: "done", Title: "The record was " + done[f.Action], Done: true}
	case err == errExpired:
		return outcome{summary: "expired", Title: unchanged, Text: undoRefusal(err)}
	case undoRefusal(err) != "":
		return outcome{summary: "conflict", Title: unchanged, Text: undoRefusal(err)}
	case errors.Is(err, store.ErrChanged):
		return outcome{summary: "conflict", Title: unchanged,
			Text: "The record has changed, expired or been removed since the form was loaded."}
	case errors.As(err, new(textError)), errors.Is(err, types.ErrDecode), errors.Is(err, types.ErrEncode):
		return outcome{summary: "invalid", Title: unchanged, Text: "The record is invalid:", Cause: lineOf(err.Error())}
	case errors.Is(err, handles.ErrDuplicate):
		return outcome{summary: "duplicate", Title: unchanged, Text: "With this change,", Cause: lineOf(err.Error())}
	}
	return h.failureOf(err)
}
