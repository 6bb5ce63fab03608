package table

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/table/layout"
	"github.com/residedb/reside/internal/table/storage"
)

// This file compares the types of a table with those that have written its records.
//
// The stored schema has the union of the fields of all writers, and a write adds its own if they are missing. It also
// has the fingerprints of the types that Open has found to match. Such a type differs from the union only because of a
// later release, which it could not know, so its differences are never errors.

// recordTypes is what a table knows about its types.
type recordTypes struct {
	layout *layout.Layout
	flat   msgpack.Flat // a fast path for decoding; zero unless the records are in MessagePack

	acceptedFields map[msgpack.FieldName]bool // the removed fields that Options.Accept names

	fingerprint string
	accepted    []string
	matches     bool // Open has found no difference from the stored table that is not accepted

	// laterNames holds a layout once a later release has renamed a field with an alias.
	laterNames atomic.Pointer[layout.Layout]
}

func (r *recordTypes) init(record, codec reflect.Type, accept string) {
	r.layout = layout.For(record, codec)
	if r.layout.IsMsgpack() {
		r.flat = msgpack.FlatFor(record)
	}
	r.accepted = strings.Fields(strings.ReplaceAll(accept, ",", " "))
	r.acceptedFields = r.layout.AcceptedFields(r.accepted)
}

// accepts reports whether the options acknowledge p.
func (r *recordTypes) accepts(p layout.Problem) bool { return slices.Contains(r.accepted, p.Token) }

// current returns the layout with the names that later releases have given the fields.
func (r *recordTypes) current() *layout.Layout { return cmp.Or(r.laterNames.Load(), r.layout) }

// describe returns the union of stored, which may be nil, and the table's types.
func (t *table) describe(stored *layout.Description) *layout.Description {
	described := stored.Add(t.types.layout, t.key.Names())
	if !t.types.matches {
		return described
	}
	return described.WithChecked(t.types.fingerprint, t.key.Names())
}

// loadLaterNames reads the schema, for a read that has skipped it and has met a field that the record type lacks. It
// reports whether decoding the record again may find that field, because a later release has renamed it. A failure
// leaves the names as they are, and the next step reports it.
func (h handle) loadLaterNames(ctx context.Context) bool {
	c := h.beginMaintenance()
	defer c.end()
	_, _ = c.loadSchema(ctx, storage.Stale)
	return h.types.laterNames.Load() != nil
}

// checkKeyOrder returns an error if a field of the key has another position than in stored, which may be nil.
func (t *table) checkKeyOrder(stored *layout.Description) error {
	if stored == nil || stored.HasChecked(t.types.fingerprint) {
		return nil
	}
	if p, found := stored.CompareKey(t.key.Names()); found && !t.types.accepts(p) {
		return errorf(ErrSchema, "%s; %s", p.Text, p.Remedy)
	}
	return nil
}

// acceptUnreadable is the word for Options.Accept that opens a table whose records cannot be decoded.
const acceptUnreadable = "records=unreadable"

const unreadableRemedy = "restore the earlier types and codec, or add \"" + acceptUnreadable + "\" to Options.Accept " +
	"and replace or remove the records, whose keys a Range over ByKey yields"

func (r *recordTypes) acceptsUnreadable() bool { return slices.Contains(r.accepted, acceptUnreadable) }

// checkTypes returns an error if the table's types can lose data.
func (t *table) checkTypes(state *inspection) error {
	stored := state.schema.Types
	differences, undecodable := t.compareTypes(state)

	// A release that has dropped an alias has the fingerprint of the one that had it.
	dropsAlias := slices.ContainsFunc(differences, func(p layout.Problem) bool { return p.IsDroppedAlias })
	isEarlier := stored.HasChecked(t.types.fingerprint) && !dropsAlias
	hasChanged := len(differences) > 0 && !isEarlier

	// A few bad records must not keep a program from starting, unless they are the only sign of a changed type. Nor must
	// the records of a later release keep it from being rolled back.
	isUnreadable := len(undecodable) > 0 && (stored == nil || len(undecodable) == len(state.sample))
	isRollback := isEarlier && len(differences) > 0 && !stored.IsLatest(t.types.fingerprint)
	needsRepair := isUnreadable && !isRollback && !t.types.acceptsUnreadable()
	if needsRepair && !explains(differences, undecodable) {
		text := fmt.Sprintf("%d of %d sampled records cannot be read: %v", len(undecodable), len(state.sample), undecodable[0])
		differences = append(differences, layout.Problem{Text: text, Remedy: unreadableRemedy, Token: acceptUnreadable})
	}
	if hasChanged || needsRepair {
		return t.types.problemsError(differences, undecodable)
	}

	t.warnRollback(differences)
	t.types.matches = len(differences) == 0 && (stored != nil || !isUnreadable)
	return nil
}

// explains reports whether the remedies of differences also make the records readable that have the given errors.
func explains(differences []layout.Problem, undecodable []error) bool {
	hasOtherCause := func(err error) bool { return !errors.Is(err, msgpack.ErrUnknownField) }
	return len(differences) > 0 && !slices.ContainsFunc(undecodable, hasOtherCause)
}

// warnRollback logs the differences from a later release that a read may not notice.
func (t *table) warnRollback(differences []layout.Problem) {
	const message = "table: another release has written records that this one may misread"
	log := t.client.Log()
	for _, p := range differences[:min(len(differences), maxProblems)] {
		if p.IsSafe {
			continue
		}
		log.Emit(message+p.Text, slog.LevelWarn, message, "table", t.name, "problem", p.Text, "remedy", p.Remedy)
		log.FlushDefault()
	}
}

// compareTypes returns the differences from the stored types that are not accepted, and the errors of the sampled
// records that cannot be decoded.
func (t *table) compareTypes(state *inspection) (differences []layout.Problem, undecodable []error) {
	if len(state.sample) == 0 {
		return nil, nil
	}
	l := t.types.current()

	// Older versions of this package store no types, so the records themselves are compared too.
	var unknown []string
	for _, r := range state.sample {
		err := t.checkRecord(r.key, r.stored.Value)
		if err != nil {
			undecodable = append(undecodable, err)
		}
		if err == nil || errors.Is(err, msgpack.ErrUnknownField) {
			unknown = append(unknown, l.Unknown(r.stored.Value)...)
		}
	}

	if p, found := l.CompareCodec(state.schema.Types); found {
		differences = append(differences, p)
	}
	differences = append(differences, l.CompareFields(state.schema.Types, unknown)...)
	isHarmless := func(p layout.Problem) bool { return t.types.accepts(p) || (p.MayBeRenamedType && undecodable == nil) }
	return slices.DeleteFunc(differences, isHarmless), undecodable
}

// maxProblems is the number of problems that Open describes.
const maxProblems = 50

// problemsError returns an error that has a line for each problem, and wraps the first of undecodable.
func (r *recordTypes) problemsError(problems []layout.Problem, undecodable []error) error {
	var text strings.Builder
	text.WriteString("the record type can lose data:")
	words := slices.Clone(r.accepted)
	for i, p := range problems {
		if i < maxProblems {
			fmt.Fprintf(&text, "\n\t%s; %s", p.Text, p.Remedy)
		}
		words = append(words, p.Token)
	}
	if len(problems) > 1 {
		fmt.Fprintf(&text, "\n\tif all of this is intended, set Options.Accept to %q", strings.Join(words, " "))
	}

	err := errorf(ErrSchema, "%s", text.String())
	if len(undecodable) > 0 {
		return &detailedError{undecodable[0], err}
	}
	return err
}

// optionalTimeout is how long a step that serves only a later Open waits for a transaction or a failover.
const optionalTimeout = time.Second

// storeTypes adds the fingerprint of matching types to the stored schema, so that they are known even if this process
// never writes. It ignores a failure, because each write stores them too.
func (h handle) storeTypes(ctx context.Context, state *inspection) {
	if !h.types.matches || !state.schema.exists || h.readsCopy() {
		return
	}
	describe := func(s *schema, isEmpty bool) (described *layout.Description, changed bool) {
		switch {
		case s.Types == nil: // only the sample has told what is stored
			described = h.describe(nil)
		case isEmpty: // the fields of other types are in no record
			described = h.describe(s.Types.WithoutFields())
		default: // its new fields are in no record yet
			described = s.Types.WithAliases(h.types.layout).WithNotes(h.types.layout)
			described = described.WithChecked(h.types.fingerprint, h.key.Names())
		}
		return described, !reflect.DeepEqual(described, s.Types)
	}
	if _, changed := describe(state.schema, len(state.sample) == 0); !changed {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	c := h.beginMaintenance()
	defer c.end()
	_, _ = c.transact(ctx, storage.Writes|storage.Optional, checkIntact, func(tx *storage.Tx, s *schema) error {
		isEmpty := len(state.sample) == 0 && tx.Count(tx.Bounds(storage.Keys, "", "")) == 0
		if described, changed := describe(s, isEmpty); changed && s.exists {
			updated := s.Clone()
			updated.Types = described
			tx.SetSchema(updated.Encode())
		}
		return nil
	})
}
