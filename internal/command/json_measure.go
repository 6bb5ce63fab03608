package command

import (
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/ds/jsondoc"
	"github.com/residedb/reside/internal/ds/jsondoc/jsonpath"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/event"
)

// This file refuses long JSON texts before they are parsed. A value can take 50 times the memory of its text, and an op
// parses it under a lock. So the texts are measured before the keys are locked, and the op compares the result with
// the limits first.

// maxUnmeasured is the total length of a command's texts up to which parsing them in vain is cheap.
const maxUnmeasured = 64 << 10

// A jsonMeasurement describes the JSON texts of a command.
type jsonMeasurement struct {
	extents []jsondoc.Extent // of each value of JSON.MSET; otherwise one, for all values together
	err     error            // for the first text that cannot be parsed
}

// measure sets a.measurement if the texts are long.
func (a *JSONArgs) measure() {
	texts := a.Values
	first, step := 0, 1
	switch {
	case len(a.Keys) > 0: // JSON.MSET has a path before each value
		first, step = 1, 2
	case len(texts) == 0:
		texts = [][]byte{a.Value}
	}
	length := 0
	for _, text := range texts {
		length += len(text)
	}
	if length <= maxUnmeasured {
		return
	}

	m := &jsonMeasurement{extents: make([]jsondoc.Extent, max(len(a.Keys), 1))}
	for i := 0; first+i*step < len(texts) && m.err == nil; i++ {
		extent, err := jsondoc.Measure(texts[first+i*step], jsondoc.MaxDepth)
		sum := &m.extents[min(i, len(m.extents)-1)]
		sum.Size += extent.Size
		sum.Depth = max(sum.Depth, extent.Depth)
		m.err = jsonError(err)
	}
	a.measurement = m
}

// CheckJSON returns an error if text is long, and no document can hold its value.
func CheckJSON(text []byte) error {
	if len(text) <= maxUnmeasured {
		return nil
	}
	_, err := jsondoc.Measure(text, jsondoc.MaxDepth)
	return jsonError(err)
}

// measureDecoded calls measure if w has decoded the texts.
func (a *JSONArgs) measureDecoded(w *arg.Walker) {
	if w.Decoding() {
		a.measure()
	}
}

// isMeasured reports whether a.measurement applies. It does not where another depth is allowed.
func (a *JSONArgs) isMeasured(tx *engine.Tx) bool {
	return a.measurement != nil && maxJSONDepth(tx, a.dialect) == jsondoc.MaxDepth
}

// checkExtent returns an error unless the document has room for a value inside depth containers, and may grow by the
// given number of bytes.
func (p *jsonPlan) checkExtent(value jsondoc.Extent, depth int, growth int64) error {
	if value.Depth > 0 && depth+value.Depth > jsondoc.MaxDepth {
		return errJSONDepth
	}
	return p.checkGrowth(growth)
}

// checkAssignment is checkExtent for storing a value in the places of a.
func (p *jsonPlan) checkAssignment(a *assignment, value jsondoc.Extent) error {
	if at, _, adds := a.member.Split(); adds {
		if parent, _ := p.root.Get(at); parent.Kind() != jsondoc.Object {
			return nil
		}
		return p.checkExtent(value, a.member.Depth(), value.Size)
	}
	var growth int64
	depth := 0
	for _, m := range a.matches {
		growth += value.Size - m.Size()
		depth = max(depth, m.At.Depth())
	}
	return p.checkExtent(value, depth, growth)
}

// checkInsert is checkExtent for JSON.ARRAPPEND and JSON.ARRINSERT.
func (a *JSONArgs) checkInsert(tx *engine.Tx) error {
	values := a.measurement.extents[0]
	switch {
	case a.measurement.err != nil:
		return a.measurement.err
	case values.Size > jsondoc.MaxSize:
		return errJSONSize
	}

	// This change makes no edits.
	var growth int64
	_, err := a.changeArrays(tx, event.JSONArrAppend, func(p *jsonPlan, m jsonpath.Match) (JSONItem, error) {
		growth += values.Size
		return JSONItem{}, p.checkExtent(values, m.At.Depth()+1, growth)
	})
	return err
}
