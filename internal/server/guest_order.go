package server

import (
	"bytes"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/wire"
)

// scanAll makes SCAN find everything in one call, and its kin unless they have a COUNT: of two the last one counts.
func scanAll(words []string) []string {
	all := []string{"COUNT", "100000000"}
	switch name := strings.ToLower(words[0]); {
	case name == "scan" && len(words)%2 == 0:
		return slices.Concat(words, all)
	case (name == "hscan" || name == "sscan" || name == "zscan") && len(words) >= 3:
		return slices.Concat(words[:3], all, words[3:])
	}
	return words
}

// sortReply sorts, in place, the reply of a command for which Redis promises no order.
func sortReply(name string, reply []byte) {
	switch name {
	case "keys", "smembers", "sinter", "sunion", "sdiff", "hkeys", "hvals", "pubsub|channels":
		sortBulks(behindLine(reply), 1)
	case "hgetall":
		sortBulks(behindLine(reply), 2)
	case "scan", "sscan":
		page := slices.Collect(wire.Replies(behindLine(reply)))[1]
		sortBulks(behindLine(page), 1)
	}
}

// sortBulks sorts groups of n bulk strings by their first.
func sortBulks(b []byte, n int) {
	text := func(bulk []byte) []byte { return behindLine(bulk[:len(bulk)-2]) }
	groups := slices.Chunk(slices.Collect(wire.Replies(bytes.Clone(b))), n)
	for _, group := range slices.SortedFunc(groups, func(x, y [][]byte) int { return bytes.Compare(text(x[0]), text(y[0])) }) {
		for _, bulk := range group {
			b = b[copy(b, bulk):]
		}
	}
}

func behindLine(b []byte) []byte { return b[bytes.IndexByte(b, '\n')+1:] }
