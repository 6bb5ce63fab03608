package rdbfile

import (
	"fmt"

	"github.com/residedb/reside/internal/ds/jsondoc"
)

// A JSON document is a module value with one string. Version 3 of the encoding, which every RedisJSON since 2.0 and
// valkey-json can load, has the document's text. Version 2 adds the name and path of an obsolete index, and version 4
// has CBOR instead of text.
var jsonType = dataType{
	name: "ReJSON-RL", parts: 1,
	modules:        []layout{2: jsonLayout{}, 3: jsonLayout{}, 4: jsonLayout{cbor: true}},
	chooseEncoding: func(k *keyState, _ int64, _ [][]byte) valueEncoding { return moduleEncoding(k, 3) },
	element:        (*encoder).json, end: (*encoder).endModule,
}

type jsonLayout struct{ cbor bool }

func (l jsonLayout) begin(v *value) {
	defer v.in.skipModule()
	if v.to == (discard{}) {
		return
	}
	text, ok := v.in.moduleString(jsondoc.MaxSize)
	err := jsondoc.ErrTooLarge
	if ok {
		text, err = l.check(text)
	}
	if err != nil {
		v.unsupported = fmt.Sprintf("a JSON document that cannot be read (%v)", err)
		return
	}
	v.key(1)
	v.one(text)
}

// check returns the canonical text of the document that is stored as b, or an error if a store would not accept it.
func (l jsonLayout) check(b []byte) (text []byte, err error) {
	text = b
	if l.cbor {
		if text, err = cborToJSON(b); err != nil {
			return nil, err
		}
	}
	if len(text) > jsondoc.MaxSize/jsondoc.MaxSizePerByte {
		if _, err := jsondoc.Measure(text, jsondoc.MaxStoredDepth); err != nil {
			return nil, err
		}
	}
	root, err := jsondoc.Parse(text, jsondoc.MaxStoredDepth)
	return root.Append(make([]byte, 0, len(text))), err
}

func (jsonLayout) step(*value) {}

func (e *encoder) json(parts [][]byte) error {
	e.key.count++
	if e.key.count > 1 {
		return fmt.Errorf("%w: a JSON document has more than one element", ErrInvalid)
	}
	e.buf = append(e.buf, moduleString)
	e.str(parts[0])
	return nil
}
