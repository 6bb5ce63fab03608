package mask

// addMessagePack adds the strings in doc, and reports whether doc is one MessagePack value.
func (d *jobStrings) addMessagePack(doc string, depth int) bool {
	type container struct {
		left  int // the number of unread elements; a map has two per entry
		isMap bool
	}
	const maxNesting = 1000
	found := *d // d stays unchanged if doc turns out to be in another format
	stack := []container{{left: 1}}
	for len(stack) > 0 {
		top := &stack[len(stack)-1]
		if top.left == 0 {
			stack = stack[:len(stack)-1]
			continue
		}
		isKey := top.isMap && top.left%2 == 0
		top.left--

		kind, n, rest := readPackedHeader(doc)
		if kind == packedInvalid || len(stack) > maxNesting {
			return false
		}
		doc = rest
		switch {
		case kind == packedArray:
			stack = append(stack, container{left: n})
			continue
		case kind == packedMap:
			stack = append(stack, container{left: 2 * n, isMap: true})
			continue
		case kind == packedString && isKey:
			found.addKey(doc[:n], depth)
		case kind == packedString:
			found.add(doc[:n], depth)
		}
		doc = doc[n:]
	}
	if doc != "" {
		return false
	}
	*d = found
	return true
}

// A packedKind is a class of MessagePack values.
type packedKind int

const (
	packedInvalid packedKind = iota
	packedScalar
	packedString // also bytes and extensions
	packedArray
	packedMap
)

// packedFormats describes the format codes from 0xc0 to 0xdf. A code is followed by a length of width bytes. The size
// of the value is that length plus fixed.
var packedFormats = [32]struct {
	kind         packedKind
	width, fixed int
}{
	{packedScalar, 0, 0}, {packedInvalid, 0, 0}, {packedScalar, 0, 0}, {packedScalar, 0, 0}, // nil, unused, bool
	{packedString, 1, 0}, {packedString, 2, 0}, {packedString, 4, 0}, // bin
	{packedString, 1, 1}, {packedString, 2, 1}, {packedString, 4, 1}, // ext
	{packedScalar, 0, 4}, {packedScalar, 0, 8}, // float
	{packedScalar, 0, 1}, {packedScalar, 0, 2}, {packedScalar, 0, 4}, {packedScalar, 0, 8}, // uint
	{packedScalar, 0, 1}, {packedScalar, 0, 2}, {packedScalar, 0, 4}, {packedScalar, 0, 8}, // int
	{packedString, 0, 2}, {packedString, 0, 3}, {packedString, 0, 5}, // fixext 1, 2 and 4
	{packedString, 0, 9}, {packedString, 0, 17}, // fixext 8 and 16
	{packedString, 1, 0}, {packedString, 2, 0}, {packedString, 4, 0}, // str
	{packedArray, 2, 0}, {packedArray, 4, 0},
	{packedMap, 2, 0}, {packedMap, 4, 0},
}

// readPackedHeader reads the header of a MessagePack value. n is the number of its elements, entries or bytes, and is
// at most len(rest).
func readPackedHeader(doc string) (kind packedKind, n int, rest string) {
	if doc == "" {
		return packedInvalid, 0, ""
	}
	code, rest := doc[0], doc[1:]
	var size int64
	switch {
	case code < 0x80 || code >= 0xe0:
		kind = packedScalar
	case code < 0x90:
		kind, size = packedMap, int64(code-0x80)
	case code < 0xa0:
		kind, size = packedArray, int64(code-0x90)
	case code < 0xc0:
		kind, size = packedString, int64(code-0xa0)
	default:
		format := packedFormats[code-0xc0]
		if format.width > len(rest) {
			return packedInvalid, 0, ""
		}
		for i := range format.width {
			size = size<<8 | int64(rest[i])
		}
		kind = format.kind
		size += int64(format.fixed)
		rest = rest[format.width:]
	}
	if size > int64(len(rest)) {
		return packedInvalid, 0, ""
	}
	return kind, int(size), rest
}
