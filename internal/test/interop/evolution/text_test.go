package evolution

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/marshal"
	tablelayout "github.com/residedb/reside/internal/table/layout"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/types"
)

// This file compares Document, Struct and the codecs JSON and Text with the first oracle.

var textLayouts = []layout{asDocument, asHash, asJSON, asText, asJSONEntry, asTextEntry}

// checkText checks the outcome of storing a value, and of reading it as a t. It returns the prediction.
func checkText(t *testing.T, stored reflect.Value, later reflect.Type, l layout, o outcome) prediction {
	p, isStored := predictText(stored, later, l)
	c := checker{t, l.handle(), []prediction{p}}
	if !isStored {
		c.expect(o.writeErr != nil, "an error from the write")
		return prediction{}
	}
	c.expect(o.writeErr == nil, "no error from the write, got %v", o.writeErr)
	c.checkRead(o.got, o.readErr)
	return p
}

func TestTextAtRunTime(t *testing.T) {
	g := &generator{Rand: testenv.Rand(t, 8)}
	mustFail := map[layout]bool{}
	for i := range testenv.Long(3000, testenv.Short(400, 100)) {
		versions := g.versions(i)
		for range 4 {
			g.fitsJSON = !g.oneIn(4)
			stored := g.value(pick(g, versions...))
			later := pick(g, versions...)
			for _, l := range textLayouts {
				if l == asJSONEntry || isEmptyEntry(stored, l) { // only a handle puts JSON in an entry
					continue
				}
				p := checkText(t, stored, later, l, transfer(stored, later, l))
				mustFail[l] = mustFail[l] || p.mustFail
			}
		}
	}
	for l, ok := range mustFail {
		require.True(t, ok, "expected reads of a %s that must fail", l.handle())
	}
}

func TestTextHandles(t *testing.T) { eachPair(t, (*deployment).testText) }

func (d *deployment) testText(t *testing.T, earlier, later version) {
	for _, l := range textLayouts {
		d.fitsJSON = !d.oneIn(4)
		stored := d.value(earlier.typ)
		if isEmptyEntry(stored, l) || (l == asDocument && !d.hasJSON) {
			continue
		}
		checkText(t, stored, later.typ, l, d.transfer(t, stored, earlier, later, l))
	}
}

// An updater stores JSON, and returns what is stored after a later type has made an edit.
type updater func(stored []byte, edit func(v reflect.Value)) ([]byte, error)

// checkUpdate checks that an edit of one field takes effect, and that all other values keep their bytes.
func (g *generator) checkUpdate(t *testing.T, earlier, later reflect.Type, update updater) {
	g.fitsJSON = true
	p, _ := predictText(g.value(earlier), later, asJSON)
	c := checker{t, "Update", []prediction{p}}
	before, err := jsonOf(p.stored)
	require.NoError(t, err)

	var editedName string
	var edited []byte
	after, err := update(before, func(v reflect.Value) {
		c.checkRead(v, nil)
		editedName = g.edit(v)
		var err error
		edited, err = jsonOf(v)
		require.NoError(t, err)
	})
	if err != nil {
		c.checkRead(reflect.Value{}, err)
		return
	}
	c.subject = fmt.Sprintf("Update of %s from %s to %s", editedName, before, after)

	// A field that is stored as empty and one that is omitted are the same to the type, so compare its encodings.
	want, err := recodeJSON(edited, later)
	require.NoError(t, err)
	got, err := recodeJSON(after, later)
	c.expect(err == nil && bytes.Equal(got, want), "the value %s, got %s (%v)", want, got, err)

	erased := excludedNames(later)
	kept := jsonLeaves(t, after, "")
	for path, value := range jsonLeaves(t, before, "") {
		isWithin := func(name string) bool { return strings.Contains(path, "/"+strings.ToLower(name)+"/") }
		if !isWithin(editedName) && !slices.ContainsFunc(erased, isWithin) {
			c.expect(kept[path] == value, "%s at %s, got %s", value, path, kept[path])
		}
	}
}

// edit draws a new value for one field of the struct v, or of a struct within it. It returns the field's stored name.
func (g *generator) edit(v reflect.Value) string {
	fields := slices.DeleteFunc(flatten(v.Type(), asJSON), func(f field) bool { return f.excluded })
	f := pick(g, fields...)
	value := f.in(v)
	if inner := reflect.Indirect(value); inner.IsValid() && isStruct(inner.Type()) {
		return g.edit(inner)
	}
	value.SetZero()
	g.fill(value)
	return f.Name
}

// excludedNames returns the names and aliases of the fields within t that have the tag json:"-".
func excludedNames(t reflect.Type) (names []string) {
	t = innermost(t)
	if !isStruct(t) {
		return nil
	}
	for _, f := range flatten(t, asMap) {
		if f.excluded && f.IsExported() {
			names = append(names, f.Name, f.alias)
		}
		names = append(names, excludedNames(f.Type)...)
	}
	return names
}

// jsonLeaves returns the bytes of each scalar in text, by its path. Paths are in lower case, because encoding/json
// ignores the case of names.
func jsonLeaves(t *testing.T, text []byte, path string) map[string]string {
	children := map[string]json.RawMessage{}
	switch text[0] {
	case '{':
		require.NoError(t, json.Unmarshal(text, &children))
	case '[':
		var elements []json.RawMessage
		require.NoError(t, json.Unmarshal(text, &elements))
		for i, element := range elements {
			children[fmt.Sprint(i)] = element
		}
	default:
		return map[string]string{path + "/": string(text)}
	}
	leaves := map[string]string{}
	for name, child := range children {
		maps.Copy(leaves, jsonLeaves(t, child, path+"/"+strings.ToLower(name)))
	}
	return leaves
}

// recodeJSON decodes text as a t, and encodes the result.
func recodeJSON(text []byte, t reflect.Type) ([]byte, error) {
	v := reflect.New(t).Elem()
	if err := parseJSON(text, v, asJSON); err != nil {
		return nil, err
	}
	return jsonOf(v)
}

func TestUpdateAtRunTime(t *testing.T) {
	g := &generator{Rand: testenv.Rand(t, 9)}
	codec := reflect.TypeFor[types.JSON[any]]()
	for i := range testenv.Long(3000, testenv.Short(400, 100)) {
		versions := g.versions(i)
		for range 3 {
			later := pick(g, versions...)
			g.checkUpdate(t, pick(g, versions...), later, func(stored []byte, edit func(reflect.Value)) ([]byte, error) {
				v := reflect.New(later)
				if err := marshal.DecodeJSON(stored, v.Interface()); err != nil {
					return nil, err
				}
				edit(v.Elem())
				changed, err := marshal.AppendJSON(nil, v.Interface())
				recode := func(b []byte) ([]byte, error) { return recodeJSON(b, later) }
				return tablelayout.For(later, codec).KeepUnedited(changed, stored, recode), err
			})
		}
	}
}

func TestUpdateHandles(t *testing.T) { eachPair(t, (*deployment).testUpdate) }

func (d *deployment) testUpdate(t *testing.T, earlier, later version) {
	for _, l := range []layout{asJSON, asText} {
		d.checkUpdate(t, earlier.typ, later.typ, func(stored []byte, edit func(reflect.Value)) ([]byte, error) {
			key := d.newKey()
			raw := types.NewString[[]byte](d.store, key)
			require.NoError(t, raw.Set(t.Context(), stored))

			handle := d.handle(later, l.handle(), key)
			changeType := reflect.ValueOf(handle).MethodByName("Update").Type().In(1)
			change := reflect.MakeFunc(changeType, func(args []reflect.Value) []reflect.Value {
				edit(args[0].Elem())
				return []reflect.Value{reflect.Zero(changeType.Out(0))}
			})
			if err := d.do(t, handle, call{"Update", change.Interface()}, reflect.Zero(later.typ)).err; err != nil {
				require.ErrorIs(t, err, types.ErrDecode)
				return nil, err
			}
			after, _, err := raw.Get(t.Context())
			require.NoError(t, err)
			return after, nil
		})
	}
}
