package lock

import (
	"strconv"
	"sync"

	"github.com/residedb/reside/internal/cluster"
)

// channel receives the key of each released lock that has waiters.
const channel = "reside:lock:released"

// slotKeys returns the names of the token counter and the waiting flag of a lock. Both are in the same cluster slot as
// key. They cannot use key as their hash tag, because it may be empty or contain braces.
func slotKeys(key string) (counter, waiting string) {
	var buf [10]byte
	tag := string(strconv.AppendInt(buf[:0], int64(slotTags()[cluster.KeySlot([]byte(key))]), 10))
	both := "reside:lock:{" + tag + "}:token" + "reside:lock:{" + tag + "}:waiting:" + key // one allocation
	n := len("reside:lock:{}:token") + len(tag)
	return both[:n], both[n:]
}

// slotTags returns, for each slot, the smallest positive number whose decimal form hashes to that slot.
var slotTags = sync.OnceValue(func() *[cluster.Count]int32 {
	tags := new([cluster.Count]int32)
	var buf [10]byte
	for n, missing := int32(1), cluster.Count; missing > 0; n++ {
		if slot := cluster.KeySlot(strconv.AppendInt(buf[:0], int64(n), 10)); tags[slot] == 0 {
			tags[slot] = n
			missing--
		}
	}
	return tags
})
