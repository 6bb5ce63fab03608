package mask

import "github.com/residedb/reside/internal/msgpack"

// addMessagePack adds the strings in doc, and reports whether doc is one MessagePack value.
func (d *jobStrings) addMessagePack(doc string, depth int) bool {
	type container struct {
		left  uint64 // the number of unread elements; a map has two per entry
		isMap bool
	}
	const maxNesting = 1000
	found := *d // d stays unchanged if doc turns out to be in another format
	unread := []byte(doc)
	stack := []container{{left: 1}}
	for len(stack) > 0 {
		top := &stack[len(stack)-1]
		if top.left == 0 {
			stack = stack[:len(stack)-1]
			continue
		}
		isKey := top.isMap && top.left%2 == 0
		top.left--

		it, rest, ok := msgpack.CutItem(unread)
		if !ok || len(stack) > maxNesting {
			return false
		}
		unread = rest

		// Strings, bytes and extensions have data. That of other items is empty, and is ignored.
		switch {
		case it.Children() > 0:
			stack = append(stack, container{left: it.Children(), isMap: it.Kind == msgpack.Map})
		case isKey:
			found.addKey(string(it.Data), depth)
		default:
			found.add(string(it.Data), depth)
		}
	}
	if len(unread) > 0 {
		return false
	}
	*d = found
	return true
}
