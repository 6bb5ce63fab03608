package evolution

import (
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/types/table"
)

// This file is the second oracle: no write or read fails after changes that "Changing a type" in types/README.md calls
// safe. It does not use the predictions of the first, and it identifies a field by its number instead of its name.

// safeChanges are those that need no step, or include their steps. isSafe has the exceptions.
var safeChanges = []change{
	add, addOptional, reorder, widen, makePointer, renameInGo, renameWithAlias, remove, exclude, replaceNamed,
	replaceKind, addPartial,
}

// safeLayouts are those that the guide covers, apart from tables.
var safeLayouts = []layout{asMap, asEntry, asDocument, asHash}

// isSafe reports whether the guide promises that the struct later reads the values of earlier.
func isSafe(earlier, later reflect.Type, l layout) bool {
	if l == asHash && (!fitsHash(earlier) || !fitsHash(later)) {
		return false
	}
	return lostField(earlier) == "" && lostField(later) == "" && isSafeStruct(earlier, later, l)
}

func storedFields(t reflect.Type, l layout) []field {
	return slices.DeleteFunc(flatten(t, l), func(f field) bool { return f.excluded })
}

// counterpart returns the one of fields that is another version of f.
func counterpart(f field, fields []field) (_ field, ok bool) {
	i := slices.IndexFunc(fields, func(other field) bool { return other.was(f.Name) })
	if i < 0 {
		return field{}, false
	}
	return fields[i], true
}

// namesRemoved reports whether the struct t names a removed field, by an alias or by keeping it with the tag "-".
func namesRemoved(t reflect.Type, name string, l layout) bool {
	return !l.isJSON() && slices.ContainsFunc(flatten(t, l), func(f field) bool { return f.excluded && f.knows(name) })
}

// within returns the layout of a struct that is in a field.
func (l layout) within() layout {
	if l == asEntry {
		return asMap
	}
	return l
}

func isSafeStruct(earlier, later reflect.Type, l layout) bool {
	before := storedFields(earlier, l)
	after := storedFields(later, l)
	var removed []field
	for _, old := range before {
		f, isKept := counterpart(old, after)
		if isKept && !isSafeField(old, f, l) {
			return false
		}
		if !isKept && !namesRemoved(later, old.Name, l) {
			removed = append(removed, old)
		}
	}
	for _, f := range after {
		_, isKept := counterpart(f, before)
		if !isKept && slices.ContainsFunc(removed, func(old field) bool { return needsStep(old, f, l) }) {
			return false
		}
	}
	return true
}

// needsStep reports whether a type that has added a field must name one that it has removed.
func needsStep(removed, added field, l layout) bool {
	switch {
	case l == asHash, l == asRecord: // a Struct ignores other fields, and a table has Accept
		return false
	case added.omitEmpty, l == asDocument && added.name != "":
		return false
	case removed.Type == stringType && added.Type == boolType:
		return false
	case removed.Type == boolType && added.Type == stringType:
		return l == asEntry
	}
	return true
}

func isSafeField(old, f field, l layout) bool {
	isRollback := l == asRecord && old.alias == f.Name
	if (!f.knows(old.Name) && !isRollback) || f.omitEmpty != old.omitEmpty {
		return false
	}
	if l == asEntry && isText(old.Type) && f.Type.Kind() == reflect.Pointer {
		return false
	}
	return isSafeType(old.Type, f.Type, l.within())
}

func isSafeType(old, t reflect.Type, l layout) bool {
	switch {
	case isStruct(old) && isStruct(t):
		return isSafeStruct(old, t, l)
	case t.Kind() == reflect.Pointer && old.Kind() != reflect.Pointer:
		return old != anyType && isSafeType(old, t.Elem(), l)
	case hasElem(old): // bytes are another kind than a list of wider numbers
		return isSameKind(old, t) && isSafeType(old.Elem(), t.Elem(), l)
	}
	return old == t || slices.Contains(widerTypes(old), t)
}

// A carrier builds the value that a read must return after safe changes.
type carrier struct {
	*testing.T
	isExempt bool // the guide lets the read of this value fail
}

// carry sets the zero value to to from.
func (c *carrier) carry(from, to reflect.Value, l layout) {
	switch t := to.Type(); {
	case isNil(from):
	case t == anyType && l == asDocument:
		text, err := jsonOf(from)
		require.NoError(c, err)
		require.NoError(c, parseJSON(text, to, l))
	case t.Kind() == reflect.Pointer:
		to.Set(reflect.New(t.Elem()))
		c.carry(reflect.Indirect(from), to.Elem(), l)
	case isStruct(t):
		c.carryStruct(from, to, l)
	case t.Kind() == reflect.Map:
		to.Set(reflect.MakeMap(t))
		for key, elem := range from.Seq2() {
			carried := reflect.New(t.Elem()).Elem()
			c.carry(elem, carried, l)
			to.SetMapIndex(key, carried)
		}
	case hasElem(t):
		if t.Kind() == reflect.Slice {
			to.Set(reflect.MakeSlice(t, from.Len(), from.Len()))
		}
		for i := range from.Len() {
			c.carry(from.Index(i), to.Index(i), l)
		}
	default:
		to.Set(from.Convert(t))
	}
}

func (c *carrier) carryStruct(from, to reflect.Value, l layout) {
	stored := written(from, l)
	fields := storedFields(to.Type(), l)
	hasKnown := false
	for _, old := range storedFields(from.Type(), l) {
		value, isStored := stored[old.Name]
		if !isStored {
			continue
		}
		f, isKept := counterpart(old, fields)
		if isKept {
			c.carry(value, f.in(to), l.within())
		}
		if !isKept && l == asEntry && old.Type == stringType && isTrue(value.String()) { // it may be a renamed bool
			c.isExempt = c.isExempt || (!namesRemoved(to.Type(), old.Name, l) && addsBool(from.Type(), to.Type()))
		}
		hasKnown = hasKnown || isKept || namesRemoved(to.Type(), old.Name, l)
	}
	if len(stored) > 0 && !hasKnown && l != asHash {
		c.isExempt = true
	}
}

// addsBool reports whether a stream entry of the type later has a bool that one of earlier lacks.
func addsBool(earlier, later reflect.Type) bool {
	return slices.ContainsFunc(storedFields(later, asEntry), func(f field) bool {
		_, isKept := counterpart(f, storedFields(earlier, asEntry))
		return !isKept && f.Type == boolType && !f.omitEmpty
	})
}

// safeChecker draws a value of earlier. Its checker permits only that value, as later has it. ok is false if the value
// cannot be stored, or the guide makes an exception for it.
func (g *generator) safeChecker(t *testing.T, earlier, later reflect.Type, l layout) (_ checker, ok bool) {
	g.fitsJSON = l == asDocument
	p := prediction{stored: g.value(earlier), want: reflect.New(later).Elem()}
	c := carrier{T: t}
	c.carry(p.stored, p.want, l)
	lacksFields := (l == asEntry || l == asHash) && len(written(p.stored, l)) == 0
	return checker{t, "safe change of a " + l.handle(), []prediction{p}}, !c.isExempt && !lacksFields
}

func (c checker) checkSuccess(o outcome) {
	c.Helper()
	c.expect(o.writeErr == nil, "no error from the write, got %v", o.writeErr)
	c.checkRead(o.got, o.readErr)
}

func TestSafeChangesAtRunTime(t *testing.T) {
	g := &generator{Rand: testenv.Rand(t, 10)}
	checked := map[change]bool{}
	check := func(earlier, later reflect.Type) (isChecked bool) {
		for _, l := range safeLayouts {
			if !isSafe(earlier, later, l) {
				continue
			}
			if c, ok := g.safeChecker(t, earlier, later, l); ok {
				c.checkSuccess(transfer(c.predictions[0].stored, later, l))
				isChecked = true
			}
		}
		return isChecked
	}
	for i := range testenv.Long(1500, testenv.Short(300, 60)) {
		g.fields = 0
		versions := []reflect.Type{g.root(i)}
		for range 4 {
			c := pick(g, safeChanges...)
			previous := versions[len(versions)-1]
			latest := g.change(previous, c)
			versions = append(versions, latest)
			for _, earlier := range versions {
				if check(earlier, latest) && earlier == previous && latest != previous {
					checked[c] = true
				}
			}
			check(latest, previous) // some changes allow a rollback
		}
	}
	require.Len(t, checked, len(safeChanges), "expected a read after each kind of change")
}

func TestSafeChangesInHandles(t *testing.T) {
	for _, versions := range pool {
		require.True(t, isSafe(versions[0].typ, versions[len(versions)-1].typ, asRecord), "expected a safe chain")
	}
	eachDeployment(t, func(t *testing.T, d *deployment) {
		for range testenv.Long(10, 1) {
			for earlier, later := range pairs() {
				if d.hasJSON || d.oneIn(testenv.Short(1, 5)) { // a round trip to Redis is slow
					d.testSafeHandles(t, earlier, later)
					d.testSafeTable(t, earlier, later)
				}
			}
		}
	})
}

func (d *deployment) testSafeHandles(t *testing.T, earlier, later version) {
	for _, l := range safeLayouts {
		if !isSafe(earlier.typ, later.typ, l) || (l == asDocument && !d.hasJSON) {
			continue
		}
		if c, ok := d.safeChecker(t, earlier.typ, later.typ, l); ok {
			c.checkSuccess(d.transfer(t, c.predictions[0].stored, earlier, later, l))
		}
	}
}

// acceptPattern matches the words that an error of table.Open says to add to Options.Accept.
var acceptPattern = regexp.MustCompile(`(?:add|set Options.Accept to) "([^"]+)"(?: to Options.Accept|$)`)

// testSafeTable checks that a table opens once its removed fields are accepted, and that it can be rolled back.
func (d *deployment) testSafeTable(t *testing.T, earlier, later version) {
	if !isSafe(earlier.typ, later.typ, asRecord) {
		return
	}
	c, ok := d.safeChecker(t, earlier.typ, later.typ, asRecord)
	if !ok {
		return
	}
	p := c.predictions[0]
	name := d.newKey()
	writer, err := earlier.table(t.Context(), d.store, name, "")
	c.expect(err == nil, "no error from the first Open, got %v", err)
	err = d.do(t, writer, call{"Set", 0, theValue}, p.stored).err
	c.expect(err == nil, "no error from Set, got %v", err)

	var accepted []string
	reader, err := later.table(t.Context(), d.store, name, "")
	for errors.Is(err, table.ErrSchema) {
		matches := acceptPattern.FindAllStringSubmatch(err.Error(), -1)
		c.expect(matches != nil, "an error that names a word to accept, got %v", err)
		for word := range strings.FieldsSeq(matches[len(matches)-1][1]) {
			isRemoved := slices.Contains(removedFields(earlier.typ, later.typ), word[strings.LastIndex(word, ".")+1:])
			c.expect(isRemoved && !slices.Contains(accepted, word), "only removed fields to need Accept, got %v", err)
			accepted = append(accepted, word)
		}
		reader, err = later.table(t.Context(), d.store, name, strings.Join(accepted, " "))
	}
	c.expect(err == nil, "no error from Open, got %v", err)
	c.checkResult(d.do(t, reader, call{"Get", 0}, p.want), 1)
	err = d.do(t, reader, call{"Set", 1, theValue}, p.want).err
	c.expect(err == nil, "no error from Set with the later type, got %v", err)

	_, err = earlier.table(t.Context(), d.store, name, "")
	c.expect(err == nil, "no error from a rollback, got %v", err)
}

// removedFields returns the stored names of the fields within earlier that later neither has nor names.
func removedFields(earlier, later reflect.Type) (names []string) {
	earlier = innermost(earlier)
	later = innermost(later)
	if !isStruct(earlier) {
		return nil
	}
	for _, old := range storedFields(earlier, asRecord) {
		if f, isKept := counterpart(old, storedFields(later, asRecord)); isKept {
			names = append(names, removedFields(old.Type, f.Type)...)
		} else if !namesRemoved(later, old.Name, asRecord) {
			names = append(names, old.Name)
		}
	}
	return names
}
