package event

import (
	"errors"
	"strings"
)

// Classes are what notify-keyspace-events says: of which classes there are messages, and in
// which channels. The zero value is none.
type Classes uint16

// letters are those of the classes, in the order in which they are shown, then those of the channels
// and of KeyMiss.
const letters = "g$lshzxetdnKEm"

// numAll is how many of the letters A stands for.
const numAll = len("g$lshzxetd")

// ErrClass is the error of a letter that there is not.
var ErrClass = errors.New("Invalid event class character. Use 'Ag$lshzxeKEtmdn'.")

// ParseClasses reads letters. K and E are the channels __keyspace@db__:key and
// __keyevent@db__:event; A stands for every class but those of New and KeyMiss.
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

// String is what Redis makes of the letters: it does not show n behind A.
func (c Classes) String() string {
	var b strings.Builder
	from := 0
	if c&(1<<numAll-1) == 1<<numAll-1 {
		b.WriteByte('A')
		from = strings.IndexByte(letters, 'K')
	}
	for i := from; i < len(letters); i++ {
		if c&(1<<i) != 0 {
			b.WriteByte(letters[i])
		}
	}
	return b.String()
}

// Has reports whether a letter is among them.
func (c Classes) Has(letter Class) bool {
	return c&(1<<strings.IndexByte(letters, byte(letter))) != 0
}

// The channels of messages, as letters.
const (
	KeyspaceChannel Class = 'K' // __keyspace@db__:key
	KeyeventChannel Class = 'E' // __keyevent@db__:event
)
