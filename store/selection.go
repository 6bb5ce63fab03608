package store

import (
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/persist/rdb"
)

// A Selection selects keys by name and type. The zero value selects all keys.
//
// A table or a queue has keys of several types. If only some of them are selected, the store logs a warning, and an
// import does not mix them with the others of an existing table or queue.
type Selection struct {
	// Match is a glob pattern, as for Store.Keys. The default is all names.
	Match string
	// Types lists the types of values to select. The default is all types.
	Types []Type
}

// filter returns the selection as a predicate for package rdb, or nil if it selects all keys. The predicate warns once
// if it selects a part of a table or a queue.
func (s *Selection) filter(log *asynclog.Log) (func(db int, key []byte, kind rdb.Kind) bool, error) {
	for _, t := range s.Types {
		if !slices.Contains(engine.KindNames(), string(t)) {
			return nil, fmt.Errorf("%w: unknown type %q in Selection.Types", ErrOptions, t)
		}
	}
	if s.Match == "" && len(s.Types) == 0 {
		return nil, nil
	}

	selects := s.predicate()
	omitted := func(m protected.Member) bool { return !selects(0, []byte(m.Name), engine.Kind(m.Kind)) }
	var warned atomic.Bool
	return func(db int, key []byte, kind rdb.Kind) bool {
		if !selects(db, key, engine.Kind(kind)) {
			return false
		}
		if !warned.Load() && protected.Match(key, uint8(kind)) && slices.ContainsFunc(protected.GroupOf(key), omitted) {
			warned.Store(true)
			log.Emit("selection", slog.LevelWarn, "Selection has only a part of a table or a queue, which may be inconsistent",
				"remedy", "leave Types empty, and end Match with *")
		}
		return true
	}, nil
}

// predicate returns a function that reports whether a key is selected.
func (s *Selection) predicate() func(db int, key []byte, kind engine.Kind) bool {
	pattern := []byte(s.Match)
	return func(_ int, key []byte, kind engine.Kind) bool {
		if len(s.Types) > 0 && !slices.Contains(s.Types, Type(rdb.Kind(kind).String())) {
			return false
		}
		return len(pattern) == 0 || glob.Match(pattern, key)
	}
}

// mergeOptions returns the options with which an import changes only selected keys.
func (s *Selection) mergeOptions(keepExisting bool) engine.MergeOptions {
	return engine.MergeOptions{KeepExisting: keepExisting, Selected: s.predicate()}
}

// excludesUnsupported reports whether the selection excludes the named key if its type is not supported.
func (s *Selection) excludesUnsupported(name []byte) bool {
	if len(s.Types) > 0 {
		return true
	}
	return s.Match != "" && !glob.Match([]byte(s.Match), name)
}
