package protected

import (
	"bytes"
	"regexp"
	"sync"
)

// waitersName matches the names of the keys that list waiters: for a lock, for a record of a table, and for any other
// key of a remote transaction. Packages lock and turn build these names.
func waitersName() *regexp.Regexp {
	waiters.once.Do(func() {
		waiters.name = regexp.MustCompile(`reside:lock:\{\d+\}:(waiting|queue|turn):` +
			`|(reside:table:\{[^}]+\}:turn|^reside:turn:\{\d+\}):[0-9a-f]{16}$`)
	})
	return waiters.name
}

// waiters is not a sync.OnceValue, whose initializer would link the regexp compiler into every program.
var waiters struct {
	once sync.Once
	name *regexp.Regexp
}

// IsAuxiliary reports whether name is that of a temporary key of Reside: [UnfinishedCopy], a staged key, or a list of
// waiters. Only the first is protected from eviction, but a deletion by pattern spares them all.
func IsAuxiliary(name []byte) bool {
	// All these names contain the word, so most other keys are rejected without a regular expression.
	if !bytes.Contains(name, []byte("reside")) {
		return false
	}
	_, isStaged := CutStaged(string(name))
	return isStaged || string(name) == UnfinishedCopy || waitersName().Match(name)
}
