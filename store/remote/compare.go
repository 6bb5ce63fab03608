package remote

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
)

// incomparable lists the commands whose replies may differ between two servers with the same data.
var incomparable = strings.Fields("exec publish pubsub|numsub scan sscan hscan zscan randomkey srandmember hrandfield zrandmember " +
	"pttl pexpiretime hpttl hpexpiretime xpending xinfo|consumers xinfo|groups time info " +
	"dump memory|usage object|encoding object|idletime object|freq")

// unordered maps each command whose reply has no defined order to the number of array elements per item.
var unordered = map[string]int{"keys": 1, "smembers": 1, "sinter": 1, "sunion": 1, "sdiff": 1, "hkeys": 1, "hvals": 1, "hgetall": 2}

// deterministic prepares the request q to be repeated on the shadow store, the second store given to Shadow. v is
// the main store's reply to q. It returns a request with the same effect, and the reply to expect from the shadow
// store. SPOP becomes an SREM of the popped members, XADD gets the ID that the main store generated, and XAUTOCLAIM
// gets the entries that the main store found idle. For other requests it returns q and v unchanged.
func deterministic(q command.Request, v reply.Value) (_ command.Request, want reply.Value) {
	args := slices.Clone(q.Commands[0])
	switch name := q.Info.Name; {
	case name == "spop" && (v.Kind == reply.String || len(v.Elems) > 0):
		members := reply.Bulks.Get(v)
		if v.Kind == reply.String {
			members = [][]byte{v.Text}
		}
		args = append([][]byte{[]byte("SREM"), args[1]}, members...)
		v = reply.Value{Kind: reply.Integer, N: int64(len(members))}
	case name == "xadd" && v.Kind == reply.String:
		id := slices.IndexFunc(args[2:], func(w []byte) bool { return bytes.ContainsAny(w, "*-") })
		args[2+id] = v.Text
	case name == "xautoclaim" && q.Script != nil && len(v.Elems) > 0:
		args = append(args, abandonedIDs(v))
	default:
		return q, v
	}
	q.Commands = [][][]byte{args}
	return q, v
}

// abandonedIDs returns the IDs of the claimed, deleted and exhausted entries in v, the reply of the script that
// emulates XAUTOCLAIM, in the form of that script's last argument.
func abandonedIDs(v reply.Value) []byte {
	ids := [][]byte{nil, v.At(1).At(0).At(0).Text, v.At(3).Text}
	ids = append(ids, reply.Bulks.Get(v.At(2))...)
	return bytes.Join(append(ids, nil), []byte(" "))
}

// canonical returns a normalized form of the reply v for comparison. It sorts unordered replies and reformats
// scores, whose precision differs between server versions.
func canonical(of *command.Info, v reply.Value) string {
	if v.Kind == reply.String && (of.Group == "sorted_set" || of.Group == "geo") {
		if f, err := strconv.ParseFloat(string(v.Text), 64); err == nil {
			return fmt.Sprint(f)
		}
	}
	var elements []string
	for parts := range slices.Chunk(v.Elems, max(unordered[of.Name], 1)) {
		var text strings.Builder
		for _, p := range parts {
			text.WriteString(canonical(of, p))
		}
		elements = append(elements, text.String())
	}
	if unordered[of.Name] > 0 {
		slices.Sort(elements)
	}
	return fmt.Sprintf("%c%q%d%v", v.Kind, v.Text, v.N, elements)
}

// codeOf returns the error code, the first word of the error reply v. Only the code can be compared, because the
// remaining text differs between server versions.
func codeOf(v reply.Value) []byte {
	code, _, _ := bytes.Cut(v.Text, []byte(" "))
	return code
}
