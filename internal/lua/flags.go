package lua

import (
	"strings"
)

// Flags declares what a script or function does and when it may run.
type Flags uint8

// The flags of scripts and functions, with their names in Redis.
const (
	NoWrites           Flags = 1 << iota // no-writes
	AllowOOM                             // allow-oom
	AllowStale                           // allow-stale
	NoCluster                            // no-cluster
	AllowCrossSlotKeys                   // allow-cross-slot-keys
)

var flagNames = [...]string{"no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"}

// Names returns the names of the flags that are set, as FUNCTION LIST shows them.
func (f Flags) Names() (names []string) {
	for i, name := range flagNames {
		if f&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

func flagOf(name string) (f Flags, ok bool) {
	for i, n := range flagNames {
		if n == name {
			return 1 << i, true
		}
	}
	return 0, false
}

// DeclaredFlags returns the flags in the shebang line of a script, without compiling the script. It returns no
// flags if the line is missing or invalid.
func DeclaredFlags(source []byte) Flags {
	flags, _, _ := scriptShebang(stringOf(source))
	return flags
}

// scriptShebang parses the first line of a script, such as "#!lua flags=no-writes". It returns the flags and the
// rest of the source, starting with the newline so that line numbers are preserved.
func scriptShebang(source string) (flags Flags, rest string, err error) {
	end := strings.IndexByte(source, '\n')
	if end < 0 {
		return 0, "", &Error{Text: "ERR Invalid script shebang"}
	}
	engine, options, _ := strings.Cut(source[:end], " ")
	if engine != "#!lua" {
		return 0, "", &Error{Text: "ERR Unexpected engine in script shebang: " + engine}
	}
	for o := range strings.SplitSeq(options, " ") {
		list, ok := strings.CutPrefix(o, "flags=")
		if !ok && o != "" {
			return 0, "", &Error{Text: "ERR Unknown lua shebang option: " + o}
		}
		for name := range strings.SplitSeq(list, ",") {
			f, ok := flagOf(name)
			if !ok && name != "" {
				return 0, "", &Error{Text: "ERR Unexpected flag in script shebang: " + name}
			}
			flags |= f
		}
	}
	return flags, source[end:], nil
}
