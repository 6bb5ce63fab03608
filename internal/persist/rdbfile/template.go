package rdbfile

import (
	"encoding/binary"
	"fmt"
	"strconv"
)

// Since Redis 8.10, hashes with the same field names can share a template. A file defines each template before its
// keys, which refer to it by ID. A payload has the names in place of the ID:
//
//	opHashTemplate          | ID | count | name ... |
//	typeHashRefListpack     | listpack of the ID and the values |
//	typeHashRef             | ID | value ... |
//	typeHashNamedListpack   | names | listpack of an unused ID and the values |
//	typeHashNamed           | names | value ... |
//
//	names                   | 0 | listpack |   or   | 1 | count | name ... |

// A template is a list of field names.
type template struct {
	count uint64
	names []byte // each after its length as a uvarint, so that short names need little memory
}

func (t *template) add(name []byte) {
	t.count++
	t.names = append(binary.AppendUvarint(t.names, uint64(len(name))), name...)
}

// next removes the first name from t, which must have one, and returns it.
func (t *template) next() []byte {
	n, size := binary.Uvarint(t.names)
	name := t.names[size:][:n]
	t.names = t.names[size+int(n):]
	t.count--
	return name
}

// defineTemplate reads the operands of opHashTemplate.
func (in *input) defineTemplate() {
	at := in.offset()
	id := in.count()
	t := in.countedNames()
	if _, defined := in.templates[id]; defined || t.count == 0 {
		in.corruptAt(at, fmt.Sprintf("hash template %d is empty or defined twice", id))
	}
	if in.templates == nil {
		in.templates = map[uint64]template{}
	}
	in.templates[id] = t
}

func (in *input) countedNames() (t template) {
	in.repeat(func() { t.add(in.str()) })
	return t
}

// inlineTemplate reads the field names of a hash that does not refer to a template.
func (in *input) inlineTemplate() (t template) {
	at := in.offset()
	switch format := in.count(); format {
	case 0:
		if why := walkListpack(in.str(), t.add); why != "" {
			in.corruptAt(at, why)
		}
	case 1:
		t = in.countedNames()
	default:
		in.corruptAt(at, fmt.Sprintf("unknown format %d of field names", format))
	}
	return t
}

// templated is the layout of a hash whose field names are stored apart from its values.
type templated struct {
	inline bool // the names precede the values
	packed bool // the values are in a listpack
}

func (l templated) begin(v *value) {
	at := v.in.offset()
	if l.inline {
		v.template = v.in.inlineTemplate()
	}
	var id uint64
	var values []byte
	var count uint64
	if l.packed {
		values = v.in.str()
		id, count = v.in.checkValues(values, at)
	} else if !l.inline {
		id = v.in.count()
	}
	if !l.inline {
		v.template = v.in.templates[id]
	}

	switch {
	case v.in.err != nil:
	case v.template.count == 0:
		v.in.corruptAt(at, "hash has no template")
	case l.packed && count != v.template.count:
		v.in.corruptAt(at, fmt.Sprintf("hash has %d values for %d fields", count, v.template.count))
	case v.to != (discard{}) && !v.in.expand(uint64(len(v.template.names))):
		v.unsupported = whatLongTemplate
	case l.packed:
		v.key(int64(count))
		isID := true
		walkListpack(values, func(value []byte) {
			if !isID {
				v.field(v.template.next(), value, 0)
			}
			isID = false
		})
	default:
		v.left = v.template.count
		v.key(int64(v.left))
	}
}

func (templated) step(v *value) { counted(templatedField).step(v) }

func templatedField(v *value) { v.field(v.template.next(), v.in.str(), 0) }

// checkValues validates the listpack b of a hash with a template, and returns the template's ID and the number of
// values. at is the offset of the hash, for errors.
func (in *input) checkValues(b []byte, at int64) (id, count uint64) {
	err := strconv.ErrSyntax
	why := walkListpack(b, func(element []byte) {
		if count == 0 {
			id, err = strconv.ParseUint(string(element), 10, 64)
		}
		count++
	})
	if why == "" && err != nil {
		why = "hash has an invalid template ID"
	}
	if why != "" {
		in.corruptAt(at, why)
	}
	return id, count - 1
}
