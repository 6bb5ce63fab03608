package arg

import (
	"bytes"
	"strings"
)

// Maybe begins an optional argument, or group of arguments, at the end of a command. It reports whether the
// argument is present, in which case the caller must process it next. Decoding stores that result in *has; encoding
// reads it from *has.
func (w *Walker) Maybe(has *bool) bool {
	switch w.mode {
	case decoding:
		*has = w.err == nil && w.pos < len(w.argv)
		return *has
	case encoding:
		return *has
	}
	w.optional()
	return true
}

// EndMaybe closes the group that Maybe opened. It is needed only if more arguments follow the group.
func (w *Walker) EndMaybe() {
	if w.mode == describing {
		w.close()
	}
}

// Options drives a loop over command options that may appear in any order, as in "for w.Options() { ... }". It
// reports whether to run another iteration. An iteration that consumes no argument is a syntax error.
func (w *Walker) Options() bool {
	switch w.mode {
	case decoding:
		if w.pos >= len(w.argv) {
			return false
		}
		w.skipError()
		if w.err != nil {
			return false
		}
		if w.round == w.pos {
			if w.search == nil {
				w.err = ErrSyntax
				return false
			}
			w.search.invalid = true
			w.pos++
		}
		w.round = w.pos
		return true
	case encoding:
		w.round++
		return w.round == 0
	}
	w.round++
	if w.round == 0 {
		w.optional()
		return true
	}
	w.close()
	w.round = -1
	return false
}

// accept consumes the next argument if it equals token, ignoring case, and reports whether it did.
func (w *Walker) accept(token string) bool {
	if w.err != nil || w.pos >= len(w.argv) || !equalFold(w.argv[w.pos], token) {
		return false
	}
	w.pos++
	if w.describeState != nil {
		w.accepted = append(w.accepted, token)
	}
	return true
}

func equalFold(b []byte, token string) bool {
	return len(b) == len(token) && bytes.EqualFold(b, []byte(token))
}

// Flag declares an option without a value. *set records whether the option is present.
func (w *Walker) Flag(token string, set *bool) {
	switch w.mode {
	case decoding:
		if w.accept(token) {
			*set = true
		}
	case encoding:
		if *set {
			w.put([]byte(token))
		}
	default:
		w.add(Argument{Name: strings.ToLower(token), Type: "pure-token", Token: token})
	}
}

// Option declares the token of an option that has a value, such as COUNT. It reports whether the caller must
// process that value next. *set records whether the option is present.
func (w *Walker) Option(token string, set *bool) bool {
	switch w.mode {
	case decoding:
		if !w.accept(token) {
			return false
		}
		*set = true
		return true
	case encoding:
		if *set {
			w.put([]byte(token))
		}
		return *set
	}
	w.spec.next.Token = token
	return true
}

// Choice declares at most one of the mutually exclusive tokens. *choice holds its 1-based index, or 0 if there is
// none. Two different tokens are a syntax error.
func (w *Walker) Choice(name string, choice *uint8, tokens ...string) {
	switch w.mode {
	case decoding:
		for i, token := range tokens {
			if w.accept(token) {
				if *choice != 0 && *choice != uint8(i+1) {
					w.Fail(ErrSyntax)
				}
				*choice = uint8(i + 1)
			}
		}
	case encoding:
		if *choice != 0 {
			w.put([]byte(tokens[*choice-1]))
		}
	default:
		one := Argument{Name: name, Type: "oneof"}
		for _, token := range tokens {
			one.Arguments = append(one.Arguments, Argument{Name: strings.ToLower(token), Type: "pure-token", Token: token})
		}
		w.add(one)
	}
}

// Word declares a required argument that must be one of tokens. *choice holds its 1-based index. Any other argument
// is a syntax error.
func (w *Walker) Word(name string, choice *uint8, tokens ...string) {
	if w.mode != decoding {
		w.Choice(name, choice, tokens...)
		return
	}
	*choice = 0
	for i, token := range tokens {
		if *choice == 0 && w.accept(token) {
			*choice = uint8(i + 1)
		}
	}
	if *choice == 0 {
		w.Fail(ErrSyntax)
	}
}

// Token declares a keyword that must appear at this position of the command.
func (w *Walker) Token(token string) {
	switch w.mode {
	case decoding:
		if !w.accept(token) {
			w.Fail(ErrSyntax)
		}
	case encoding:
		w.put([]byte(token))
	default:
		w.add(Argument{Name: strings.ToLower(token), Type: "pure-token", Token: token})
	}
}

// Skip consumes the next argument if it equals token, ignoring case, and reports whether it did. It is for decoding
// only.
func (w *Walker) Skip(token string) bool { return w.accept(token) }

// Take consumes and returns the next n arguments. The result aliases the input. It is for decoding only.
func (w *Walker) Take(n int) [][]byte {
	at := w.pos
	for range n {
		w.next()
	}
	return w.argv[at:w.pos:w.pos]
}

// At reports whether the next argument is one of tokens, without consuming it. It is for decoding only.
func (w *Walker) At(tokens ...string) bool {
	if w.err != nil || w.pos >= len(w.argv) {
		return false
	}
	for _, token := range tokens {
		if equalFold(w.argv[w.pos], token) {
			return true
		}
	}
	return false
}

// AtPrefix reports whether the next argument begins with prefix, ignoring case, and is longer. It is for decoding
// only.
func (w *Walker) AtPrefix(prefix string) bool {
	return w.pos < len(w.argv) && len(w.argv[w.pos]) > len(prefix) && equalFold(w.argv[w.pos][:len(prefix)], prefix)
}

// OptionalWord declares an optional argument that is one of tokens. *choice holds the token's 1-based index.
func (w *Walker) OptionalWord(name string, choice *uint8, tokens ...string) {
	if w.mode == decoding && !w.At(tokens...) {
		return
	}
	if w.mode == describing {
		w.optional()
		defer w.close()
	}
	w.Word(name, choice, tokens...)
}

// Once handles the token of an option that has a value, and reports whether the caller must process that value
// next. *set records whether the option is present. Unlike with Option, repeating the option is a syntax error.
func (w *Walker) Once(token string, set *bool) bool {
	before := w.mode == decoding && *set
	if !w.Option(token, set) {
		return false
	}
	if before {
		w.Fail(ErrSyntax)
	}
	return true
}

// OptionsWhile drives a loop over options that precede other arguments, and reports whether to run another
// iteration. The loop ends at the first argument that is not one of tokens.
func (w *Walker) OptionsWhile(tokens ...string) bool {
	w.skipError()
	if w.mode == decoding && !w.At(tokens...) {
		return false
	}
	return w.Options()
}

// OptionsOr drives a loop over options in any order, and reports whether to run another iteration. Unlike Options,
// it builds the error for an unrecognized option with the callback unknown.
func (w *Walker) OptionsOr(unknown func(token []byte) error) bool {
	if w.mode == decoding && w.err == nil && w.round == w.pos && w.pos < len(w.argv) {
		w.err = unknown(w.argv[w.pos])
	}
	return w.Options()
}

// OptionN handles the token of an option, and reports whether the caller must process its values next. *set records
// whether the option is present. Unlike Option, it recognizes token only if at least n arguments follow it.
func (w *Walker) OptionN(token string, n int, set *bool) bool {
	if w.mode == decoding && w.Rest() <= n {
		return false
	}
	return w.Option(token, set)
}

// WordOr declares a required argument that must be one of tokens. *choice holds the token's 1-based index. Any
// other argument fails with the error bad.
func (w *Walker) WordOr(name string, choice *uint8, bad error, tokens ...string) {
	if w.mode == decoding && w.err == nil && !w.At(tokens...) {
		w.Fail(bad)
		return
	}
	w.Word(name, choice, tokens...)
}

// Variadic declares, for COMMAND, that the command takes a variable number of arguments.
func (w *Walker) Variadic() {
	if w.mode == describing {
		w.spec.Variadic = true
	}
}

// LateGroup runs the callback arguments, which processes a group of arguments. An error in that group has low
// priority: it is reported only if all other arguments are valid. See Late.
func (w *Walker) LateGroup(arguments func()) {
	if w.err != nil {
		return
	}
	arguments()
	if w.err != nil {
		err := w.err
		w.err = nil
		w.Late(err)
	}
}

// Defer runs the callback options, which processes the remaining arguments. A decoding error is stored in *bad
// instead of failing the command immediately. The op can then report errors about its keys first, as Redis does.
func (w *Walker) Defer(bad *error, options func()) {
	if w.err != nil {
		return
	}
	options()
	if w.mode == decoding {
		*bad = w.Err()
		w.err = nil
		w.late = nil
		w.pos = len(w.argv)
	}
}

// DropLate discards the low-priority decoding error that w.Late has recorded, if any.
func (w *Walker) DropLate() { w.late = nil }

// DeferN runs the callback arguments, which processes the next n arguments. A decoding error is stored in *bad, for
// the op to return later, and decoding continues after those n arguments.
func (w *Walker) DeferN(n int, bad *error, arguments func()) {
	at := w.pos
	before := w.err
	arguments()
	if w.mode == decoding && before == nil && w.err != nil {
		*bad = w.err
		w.err = nil
		w.pos = at + n
	}
}

// DeferLate moves the low-priority decoding error that w.Late has recorded to *bad, so that the op returns it
// instead of the decoder.
func (w *Walker) DeferLate(bad *error) {
	if w.mode == decoding {
		*bad = w.late
		w.late = nil
	}
}
