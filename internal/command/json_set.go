package command

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/ds/jsondoc"
	"github.com/residedb/reside/internal/ds/jsondoc/jsonpath"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/event"
)

// The definitions of the commands that set and delete values of any type.
var (
	JSONSet = defineJSON("json.set", "Sets the values at a path in a JSON document, or creates a document.",
		Write|DenyOOM, (*JSONArgs).set, jsonSet, &jsonOK)
	JSONMSet = define(jsonInfo("json.mset", Write|DenyOOM, "Sets values in several JSON documents atomically."),
		(*JSONArgs).mset, jsonMSet, &jsonOK)
	JSONMerge = defineJSON("json.merge", "Applies a JSON merge patch to the values at a path.",
		Write|DenyOOM, (*JSONArgs).pathAndValue, jsonMerge, &jsonOK)
	JSONDel = defineJSON("json.del", "Deletes the values at a path in a JSON document.",
		Write, (*JSONArgs).optionalPath, jsonDel, &jsonCount)
	JSONForget = defineJSON("json.forget", "Is another name for JSON.DEL.",
		Write, (*JSONArgs).optionalPath, jsonDel, &jsonCount)
	JSONClear = defineJSON("json.clear", "Empties the arrays and objects at a path, and sets the numbers to 0.",
		Write, (*JSONArgs).optionalPath, jsonClear, &jsonCount)
)

// The values of JSONArgs.Condition.
const (
	JSONIfMissing = 1 + iota // NX
	JSONIfExists             // XX
)

var (
	errJSONRoot = error(arg.Error{Code: "ERR", Text: "new objects must be created at the root", Kind: ErrJSONPath,
		Message: "JSON document does not exist; set its root first"})
	errJSONStatic = error(arg.Error{Code: "Err", Text: "wrong static path", Kind: ErrJSONPath,
		Message: "JSON path has no match, and only a path of names and indexes can add a member"})
	errJSONIndex = error(arg.Error{Code: "ERR", Text: "array index out of range", Kind: ErrJSONPath,
		Message: "JSON path has an array index that is out of range"})
	errMSetArity = arg.ErrArity("json.mset")
)

func (a *JSONArgs) set(w *arg.Walker) {
	a.pathAndValue(w)
	for w.Options() {
		w.Choice("condition", &a.Condition, "NX", "XX")
		if w.Option("FPHA", new(bool)) { // a hint for storing arrays with less precision, which is ignored
			w.Word("type", new(uint8), "BF16", "FP16", "FP32", "FP64")
		}
	}
}

func jsonSet(tx *engine.Tx, a JSONArgs) (JSONResult, error) { return a.store(tx, event.JSONSet) }

func jsonMerge(tx *engine.Tx, a JSONArgs) (JSONResult, error) { return a.store(tx, event.JSONMerge) }

// store implements JSON.SET or JSON.MERGE, according to the event name.
func (a *JSONArgs) store(tx *engine.Tx, name event.Name) (r JSONResult, err error) {
	p, err := planJSON(tx, a.Key)
	if err == nil {
		r.Exists, err = p.store(tx, a.Path, a.Value, a.Condition, name == event.JSONMerge)
	}
	if err != nil {
		return r, err
	}
	return r, p.commit(tx, name)
}

// store plans setting the matches of a path to the value in text, or merging that value into them. If there is no
// match, it adds a member. It reports whether the condition held and the path led anywhere.
func (p *jsonPlan) store(tx *engine.Tx, pathText, text []byte, condition uint8, merge bool) (ok bool, err error) {
	value, err := parseJSON(tx, text)
	if err != nil {
		return false, err
	}
	path, err := parseJSONPath(pathText)
	switch {
	case err != nil, !p.exists && condition == JSONIfExists:
		return false, err
	case !p.exists && !path.IsRoot():
		return false, errJSONRoot
	case !p.exists:
		return true, p.put(nil, value)
	}
	matches, err := p.locate(&path)
	switch {
	case err != nil, len(matches) == 0 && condition == JSONIfExists:
		return false, err
	case len(matches) == 0:
		return p.addMember(&path, value)
	case condition == JSONIfMissing && !path.Singular():
		return false, errJSONStatic
	case condition == JSONIfMissing:
		return false, nil
	case merge:
		return true, p.merge(matches, value)
	}
	for _, m := range outermost(matches) {
		if err := p.put(m.At, value); err != nil {
			return false, err
		}
	}
	return true, nil
}

// addMember plans adding v as the member that path, which has no match, names. It reports whether the parent exists
// and is an object.
func (p *jsonPlan) addMember(path *jsonpath.Path, v jsondoc.Value) (ok bool, err error) {
	if !path.Singular() {
		return false, errJSONStatic
	}
	parentPath, name, isMember := path.Split()
	if !isMember {
		return false, errJSONIndex
	}
	parents, err := p.locate(&parentPath)
	if len(parents) == 0 || parents[0].Kind() != jsondoc.Object {
		return false, err
	}
	return true, p.put(parents[0].At.Member(name), v)
}

func (p *jsonPlan) merge(matches []jsonpath.Match, patch jsondoc.Value) error {
	if int64(len(matches))*patch.Size() > 2*jsondoc.MaxSize {
		return errJSONWork
	}
	for _, m := range matches {
		if target, exists := p.current().Get(m.At); exists {
			if err := p.add(jsondoc.AppendMerge(nil, m.At, target, patch)...); err != nil {
				return err
			}
		}
	}
	return nil
}

// outermost returns the distinct matches that are not inside another one. It overwrites its argument.
func outermost(matches []jsonpath.Match) []jsonpath.Match {
	slices.SortFunc(matches, func(a, b jsonpath.Match) int { return bytes.Compare(a.At, b.At) })
	outer := matches[:0]
	for _, m := range matches {
		if len(outer) == 0 || !bytes.HasPrefix(m.At, outer[len(outer)-1].At) {
			outer = append(outer, m)
		}
	}
	return outer
}

func (a *JSONArgs) mset(w *arg.Walker) {
	w.KeyTuples(&a.Keys, arg.RW|arg.Access|arg.Update, []string{"path", "value"}, &a.Values, errMSetArity)
}

// jsonMSet replies with null if a path leads nowhere. As in Redis, it still sets the other values.
func jsonMSet(tx *engine.Tx, a JSONArgs) (r JSONResult, err error) {
	r.Exists = true
	var plans []*jsonPlan
	byKey := map[string]*jsonPlan{}
	for i, k := range a.Keys {
		if byKey[string(k.B)] == nil {
			p, err := planJSON(tx, k)
			if err != nil {
				return r, err
			}
			plans = append(plans, &p)
			byKey[string(k.B)] = &p
		}
		ok, err := byKey[string(k.B)].store(tx, a.Values[2*i], a.Values[2*i+1], 0, false)
		if err != nil {
			return r, err
		}
		r.Exists = r.Exists && ok
	}
	for _, p := range plans {
		if err := p.commit(tx, event.JSONMSet); err != nil {
			return r, err
		}
	}
	return r, nil
}

// A removal is a value to delete from its parent.
type removal struct {
	parent jsondoc.Location
	depth  int
	jsondoc.Step
}

// compareRemovals orders removals so that none moves a later one: the deepest first, and elements from the last one.
// Members are in the order of Redis, because it determines the order of the remaining ones.
func compareRemovals(a, b removal) int {
	if c := cmp.Or(b.depth-a.depth, bytes.Compare(a.parent, b.parent), b.Index-a.Index); c != 0 {
		return c
	}
	x, errA := strconv.ParseUint(a.Name, 10, 64)
	y, errB := strconv.ParseUint(b.Name, 10, 64)
	switch {
	case errA == nil && errB == nil:
		return cmp.Compare(y, x)
	case errA == nil:
		return 1
	case errB == nil:
		return -1
	}
	return cmp.Compare(a.Name, b.Name)
}

func jsonDel(tx *engine.Tx, a JSONArgs) (result JSONResult, err error) {
	plan, err := planJSON(tx, a.Key)
	if !plan.exists {
		return result, err
	}
	path, err := parseJSONPath(a.Path)
	if err != nil {
		return result, err
	}
	matches, err := plan.locate(&path)
	if len(matches) == 0 {
		return result, err
	}
	var all []removal
	remaining := plan.root.Len()
	for _, m := range outermost(matches) {
		parent, step, _ := m.At.Split()
		all = append(all, removal{parent, parent.Depth(), step})
		if len(parent) == 0 {
			remaining--
		}
	}
	result.N = int64(len(all))
	if path.IsRoot() || remaining == 0 { // Redis 8 also deletes a document that becomes empty
		return result, tx.JSONDelete(a.Key)
	}
	slices.SortFunc(all, compareRemovals)
	for len(all) > 0 {
		n := 1
		for n < len(all) && bytes.Equal(all[n].parent, all[0].parent) {
			n++
		}
		if err := plan.remove(all[:n]); err != nil {
			return result, err
		}
		all = all[n:]
	}
	return result, plan.commit(tx, event.JSONDel)
}

// maxCuts is the number of elements that are removed from an array one by one, each moving the later ones.
const maxCuts = 16

// remove plans removals that have the same parent and are sorted by compareRemovals.
func (p *jsonPlan) remove(all []removal) error {
	parent := all[0].parent
	if all[0].Index >= 0 && len(all) > maxCuts {
		array, _ := p.current().Get(parent)
		rest := make([]jsondoc.Value, 0, array.Len()-len(all))
		for i := range array.Len() {
			if n := len(all); n > 0 && all[n-1].Index == i {
				all = all[:n-1]
			} else {
				rest = append(rest, array.At(i))
			}
		}
		p.edits = append(p.edits, putEdit(parent, jsondoc.ArrayOf(rest)))
		return nil
	}
	for _, r := range all {
		e := jsondoc.Edit{Op: jsondoc.Cut, At: parent, Index: r.Index, Count: 1}
		if r.Index < 0 {
			e = jsondoc.RemoveMember(parent, r.Name, false)
		}
		if err := p.add(e); err != nil {
			return err
		}
	}
	return nil
}

func jsonClear(tx *engine.Tx, a JSONArgs) (JSONResult, error) {
	cleared := int64(0)
	a.Path = []byte(jsonpath.Normalize(a.Path)) // a legacy path may have no match too
	_, err := a.change(tx, jsonChange{event: event.JSONClear, suitable: func(jsondoc.Kind) bool { return true },
		plan: func(p *jsonPlan, m jsonpath.Match) (item JSONItem, err error) {
			switch {
			case m.Len() > 0:
				cleared++
				err = p.put(m.At, jsondoc.Empty(m.Kind()))
			case m.Kind().IsNumber() && m.Float() != 0:
				cleared++
				err = p.put(m.At, jsondoc.IntValue(0))
			}
			return item, err
		}})
	return JSONResult{N: cleared}, err
}
