package command

import (
	"github.com/residedb/reside/internal/ds/jsondoc"
	"github.com/residedb/reside/internal/ds/jsondoc/jsonpath"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/event"
)

// A jsonPlan collects the edits of a command for one document, so that the command changes nothing unless all of them
// are valid.
type jsonPlan struct {
	key      engine.Key
	exists   bool
	maxDepth int
	budget   jsonpath.Budget

	edits  []jsondoc.Edit
	root   jsondoc.Value // the document after edits[:shown]
	shown  int
	draft  *jsondoc.Doc // holds root once shown is not 0; it shares the unchanged values with the stored document
	growth int64        // upper bound of the bytes that edits[shown:] add
	logged int64        // approximate size of all edits
}

// planJSON returns an empty plan for the document at k, which may not exist.
func planJSON(tx *engine.Tx, k engine.Key) (p jsonPlan, err error) {
	doc, err := findJSON(tx, k)
	p = jsonPlan{key: k, exists: doc != nil, maxDepth: maxJSONDepth(tx)}
	if p.exists {
		p.root = doc.Root()
	}
	return p, err
}

// current returns the document as it will be after the edits so far. If there are any, it copies the containers that
// they change, so a command that has only one match does not call it after adding an edit.
func (p *jsonPlan) current() jsondoc.Value {
	for ; p.shown < len(p.edits); p.shown++ {
		if p.draft == nil {
			p.draft = jsondoc.New(p.root)
		}
		p.draft.Apply(p.edits[p.shown])
		p.root = p.draft.Root()
		p.growth = 0
	}
	return p.root
}

// locate returns the matches of path in the current document.
func (p *jsonPlan) locate(path *jsonpath.Path) ([]jsonpath.Match, error) {
	matches, err := path.Locate(p.current(), &p.budget)
	return matches, jsonError(err)
}

// add appends edits, or returns an error if they would exceed the limits of a document.
func (p *jsonPlan) add(edits ...jsondoc.Edit) error {
	for i := range edits {
		e := &edits[i]
		growth, _ := e.Growth(p.root)
		depth := e.At.Depth()
		if e.Op == jsondoc.Insert {
			depth++
		}
		p.growth += max(growth, 0)
		p.logged += int64(len(e.At))
		for _, v := range e.Values {
			p.logged += v.Size()
			if p.logged > 2*jsondoc.MaxSize {
				return errJSONSize
			}
			if v.Kind() >= jsondoc.Array && depth+v.Depth() > p.maxDepth {
				return errJSONDepth
			}
		}
	}
	if p.growth > 0 && p.root.Size()+p.growth > jsondoc.MaxSize {
		return errJSONSize
	}
	p.edits = append(p.edits, edits...)
	p.exists = true
	return nil
}

// put adds the edit that replaces or creates the value at l.
func (p *jsonPlan) put(l jsondoc.Location, v jsondoc.Value) error { return p.add(putEdit(l, v)) }

func putEdit(l jsondoc.Location, v jsondoc.Value) jsondoc.Edit {
	return jsondoc.Edit{Op: jsondoc.Put, At: l, Values: []jsondoc.Value{v}}
}

// commit makes the edits, with one keyspace event if there are any.
func (p *jsonPlan) commit(tx *engine.Tx, name event.Name) error {
	for _, e := range p.edits {
		if err := tx.As(name).JSONEdit(p.key, e); err != nil {
			return err
		}
		name = event.Silent
	}
	return nil
}

// A jsonChange describes a command that changes each match of a certain type.
type jsonChange struct {
	event    event.Name
	suitable func(jsondoc.Kind) bool
	// unsuitable completes the error for a legacy path without a suitable match.
	unsuitable string
	// plan adds the edits for the match m to p, and returns its result.
	plan func(p *jsonPlan, m jsonpath.Match) (JSONItem, error)
}

func isKind(want jsondoc.Kind) func(jsondoc.Kind) bool {
	return func(k jsondoc.Kind) bool { return k == want }
}

// change applies change to the matches of a.Path in order. Each sees the changes for the earlier ones.
func (a *JSONArgs) change(tx *engine.Tx, change jsonChange) (result JSONResult, err error) {
	plan, err := planJSON(tx, a.Key)
	if err == nil && !plan.exists {
		err = errNoDocument
	}
	if err != nil {
		return result, err
	}
	path, err := parseJSONPath(a.Path)
	if err != nil {
		return result, err
	}
	matches, err := plan.locate(&path)
	result.Exists = true
	result.legacy = path.Legacy
	for i := 0; i < len(matches) && err == nil; i++ {
		m := matches[i]
		item := JSONItem{}
		exists := true
		if i > 0 {
			m.Value, exists = plan.current().Get(m.At)
		}
		if exists && change.suitable(m.Kind()) {
			item, err = change.plan(&plan, m)
		} else if result.legacy {
			continue
		}
		result.Items = append(result.Items, item)
	}
	switch {
	case err != nil:
		return result, err
	case result.legacy && len(result.Items) == 0:
		return result, errNoPath(jsonpath.Normalize(a.Path), change.unsuitable)
	case result.legacy:
		result.Items = result.Items[len(result.Items)-1:]
	}
	return result, plan.commit(tx, change.event)
}
