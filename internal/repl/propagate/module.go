package propagate

import (
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/ds/bloom"
	"github.com/residedb/reside/internal/ds/jsondoc"
	"github.com/residedb/reside/internal/effect"
)

// This file encodes the effects on JSON documents and Bloom filters, which only a server with those modules has.

// TooDeep reports whether the valid effect ef nests a JSON document more deeply than Redis accepts.
func TooDeep(ef *effect.Effect) bool {
	values := ef.Blobs
	limit := jsondoc.MaxRedisDepth
	switch {
	case ef.Op == effect.JSONPut, ef.Op == effect.JSONInsert:
		values = ef.Blobs[1:]
		limit -= jsondoc.Location(ef.Blobs[0]).Depth()
		if ef.Op == effect.JSONInsert {
			limit--
		}
	case ef.Op != effect.Replace || ef.Ints[0] != effect.JSON:
		return false
	}
	return slices.ContainsFunc(values, func(text []byte) bool { return jsondoc.NestedDeeper(text, limit) })
}

// errUnaddressable is returned for a location that has no path in Redis. The engine avoids these while it has replicas,
// but an effect may come from another engine.
var errUnaddressable = fmt.Errorf("%w: %w", ErrVersion,
	asynclog.Errorf("no JSON path selects a member whose name starts with a space"))

// isAddressable reports whether Redis can address the location of a JSON effect.
func isAddressable(ef *effect.Effect) bool {
	_, whole := jsondoc.Location(ef.Blobs[0]).Addressable()
	return whole
}

// jsonCommand begins the named command with the effect's key and location, and n more arguments.
func (w *Writer) jsonCommand(name string, ef *effect.Effect, n int) {
	w.Modules = true
	w.command(2+n, name)
	w.args(ef.Key, jsondoc.Location(ef.Blobs[0]).AppendPath(nil))
}

func (w *Writer) jsonPut(ef *effect.Effect) error    { return w.jsonValues("JSON.SET", ef) }
func (w *Writer) jsonRemove(ef *effect.Effect) error { return w.jsonValues("JSON.DEL", ef) }
func (w *Writer) jsonExtend(ef *effect.Effect) error { return w.jsonValues("JSON.STRAPPEND", ef) }

// jsonValues writes the named command with the effect's location and values.
func (w *Writer) jsonValues(name string, ef *effect.Effect) error {
	if !isAddressable(ef) {
		return errUnaddressable
	}
	w.jsonCommand(name, ef, len(ef.Blobs)-1)
	w.args(ef.Blobs[1:]...)
	return nil
}

func (w *Writer) jsonInsert(ef *effect.Effect) error {
	if !isAddressable(ef) {
		return errUnaddressable
	}
	index := ef.Ints[0]
	w.inBatches(ef.Blobs[1:], 1, func(values [][]byte) {
		w.jsonCommand("JSON.ARRINSERT", ef, 1+len(values))
		w.number(index)
		w.args(values...)
		index += int64(len(values))
	})
	return nil
}

func (w *Writer) jsonCut(ef *effect.Effect) error {
	if !isAddressable(ef) {
		return errUnaddressable
	}
	index := ef.Ints[0]
	count := ef.Ints[1]
	if count == 1 {
		w.jsonCommand("JSON.ARRPOP", ef, 1)
		w.number(index)
		return nil
	}

	first := int64(0)
	if index == 0 {
		first = count
	}
	w.jsonCommand("JSON.ARRTRIM", ef, 2)
	w.number(first)
	w.number(index - 1) // the last element if the first ones are removed
	return nil
}

func (w *Writer) encodeJSON(ef *effect.Effect) error {
	w.Modules = true
	w.keyCommand("JSON.SET", ef.Key, []byte("$"), ef.Blobs[0])
	return nil
}

// loadChunk writes a BF.LOADCHUNK with the data that ends at the given offset of the bits. For a header, end is 0.
func (w *Writer) loadChunk(key []byte, end int64, data []byte) {
	w.Modules = true
	w.command(3, "BF.LOADCHUNK")
	w.arg(key)
	w.number(end + 1)
	w.arg(data)
}

func (w *Writer) bloomAdd(ef *effect.Effect) error {
	w.Modules = true
	w.each("BF.MADD", ef.Key, ef.Blobs, 1)
	return nil
}

func (w *Writer) bloomWrite(ef *effect.Effect) error {
	w.loadChunk(ef.Key, ef.Ints[0]+int64(len(ef.Blobs[0])), ef.Blobs[0])
	return nil
}

// encodeBloom creates a filter from its header and any pages that follow. Unlike BF.RESERVE, a header does not depend
// on the replica's settings or arithmetic.
func (w *Writer) encodeBloom(ef *effect.Effect) error {
	// The header creates the filter with all bits clear, so it comes first and zero pages can be omitted.
	w.loadChunk(ef.Key, 0, ef.Blobs[0])
	end := int64(0)
	for _, page := range ef.Blobs[1:] {
		end += int64(len(page))
		if !bloom.IsZero(page) {
			w.loadChunk(ef.Key, end, page)
		}
	}
	return nil
}
