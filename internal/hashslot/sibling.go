package hashslot

import (
	"strconv"
	"strings"
	"sync"
)

// Tag returns the smallest positive number whose decimal form hashes to slot.
func Tag(slot int) int { return int(tags()[slot]) }

var tags = sync.OnceValue(func() *[Count]int32 {
	tags := new([Count]int32)
	var buf [10]byte
	missing := Count
	for n := int32(1); missing > 0; n++ {
		if slot := KeySlot(strconv.AppendInt(buf[:0], int64(n), 10)); tags[slot] == 0 {
			tags[slot] = n
			missing--
		}
	}
	return tags
})

// Sibling returns a name in the same slot as key that begins with key+suffix. suffix must not contain braces. The
// names are stored, so the result must never change.
func Sibling(key, suffix string) string {
	name := key + suffix
	slot := KeySlot([]byte(key))
	_, afterBrace, hasBrace := strings.Cut(key, "{")
	switch {
	case !hasBrace:
		return name + "{" + strconv.Itoa(Tag(slot)) + "}"
	case strings.IndexByte(afterBrace, '}') > 0:
		return name
	}
	// The stray brace prevents a hash tag, so search for a number that gives the whole name the right hash.
	var buf [20]byte
	sum := crc16(0, []byte(name))
	for n := int64(0); ; n++ {
		if digits := strconv.AppendInt(buf[:0], n, 10); int(crc16(sum, digits)%Count) == slot {
			return name + string(digits)
		}
	}
}
