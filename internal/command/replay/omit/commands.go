package omit

import (
	"bytes"
	"slices"
)

// Writes reports whether argv is a write command of an unsupported type of Redis 8 or Valkey. Such a command creates
// no key of a supported type. When Reside gains one of these types, its commands must be removed here.
func Writes(argv [][]byte) bool {
	module, _, dotted := bytes.Cut(argv[0], []byte("."))
	if dotted && is(module, "cf", "cms", "topk", "tdigest", "ts") {
		return true
	}
	return is(argv[0], "vadd", "vrem", "vsetattr", "ft.sugadd", "ft.sugdel") ||
		is(argv[0], "phset", "phmset", "phdel", "phpathdel") ||
		is(argv[0], "arset", "armset", "arinsert", "arring", "arseek", "ardel", "ardelrange")
}

// WrittenKeys returns the names of the keys that argv writes, for a command for which Writes is true. It is for
// callers that have no server to ask.
func WrittenKeys(argv [][]byte) (names [][]byte) {
	if !is(argv[0], "ts.madd") {
		return argv[1:min(2, len(argv))]
	}
	for triple := range slices.Chunk(argv[1:], 3) {
		names = append(names, triple[0])
	}
	return names
}

// DefinesIndex reports whether argv defines a search index, or its aliases or dictionaries. Such a command changes no
// key. Dropping an index is not included, because it can delete the indexed keys.
func DefinesIndex(argv [][]byte) bool {
	return is(argv[0], "ft.create", "ft._createifnx", "ft.alter", "ft._alterifnx", "ft.aliasadd", "ft._aliasaddifnx",
		"ft.aliasupdate", "ft.aliasdel", "ft._aliasdelifx", "ft.dictadd", "ft.dictdel", "ft.synupdate")
}
