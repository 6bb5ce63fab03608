package layout

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"
)

// A Part is the record, or a field, element or key within it, as a [Description] has it. A nil Part stands for a value
// that is not described. A Part is immutable.
type Part struct {
	path  string
	kinds []string
	notes []string // see Description.Notes
	outer *Part

	fields    map[string]*Part  // of a struct, by each name that is decoded
	newNames  map[string]string // of a struct: the name of each renamed field, by its alias
	key, elem *Part             // of a map; a list has only elem

	// mayLackFields reports that the description has reached maxPaths, so a name that it lacks may be valid.
	mayLackFields bool
}

// root returns the tree of the parts in d, or nil if d has none.
func (d *Description) root() *Part {
	parts := map[string]*Part{}

	// A path sorts after that of the part which contains it.
	for _, path := range slices.Sorted(maps.Keys(d.Fields)) {
		p := &Part{
			path: path, kinds: strings.Split(d.Fields[path], "|"), notes: strings.Split(d.Notes[path], "|"),
			mayLackFields: len(d.Fields) >= maxPaths,
		}
		parts[path] = p
		all := steps(path)
		if len(all) == 0 {
			continue
		}
		step := all[len(all)-1]
		p.outer = parts[strings.TrimSuffix(strings.TrimSuffix(path, step), ".")]
		if p.outer != nil && p.outer != p {
			p.outer.add(step, p, d.Aliases[path])
		}
	}
	return parts[""]
}

// add makes inner the part of p at the given step. alias is its earlier name, or "".
func (p *Part) add(step string, inner *Part, alias string) {
	switch step {
	case elemStep:
		p.elem = inner
		return
	case keyStep:
		p.key = inner
		return
	}
	if p.fields == nil {
		p.fields = map[string]*Part{}
		p.newNames = map[string]string{}
	}
	name := string(unescape(step))
	p.fields[name] = inner
	if alias == "" {
		return
	}
	oldName := string(unescape(alias))
	p.newNames[oldName] = name
	if p.fields[oldName] == nil {
		p.fields[oldName] = inner
	}
}

// A Class is what all the kinds of a part have in common.
type Class int

// The classes.
const (
	Opaque  Class = iota // the part is not described, has marshal methods, or has kinds of several classes
	Integer              // of any size
	Float                // of any size
	Time
	Other // Reside or package json decodes it
)

// Class returns the class of p.
func (p *Part) Class() Class {
	if p == nil || p.hasNote(noteNumber) {
		return Opaque
	}
	class := classOf(p.kinds[0])
	if slices.ContainsFunc(p.kinds, func(kind string) bool { return classOf(kind) != class }) {
		return Opaque
	}
	return class
}

func classOf(kind string) Class {
	switch name, _, _ := splitKind(kind); name {
	case "int", "uint":
		return Integer
	case "float":
		return Float
	case kindTime:
		return Time
	case codecMsgpack, codecJSON:
		return Opaque
	}
	return Other
}

// splitKind splits a kind such as "int32", "array4", "text:Addr" or "struct:Name+Email".
func splitKind(kind string) (name string, size int, detail string) {
	kind, detail, _ = strings.Cut(kind, ":")
	name = strings.TrimRight(kind, "0123456789")
	for _, digit := range []byte(kind[len(name):]) {
		size = 10*size + int(digit-'0')
	}
	return name, size, detail
}

func (p *Part) hasNote(note string) bool { return slices.Contains(p.notes, note) }

// Member returns the part for the member with the given name, if the value of p is a map or a struct.
func (p *Part) Member(name string) *Part {
	if p.Class() != Other || p.fields == nil {
		return p.Elem()
	}
	if p.elem != nil { // it has been both
		return nil
	}
	return p.fields[name]
}

// Elem returns the part for the elements of a list, or for the values of a map.
func (p *Part) Elem() *Part {
	switch {
	case p.Class() != Other || p.fields != nil:
		return nil
	case slices.Equal(p.kinds, []string{kindAny}):
		return p
	case slices.Contains(p.kinds, kindAny):
		return nil
	}
	return p.elem
}

// describingPart returns the part that has the fields of the struct p, whose value has the given entries. That is p,
// unless its type occurs within itself, where it is not described again. The result is then the nearest outer struct
// that has all those names, or else the nearest one. It is nil if the fields are unknown.
func (p *Part) describingPart(kind string, entries iter.Seq[entry]) (nearest *Part) {
	if p.fields != nil {
		return p
	}
	if p.mayLackFields {
		return nil
	}
	for outer := p.outer; outer != nil; outer = outer.outer {
		if outer.fields == nil || !slices.Contains(outer.kinds, kind) {
			continue
		}
		if outer.hasFields(entries) {
			return outer
		}
		if nearest == nil {
			nearest = outer
		}
	}
	return nearest
}

// hasFields reports whether the struct p has the names of all entries.
func (p *Part) hasFields(entries iter.Seq[entry]) bool {
	for e := range entries {
		if p.fields[string(e.name)] == nil {
			return false
		}
	}
	return true
}

// newName returns the latest name of the field of the struct p that has the given name.
func (p *Part) newName(name []byte) string { return cmp.Or(p.newNames[string(name)], string(name)) }

// elemPart returns the part for the elements of the list or map p. If its type occurs within itself, that is the
// element of the nearest outer part of the same kind.
func (p *Part) elemPart(kind string) *Part {
	if p.elem != nil || p.mayLackFields {
		return p.elem
	}
	for outer := p.outer; outer != nil; outer = outer.outer {
		if outer.elem != nil && slices.Contains(outer.kinds, kind) {
			return outer.elem
		}
	}
	return nil
}
