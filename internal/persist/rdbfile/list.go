package rdbfile

import (
	"fmt"

	"github.com/residedb/reside/internal/effect"
)

var listType = dataType{
	name: "list", parts: 1,
	reads: []layout{
		typeList:        counted(oneString),
		typeListZiplist: packed{walkZiplist, 1, oneWord},
		typeQuicklist:   nodes{packed{walkZiplist, 1, oneWord}, false},
		typeQuicklist2:  nodes{packed{walkListpack, 1, oneWord}, true},
	},
	writes: typeList, element: (*encoder).string,
}

// nodes is the layout of a quicklist: a sequence of packed nodes. The total number of elements is not known until
// the last node has been read.
type nodes struct {
	packed packed
	kinds  bool // each node starts with its container type
}

// Container types of a quicklist node.
const (
	nodePlain  = 1
	nodePacked = 2
)

func (l nodes) begin(v *value) {
	v.left = uint64(v.in.size())
	v.key(effect.Open)
	v.empty = v.left == 0
}

func (l nodes) step(v *value) {
	l.node(v)
	v.left--
	if v.left > 0 || v.in.err != nil {
		return
	}
	v.empty = !v.to.Begun()
	if !v.empty {
		v.to.Close()
	}
}

func (l nodes) node(v *value) {
	at := v.in.offset()
	kind := uint64(nodePacked)
	if l.kinds {
		kind = v.in.count()
	}
	b := v.in.str()
	switch {
	case v.in.err != nil:
	case kind == nodePlain:
		v.one(b)
	case kind != nodePacked:
		v.in.corruptAt(at, fmt.Sprintf("unknown quicklist node type %d", kind))
	default:
		if why := l.packed.walk(b, func([]byte) {}); why != "" {
			v.in.corruptAt(at, why)
			return
		}
		l.packed.unpack(v, at, b)
	}
}

// string encodes a list or set element, which is a single string.
func (e *encoder) string(parts [][]byte) error {
	e.str(parts[0])
	return nil
}
