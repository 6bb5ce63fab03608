package event

import (
	"errors"
	"strings"
)

// Classes is a value of notify-keyspace-events: the event classes to publish, and the channels to publish them on.
// The zero value publishes nothing.
type Classes uint32

// letters has one letter per bit of Classes, in display order: the event classes, the two channels for keys, the class
// of KeyMiss, and the channels for hash fields. The class a (arrays) has no events.
const letters = "g$lshzxetdanocKEmSTIV"

// numAll is the number of leading letters for which "A" is an alias.
const numAll = len("g$lshzxetd")

// ErrClass is returned by ParseClasses for an unknown letter.
var ErrClass = errors.New("Invalid event class character. Use 'Ag$lshzxeKEtmdn'.")

// ParseClasses parses a value of notify-keyspace-events. K and E select the channels __keyspace@db__:key and
// __keyevent@db__:event. A is an alias for every class except n (new key), m (key miss), o (overwritten) and
// c (type changed).
func ParseClasses(text string) (c Classes, err error) {
	for _, letter := range []byte(text) {
		at := strings.IndexByte(letters, letter)
		switch {
		case letter == 'A':
			c |= 1<<numAll - 1
		case at < 0:
			return 0, ErrClass
		default:
			c |= 1 << at
		}
	}
	return c, nil
}

// String returns c as a value of notify-keyspace-events. As in Redis, the letter a is omitted if A is present.
func (c Classes) String() string {
	var b strings.Builder
	from := 0
	if c&(1<<numAll-1) == 1<<numAll-1 {
		b.WriteByte('A')
		from = strings.IndexByte(letters, 'n')
	}
	for i := from; i < len(letters); i++ {
		if c&(1<<i) != 0 {
			b.WriteByte(letters[i])
		}
	}
	return b.String()
}

// Has reports whether c includes the class or channel with the given letter.
func (c Classes) Has(letter Class) bool {
	return c&(1<<strings.IndexByte(letters, byte(letter))) != 0
}

// HasSubkeyChannel reports whether c includes a channel that reports hash fields.
func (c Classes) HasSubkeyChannel() bool { return c>>(len(letters)-len("STIV")) != 0 }

// The letters that select notification channels.
const (
	KeyspaceChannel Class = 'K' // __keyspace@db__:key
	KeyeventChannel Class = 'E' // __keyevent@db__:event

	SubkeyspaceChannel      Class = 'S' // __subkeyspace@db__:key
	SubkeyeventChannel      Class = 'T' // __subkeyevent@db__:event
	SubkeyspaceItemChannel  Class = 'I' // __subkeyspaceitem@db__:key\nfield
	SubkeyspaceEventChannel Class = 'V' // __subkeyspaceevent@db__:event|key
)
