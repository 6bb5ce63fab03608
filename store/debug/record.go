package debug

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode/utf16"

	"github.com/residedb/reside/internal/table/tagged"
	"github.com/residedb/reside/internal/table/untyped"
)

type recordView struct {
	buttons
	Table      tableRow
	Key        text
	Exists     bool
	ShowValues bool
	Tiles      []fact
	Pending    bool
	Note       string // why the value is not shown, or ""
	Value      text

	ReadOnly   string // why there is no form, or ""
	Token      string
	Digest     string        // of the record that the form changes; "" if it adds one
	Draft      string        // the text in the form
	HasDraft   bool          // Draft is the user's
	UndoTerms  string        // for a removal of the record
	Removals   []removalView // earlier records with the key
	Rejected   text          // the user's text after a conflict
	MaybeSaved bool          // the store has not confirmed the saving of Rejected
}

// Lines returns the height of the form's text area.
func (v *recordView) Lines() int { return min(max(strings.Count(v.Draft, "\n")+2, 6), 30) }

// HidesForm reports whether the form that adds a record is collapsed, so that it is not mistaken for the undo.
func (v *recordView) HidesForm() bool {
	return !v.HasDraft && slices.ContainsFunc(v.Removals, func(r removalView) bool { return r.CanUndo })
}

// selectedRecord reads the record of t that q selects. It may not exist.
func selectedRecord(ctx context.Context, t *untyped.Table, q url.Values) (untyped.Record, error) {
	key, err := base64.RawURLEncoding.DecodeString(q.Get("key"))
	if err != nil || len(key) == 0 || untyped.CheckSize(untyped.Record{Key: key}) != nil {
		return untyped.Record{}, badParameter("key")
	}
	found, err := t.Get(ctx, key)
	if err != nil {
		return untyped.Record{}, err
	}
	return found[0], found[0].Err
}

// digestOf identifies the value of r. It returns "" if r does not exist.
func digestOf(r untyped.Record) string {
	if !r.Exists() {
		return ""
	}
	sum := sha256.Sum256(r.Value)
	return hex.EncodeToString(sum[:])
}

// record returns the page of one record. last is the outcome of the form that has led to it, or nil. If that outcome no
// longer holds, record amends it.
func (h *Handler) record(ctx context.Context, t *untyped.Table, q url.Values, last *outcome) (*recordView, error) {
	r, err := selectedRecord(ctx, t, q)
	if err != nil {
		return nil, err
	}
	v := &recordView{
		Table: h.namedRow(t.Name), Key: clip(tagged.Plain(t.AppendKey(nil, r.Key)), maxShownKey).line(),
		Exists: r.Exists(), ShowValues: h.opts.ShowValues, Pending: t.IsPending(r), ReadOnly: h.editError(t),
		buttons: buttonsOf(q),
	}
	if v.Exists {
		v.Tiles = []fact{{"Size", formatBytes(int64(len(r.Value)))}, {"TTL", "none"}}
		if r.Deadline != 0 {
			v.Tiles[1].Value = formatTTL(r.Deadline, t.Now())
		}
	}
	if !v.ShowValues {
		return v, nil
	}

	v.Draft = textOf(t, r)
	if v.Exists && v.Draft == "" {
		v.Note = "The record is too large for this page. Use reside table get."
	}
	v.Value = text{Spans: spans([]byte(v.Draft), true)}
	if v.ReadOnly != "" {
		return v, nil
	}

	v.Token = h.newToken()
	v.Digest = digestOf(r)
	typed := h.typed(t)
	if r.Exists() {
		v.UndoTerms = undoTerms(typed, r, fmt.Sprintf("for %.0f minutes", undoPeriod.Minutes()))
	}
	state := last.about(t, r)
	if state.result != nil && *state.result != v.Digest {
		last.Done = false
		switch {
		case !r.Exists():
			last.Title += ", but has since expired or been removed"
		case state.action == "remove":
			last.Title += ", but has since been added again"
		default:
			last.Title += ", but has since been changed"
		}
	}
	v.Removals = h.removalViews(t, typed, r)
	if state.action == "restore" {
		// The form of an undo carries the removed record, which the handler may have dropped.
		isShown := slices.ContainsFunc(v.Removals, func(r removalView) bool { return r.Digest == state.digest })
		if state.draft != "" && !isShown && v.Digest != state.digest {
			value := text{Spans: spans([]byte(state.draft), true)}
			v.Removals = append(v.Removals, removalView{Value: value, Note: "To store it again, copy it into the form below."})
		}
		state.draft = ""
	}
	switch {
	case state.draft != "" && state.digest == v.Digest:
		v.Draft = state.draft
		v.HasDraft = true
	case state.draft != "": // it must not replace a record that the user has not seen
		v.Rejected = text{Spans: spans([]byte(state.draft), true)}
		v.MaybeSaved = !last.isRetryable()
	case !r.Exists():
		v.Draft = h.zeroText(t)
	}
	return v, nil
}

// zeroText returns the text of a record with the zero value of each field, or "" if the type has no fields.
func (h *Handler) zeroText(t *untyped.Table) string {
	zero := h.typed(t).Zero()
	if zero == nil {
		return ""
	}
	return indentedValue(t, zero)
}

// textOf returns the indented JSON form of r, or "" if r does not exist or is too large.
func textOf(t *untyped.Table, r untyped.Record) string {
	if !r.Exists() {
		return ""
	}
	return indentedValue(t, r.Value)
}

func indentedValue(t *untyped.Table, encoded []byte) string {
	if len(encoded) > maxRecord {
		return ""
	}
	value, _ := t.Form().Append(nil, encoded)
	indented, ok := indentRecord(value)
	if !ok {
		return ""
	}
	return string(indented)
}

// indentRecord indents compact JSON, and escapes its invisible characters. Unlike printer.json, it omits nothing, so
// that the result can be edited. ok is false if that would be longer than maxRecord.
func indentRecord(value []byte) (_ []byte, ok bool) {
	p := printer{limit: maxRecord}
	depth := 0
	inlineFrom := 0 // the depth of the outermost container that stays on one line, or 0
	for len(value) > 0 && !p.full() {
		token := value[:jsonTokenLen(value)]
		value = value[len(token):]
		switch token[0] {
		case '{', '[':
			depth++
			p.out = append(p.out, token...)
			isShort := value[0] == '}' || value[0] == ']' || (token[0] == '{' && startsWithTag(value))
			if inlineFrom == 0 && (isShort || depth > maxDepth) {
				inlineFrom = depth
			}
			p.breakLine(depth, inlineFrom)
		case '}', ']':
			p.breakLine(depth-1, inlineFrom)
			p.out = append(p.out, token...)
			if inlineFrom == depth {
				inlineFrom = 0
			}
			depth--
		case ',':
			p.write(",")
			p.breakLine(depth, inlineFrom)
		case ':':
			p.write(": ")
		default:
			p.writeVisible(token)
		}
	}
	return p.out, !p.full()
}

func startsWithTag(members []byte) bool {
	return bytes.HasPrefix(members, []byte(`"$`)) && !bytes.HasPrefix(members, []byte(`"$map"`))
}

func (p *printer) breakLine(depth, inlineFrom int) {
	if inlineFrom == 0 {
		p.newline(depth)
	}
}

// writeVisible writes a JSON token, with an escape sequence for each invisible character.
func (p *printer) writeVisible(token []byte) {
	for _, r := range string(token) {
		if isVisible(r) {
			p.write(string(r))
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			p.out = fmt.Appendf(p.out, `\u%04x`, unit)
		}
	}
}
