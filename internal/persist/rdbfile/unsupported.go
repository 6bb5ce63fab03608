package rdbfile

// This file decides whether data that Reside does not support is skipped or causes an error. The code that skips it
// is in skip.go.

import "github.com/residedb/reside/internal/effect"

// Values of Skipped.What.
const (
	WhatMemberTTL    = "a set with a member that has a TTL"
	whatLongBitmap   = "a Roaring bitmap that would be too large as a string"
	whatLongTemplate = "a hash whose template makes the data too large"
	whatNoEvict      = "the NO-EVICT flag of a key"
	keyMetadata      = "key metadata of a module"
)

// SupportedKind returns the type of a skipped key that the commands of a supported type can still change. ok is false
// for other items.
func (s Skipped) SupportedKind() (kind Kind, ok bool) {
	switch s.What {
	case WhatMemberTTL:
		return effect.Set, true
	case whatLongBitmap:
		return effect.String, true
	}
	return 0, false
}

// SkipFunc makes r call skip, instead of consulting Options.Skip, for each unsupported item that can be skipped. If
// skip returns true, the item is skipped and listed in the Report. Otherwise it causes an *UnsupportedError. Keys
// that Options.Keep or Options.Now excludes are not passed to skip. SkipFunc must be called before Next.
func (r *Reader) SkipFunc(skip func(Skipped) bool) { r.skip = skip }

// describe returns a description of the current item.
func (r *Reader) describe(what, module string) Skipped {
	return Skipped{What: what, DB: r.db, Key: string(r.key), Offset: r.at, Module: module}
}

// unsupported handles the unsupported item s, and reports whether the caller should skip it. If canSkip is true and
// the options allow skipping, it lists the item in the report; otherwise it records an *UnsupportedError.
func (r *Reader) unsupported(s Skipped, canSkip bool) bool {
	if r.in.err != nil {
		return false
	}
	skip := canSkip && r.opts.Skip
	if canSkip && r.skip != nil {
		skip = r.skip(s)
	}
	if skip {
		r.report.skipped(s)
	} else {
		r.in.fail(&UnsupportedError{r.in.name, s, canSkip})
	}
	return skip
}

// unsupportedValue skips or rejects the value of the current key, which has the unsupported type t and the
// expiration time due. module is the name that moduleOf has returned.
func (r *Reader) unsupportedValue(t valueType, module string, due int64) {
	what, canSkip := unsupportedType(t)
	skip := canSkip && r.excluded(kindUnsupported, due)
	if !skip {
		skip = r.unsupported(r.describe(what, module), canSkip)
	}
	switch {
	case !skip:
	case t == typeArray:
		r.in.skipArray()
	case t == typePathHash:
		r.in.skipPathHash()
	default:
		r.in.skipModule()
	}
}

// moduleAux skips or rejects module data that belongs to no key, such as the definitions of search indexes. Such
// data is not part of any selection of keys, so it is always skipped if Options.Keep is set.
func (r *Reader) moduleAux() {
	s := r.describe("data of a module", moduleName(r.in.count()))
	r.in.counts(2) // opcode of the "when" field, "when"
	empty := r.in.skipModule()
	switch {
	case empty && countsItsData(s.Module):
	case r.opts.Keep != nil:
		r.report.skipped(s)
	default:
		r.unsupported(s, true)
	}
}

// countsItsData reports whether the named module type is one of Redis 8 or Redis Stack whose records hold no data if
// all their numbers are 0. These modules write such a record into every file, even if they have never been used.
func countsItsData(module string) bool {
	switch module {
	case "ft_index0", "scdtype00", "GearsType", "graphdata", "TSDB-TYPE":
		return true
	}
	return false
}

// discardMeta reports whether the current key may be loaded without its metadata m. If not, it records an error.
// Optional metadata is always discarded, as by a Redis that lacks the module. Every key may have some, so the report
// lists only the first item of each class. The same holds for the NO-EVICT flag.
func (r *Reader) discardMeta(m keyMeta) bool {
	if m.noEvict && !r.blessed {
		r.blessed = true
		r.report.skipped(r.describe(whatNoEvict, ""))
	}
	if m.required != "" {
		return r.unsupported(r.describe(keyMetadata, m.required), true)
	}
	if m.optional == "" {
		return true
	}
	if r.ignoredMeta == nil {
		r.ignoredMeta = map[string]bool{}
	}
	if !r.ignoredMeta[m.optional] && len(r.ignoredMeta) < maxSkipped {
		r.ignoredMeta[m.optional] = true
		r.report.skipped(r.describe(keyMetadata, m.optional))
	}
	return true
}
