package arg

// A KeyUse is a key among the arguments of a call.
type KeyUse struct {
	At    int // index in the command line, where the name has index 0
	Flags KeyFlags
}

// keySearch is the state of a Walker in FindKeys.
type keySearch struct {
	uses    []KeyUse // one for each of Walker.Keys
	nameLen int
	pattern string // see KeyPattern
	invalid bool   // an error has been skipped
}

// FindKeys decodes the command line argv with the function walk, and returns the keys that the call uses. They are
// valid until w is used again. pattern is the first option that reads further keys through a pattern, or "". w must be
// used for nothing else.
//
// Redis checks permissions and slots before it parses a command, so the search continues after an invalid option.
func (w *Walker) FindKeys(walk func(*Walker), argv [][]byte, nameLen int) (keys []KeyUse, pattern string) {
	if w.search == nil {
		w.search = new(keySearch)
	}
	*w.search = keySearch{uses: w.search.uses[:0], nameLen: nameLen}
	w.Decode(argv[nameLen:], 0)
	walk(w)
	return w.search.uses, w.search.pattern
}

// FindingKeys reports whether w is decoding for FindKeys.
func (w *Walker) FindingKeys() bool { return w.search != nil }

// ResolveFlags sets the flags of the last key, which was declared with VariableFlags. It must be used only if
// FindingKeys is true.
func (w *Walker) ResolveFlags(f KeyFlags) {
	if uses := w.search.uses; len(uses) > 0 {
		uses[len(uses)-1].Flags = f
	}
}

// KeyPattern declares that the option that has just been decoded reads keys which are not among the arguments, as
// SORT BY does.
func (w *Walker) KeyPattern(option string) {
	if s := w.search; s != nil && s.pattern == "" && !s.invalid && w.err == nil {
		s.pattern = option
	}
}

// KeepKeys discards all but the first n decoded keys, because the call will not use them.
func (w *Walker) KeepKeys(n int) {
	if w.mode != decoding || n >= len(w.Keys) {
		return
	}
	if s := w.search; s != nil {
		if s.invalid {
			return // the op's decoder has stopped at the error, so the op has the earlier keys
		}
		s.uses = s.uses[:n]
	}
	w.Keys = w.Keys[:n]
}

// skipError lets FindKeys continue with the next option after an error.
func (w *Walker) skipError() {
	if w.search != nil && w.err != nil && w.pos < len(w.argv) {
		w.search.invalid = true
		w.err = nil
	}
}

// AppendFixedKeys appends the keys of a call with argc arguments, counting the name. s.FixedKeys must be true. Unlike
// FindKeys, it does not resolve VariableFlags.
func (s *Spec) AppendFixedKeys(keys []KeyUse, argc int) []KeyUse {
	for i := range s.Keys {
		k := &s.Keys[i]
		last := k.End()
		if last < 0 {
			last += argc
		}
		for at := k.Begin; at <= min(last, argc-1); at += k.Step {
			keys = append(keys, KeyUse{at, k.Flags})
		}
	}
	return keys
}
