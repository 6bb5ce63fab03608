package command

import (
	"github.com/residedb/reside/internal/ds/jsondoc"
	"github.com/residedb/reside/internal/ds/jsondoc/jsonpath"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/event"
)

// A jsonPlan makes the edits of a command in one document. The command must end it with finish, which reverts all
// edits if one has failed.
type jsonPlan struct {
	tx      *engine.Tx
	key     engine.Key
	event   event.Name
	dialect jsonpath.Dialect
	budget  jsonpath.Budget

	editor engine.JSONEditor // zero before the first edit
	exists bool
	root   jsondoc.Value // an edit may change the arrays and objects that were obtained from it
	logged int64         // approximate size of all edits
}

// plan returns a plan without edits for the document at k, which may not exist. name is its keyspace event.
func (a *JSONArgs) plan(tx *engine.Tx, k engine.Key, name event.Name) (p jsonPlan, err error) {
	doc, err := findJSON(tx, k)
	p = jsonPlan{tx: tx, key: k, event: name, dialect: a.dialect, exists: doc != nil}
	if p.exists {
		p.root = doc.Root()
	}
	return p, err
}

// locate returns the matches of path in the current document.
func (p *jsonPlan) locate(path *jsonpath.Path) ([]jsonpath.Match, error) {
	matches, err := path.Locate(p.root, &p.budget)
	return matches, jsonError(err)
}

// add makes edits, or returns an error if they would exceed the limits of a document.
func (p *jsonPlan) add(edits ...jsondoc.Edit) error {
	for i := range edits {
		if err := p.checkLimits(&edits[i]); err != nil {
			return err
		}
		if err := p.apply(edits[i]); err != nil {
			return err
		}
	}
	return nil
}

func (p *jsonPlan) checkLimits(e *jsondoc.Edit) error {
	depth := e.At.Depth()
	if e.Op == jsondoc.Insert {
		depth++
	}
	p.logged += int64(len(e.At))
	for _, v := range e.Values {
		p.logged += v.Size()
		if p.logged > 2*jsondoc.MaxSize {
			return errJSONSize
		}
		if v.Kind() >= jsondoc.Array && depth+v.Depth() > maxJSONDepth(p.tx, p.dialect) {
			return errJSONDepth
		}
	}
	growth, _ := e.Growth(p.root)
	return p.checkGrowth(growth)
}

// checkGrowth returns an error unless the document may grow by the given number of bytes.
func (p *jsonPlan) checkGrowth(growth int64) error {
	size := p.root.Size() + growth
	switch {
	case growth <= 0:
		return nil
	case size > jsondoc.MaxSize:
		return errJSONSize
	}
	return checkFits(p.tx, &p.key, engine.JSON, size)
}

// checkTotalGrowth returns an error unless the matches may grow, one after another, by the results of growth. A short
// command can add to many matches, so making the edits until one fails could take as much memory as the limit allows.
func (p *jsonPlan) checkTotalGrowth(matches []jsonpath.Match, growth func(jsondoc.Value) int64) error {
	var total int64
	for _, m := range matches {
		total += growth(m.Value)
		if err := p.checkGrowth(total); err != nil {
			return err
		}
	}
	return nil
}

// apply makes an edit that is within the limits.
func (p *jsonPlan) apply(e jsondoc.Edit) (err error) {
	if !p.editor.Edited() {
		if p.editor, err = p.tx.As(p.event).EditJSON(p.key); err != nil {
			return err
		}
	}
	p.root = p.editor.Apply(e)
	p.exists = true
	return nil
}

// put adds the edit that replaces or creates the value at l.
func (p *jsonPlan) put(l jsondoc.Location, v jsondoc.Value) error { return p.add(putEdit(l, v)) }

func putEdit(l jsondoc.Location, v jsondoc.Value) jsondoc.Edit {
	return jsondoc.Edit{Op: jsondoc.Put, At: l, Values: []jsondoc.Value{v}}
}

// finish commits the edits if err is nil, and otherwise reverts them. It returns err.
func (p *jsonPlan) finish(err error) error {
	if err == nil {
		p.editor.Commit()
	} else {
		p.editor.Revert()
	}
	return err
}

// A jsonChange describes a command that changes each match of a certain type.
type jsonChange struct {
	event    event.Name
	suitable func(jsondoc.Kind) bool
	// unsuitable completes the error for a legacy path without a suitable match.
	unsuitable string
	// growth is the least number of bytes that the change adds to each suitable match.
	growth int64
	// plan adds the edits for the match m to p, and returns its result.
	plan func(p *jsonPlan, m jsonpath.Match) (JSONItem, error)
}

func isKind(want jsondoc.Kind) func(jsondoc.Kind) bool {
	return func(k jsondoc.Kind) bool { return k == want }
}

// change applies change to the matches of a.Path. Each sees the changes for the earlier ones.
func (a *JSONArgs) change(tx *engine.Tx, change jsonChange) (result JSONResult, err error) {
	plan, err := a.plan(tx, a.Key, change.event)
	if err == nil && !plan.exists {
		err = errNoDocument
	}
	if err != nil {
		return result, err
	}
	path, err := parseJSONPath(a.Path, a.dialect)
	if err != nil {
		return result, err
	}
	matches, err := plan.locate(&path)
	if err != nil {
		return result, err
	}
	if change.growth > 0 && len(matches) > 1 {
		err := plan.checkTotalGrowth(matches, func(v jsondoc.Value) int64 {
			if change.suitable(v.Kind()) {
				return change.growth
			}
			return 0
		})
		if err != nil {
			return result, err
		}
	}

	result = JSONResult{Exists: true, legacy: path.Legacy, Items: make([]JSONItem, len(matches))}
	order := plan.order(matches)
	last := -1 // the last suitable match
	for i := range matches {
		if order != nil {
			i = order[i]
		}
		m := matches[i]
		exists := true
		if plan.editor.Edited() {
			m.Value, exists = plan.root.Get(m.At)
		}
		if !exists || !change.suitable(m.Kind()) {
			continue
		}
		last = max(last, i)
		if result.Items[i], err = change.plan(&plan, m); err != nil {
			return result, plan.finish(err)
		}
	}
	switch {
	case result.legacy && last < 0:
		err = errNoPath(jsonpath.Normalize(a.Path), change.unsuitable)
	case result.legacy:
		result.Items = result.Items[last : last+1]
	}
	return result, plan.finish(err)
}
