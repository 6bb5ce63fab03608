package engine

import (
	"github.com/residedb/reside/internal/ds/jsondoc"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
)

// JSON returns the value of an entry of kind JSON.
func (e *Entry) JSON() *jsondoc.Doc { return e.Collection().(*jsondoc.Doc) }

// jsonKind implements JSON documents. A document has one element, its text.
type jsonKind struct {
	cloning[jsondoc.Doc, *jsondoc.Doc]
}

func (jsonKind) name() string            { return "ReJSON-RL" }
func (jsonKind) order() Order            { return InOrder }
func (jsonKind) operations() []operation { return jsonOperations[:] }

func (jsonKind) build([][]byte, int64, *Limits) (Collection, error) { return new(jsondoc.Doc), nil }

func (jsonKind) add(coll Collection, parts [][]byte, _ *Limits) (n int, ok bool) {
	if len(parts) != 1 {
		return 0, false
	}
	root, err := jsondoc.Parse(parts[0], jsondoc.MaxStoredDepth)
	*coll.(*jsondoc.Doc) = *jsondoc.New(root)
	return 1, err == nil
}

func (jsonKind) each(coll Collection, emit func(parts ...[]byte)) {
	emit(coll.(*jsondoc.Doc).Root().Append(nil))
}

func (jsonKind) visit(coll Collection, _ bool) reader {
	root := coll.(*jsondoc.Doc).Clone().Root()
	return &pieceReader{count: 1, piece: func(int) []byte { return root.Append(nil) }}
}

// JSONDelete deletes the document at k, which must exist. Its event precedes the usual one for a deletion. (JSON.DEL)
func (tx *Tx) JSONDelete(k Key) error {
	_, _, err := tx.edit(k, JSON)
	if err == nil {
		tx.notify(event.JSONDel, JSON, k)
		_, err = tx.Delete(k)
	}
	return err
}

var jsonOperations = [...]operation{
	effect.JSONPut & 15:    {0, 2, applyJSONEdit},
	effect.JSONRemove & 15: {0, 1, applyJSONEdit},
	effect.JSONInsert & 15: {2, 2, applyJSONEdit},
	effect.JSONCut & 15:    {2, 1, applyJSONEdit},
	effect.JSONExtend & 15: {0, 2, applyJSONEdit},
}

func applyJSONEdit(tx *Tx, key Key, ef *effect.Effect) error {
	edit := jsondoc.Edit{Op: jsondoc.Op(ef.Op - effect.JSONPut), At: ef.Blobs[0]}
	if n := ef.Ints; len(n) > 0 {
		edit.Index = int(min(max(n[0], -1), jsondoc.MaxSize))
		edit.Count = int(min(max(n[1], -1), jsondoc.MaxSize))
	}
	for _, text := range ef.Blobs[1:] {
		v, err := jsondoc.Parse(text, jsondoc.MaxStoredDepth-edit.At.Depth())
		if err != nil {
			return ErrMalformed
		}
		edit.Values = append(edit.Values, v)
	}

	e, err := tx.LookupNoEffects(key)
	if err != nil {
		return err
	}
	var root jsondoc.Value // only its replacement fits a missing key
	if e != nil && e.Kind() == JSON {
		root = e.JSON().Root()
	}
	if _, ok := edit.Growth(root); !ok {
		return ErrMalformed
	}
	editor, err := tx.EditJSON(key)
	if err != nil {
		return err
	}
	editor.Apply(edit)
	editor.Commit()
	return nil
}
