package arg

import (
	"slices"
	"strings"
)

// Spec is what describing a command finds out.
type Spec struct {
	Arity     int // with the name; negative: at least so many
	Variadic  bool
	Keys      []KeySpec
	Arguments []Argument

	min     int      // arguments that must be there
	depth   int      // of optional groups
	nameLen int      // words of the command's name
	next    Argument // what was said of the argument to come
}

// CheckArity reports whether a command may have so many words, its name included.
func (s *Spec) CheckArity(argc int) bool {
	if s.Arity >= 0 {
		return argc == s.Arity
	}
	return argc >= -s.Arity
}

// KeySpec says where keys stand among the words of a command, the name at 0.
type KeySpec struct {
	Flags   KeyFlags
	Unknown bool   // the arguments do not tell
	Keyword string // the word that stands before the key, from place Begin on, if there is one
	Begin   int    // the first key, or the count if Num
	Last    int    // relative to Begin; negative: from the end
	Step    int
	Num     bool // a count at Begin, keys behind it
	Limit   int  // if there is a word: of what follows one part in so many is keys, 0 for one key
}

// Plain reports whether the keys are a range at a fixed place.
func (k *KeySpec) Plain() bool { return !k.Unknown && !k.Num && k.Keyword == "" }

// End is the last key's place, negative when counted from the end.
func (k *KeySpec) End() int {
	if k.Last < 0 {
		return k.Last
	}
	return k.Begin + k.Last
}

// Find returns the places of the keys among argv, whose first word is the
// command's name. ok is false if argv is too short for them or the spec tells none.
func (k *KeySpec) Find(argv [][]byte) (at []int, ok bool) {
	first, last := k.Begin, k.End()
	switch {
	case k.Unknown, k.Begin < 0:
		return nil, false
	case k.Limit > 0:
		at := k.afterKeyword(argv)
		if len(at) == 0 {
			return nil, false
		}
		first = at[0]
		last = first + (len(argv)-first)/k.Limit + k.Last
	case k.Keyword != "":
		return k.afterKeyword(argv), true
	case k.Num:
		if k.Begin >= len(argv) {
			return nil, false
		}
		n, isInt := ParseInt(argv[k.Begin])
		if !isInt || n < 1 || n >= int64(len(argv)-k.Begin) {
			return nil, false
		}
		first, last = k.Begin+1, k.Begin+int(n)
	case last < 0:
		last += len(argv)
	}
	if last >= len(argv) || first > last {
		return nil, false
	}
	for i := first; i <= last; i += k.Step {
		at = append(at, i)
	}
	return at, true
}

// afterKeyword is the place of the key behind the first such word, none if there is no such word or it
// is the last.
func (k *KeySpec) afterKeyword(argv [][]byte) []int {
	for i := k.Begin; i+1 < len(argv); i++ {
		if equalFold(argv[i], k.Keyword) {
			return []int{i + 1}
		}
	}
	return nil
}

// KeyOfOption is the place of the last key, of key spec number i, that stands behind an
// option (SORT STORE), 0 if there is none. argv need not be right: of each word is known
// whether it is an option, and how many words belong to that.
func (s *Spec) KeyOfOption(i int, argv [][]byte) (at int) {
	for pos := s.nameLen + s.min; pos < len(argv); pos++ {
		a := s.option(argv[pos])
		switch {
		case a == nil:
		case a.Type != "key":
			pos += a.numArgs()
		case a.KeySpec == i && pos+1 < len(argv):
			at = pos + 1
		}
	}
	return at
}

// option is the argument that a word begins, nil if it is no token.
func (s *Spec) option(word []byte) *Argument {
	for i := range s.Arguments {
		if a := &s.Arguments[i]; a.Token != "" && strings.EqualFold(a.Token, string(word)) {
			return a
		}
	}
	return nil
}

// NamesKeys reports whether a key spec tells of the argument.
func (a *Argument) NamesKeys() bool { return a.Type == "key" || a.KeySpec > 0 }

// numArgs is how many words belong to the argument, without its token.
func (a *Argument) numArgs() (n int) {
	switch a.Type {
	case "pure-token", "oneof":
		return 0
	case "block":
		for i := range a.Arguments {
			n += a.Arguments[i].numArgs()
		}
		return n
	}
	return 1
}

// Argument is a node of the tree that COMMAND DOCS replies.
type Argument struct {
	Name, Type, Token  string
	KeySpec            int // of type key, or of a pattern for keys: which of the key specs tells of it
	Optional, Multiple bool
	MultipleToken      bool // each repetition has the token before it
	Arguments          []Argument
}

// describeState is a description that is being made.
type describeState struct {
	spec   *Spec
	open   []*[]Argument // where arguments are described to, innermost last
	groups []*[]Argument // those of open that end with a group which is not closed
	before []int         // arguments that had to be there before each
}

// Describe walks an argument struct and returns what it is. name is the number
// of words in the command's name.
func Describe(nameLen int, walk func(*Walker)) *Spec {
	s := &Spec{nameLen: nameLen}
	w := &Walker{mode: describing, round: -1, describeState: &describeState{spec: s, open: []*[]Argument{&s.Arguments}}}
	walk(w)
	for len(w.open) > 1 {
		w.close()
	}
	s.Arity = nameLen + s.min
	if s.Variadic {
		s.Arity = -s.Arity
	}
	return s
}

// add describes one argument at the current place.
func (w *Walker) add(a Argument) {
	s := w.spec
	if s.depth == 0 && !a.Optional {
		s.min++
	}
	list := w.open[len(w.open)-1]
	*list = append(*list, s.annotate(a))
}

// annotate is an argument with what was said of it beforehand.
func (s *Spec) annotate(a Argument) Argument {
	if s.next.Token != "" {
		a.Token = s.next.Token
	}
	if s.next.Type != "" {
		a.Type = s.next.Type
	}
	a.KeySpec += s.next.KeySpec
	a.Multiple = a.Multiple || s.next.Multiple
	a.MultipleToken = s.next.MultipleToken
	s.next = Argument{}
	return a
}

// As says, for COMMAND DOCS, that the argument to come is of another type than the
// one it is read as.
func (w *Walker) As(typ string) {
	if w.mode == describing {
		w.spec.next.Type = typ
	}
}

// AsKeyPattern says that the argument to come is a pattern for names of keys, as the first
// UnknownKeys has told.
func (w *Walker) AsKeyPattern() {
	if w.mode == describing {
		w.spec.next.Type = "pattern"
		w.spec.next.KeySpec = slices.IndexFunc(w.spec.Keys, func(k KeySpec) bool { return k.Unknown })
	}
}

// RoutingKeys says that what follows stands where other commands have keys, and decides as those do which node
// of a cluster is asked: one argument, or with last -1 all that are left.
func (w *Walker) RoutingKeys(last int) {
	if w.mode == describing {
		w.spec.keyRange(last, 1, NotKey)
	}
}

// Repeats says, for COMMAND DOCS, that the argument to come may be there more than
// once, each time behind its token or only the first.
func (w *Walker) Repeats(withToken bool) {
	if w.mode == describing {
		w.spec.next.Multiple, w.spec.next.MultipleToken = true, withToken
	}
}

// Begin opens, for COMMAND DOCS, a group of the arguments up to End: of type
// "oneof" or "block".
func (w *Walker) Begin(name, typ string) {
	if w.mode != describing {
		return
	}
	list := w.open[len(w.open)-1]
	*list = append(*list, w.spec.annotate(Argument{Name: name, Type: typ}))
	w.groups = append(w.groups, list)
	w.before = append(w.before, w.spec.min)
	w.open = append(w.open, new([]Argument))
}

// End closes the group that Begin opened.
func (w *Walker) End() {
	if w.mode != describing {
		return
	}
	members := *w.open[len(w.open)-1]
	w.open = w.open[:len(w.open)-1]
	list := *w.groups[len(w.groups)-1]
	w.groups = w.groups[:len(w.groups)-1]
	list[len(list)-1].Arguments = members
	before := w.before[len(w.before)-1]
	w.before = w.before[:len(w.before)-1]
	if list[len(list)-1].Type == "oneof" && w.spec.min > before {
		w.spec.min = before + 1
	}
}

// Optionally describes arguments that may be missing, wherever they stand.
func (w *Walker) Optionally(arguments func()) {
	w.optional()
	arguments()
	w.close()
}

// AtLeast says, for COMMAND, how many arguments there must be, where that does not follow from what
// is optional.
func (w *Walker) AtLeast(n int) {
	if w.mode == describing {
		w.spec.min, w.spec.Variadic = n, true
	}
}

func (w *Walker) optional() {
	w.spec.Variadic = true
	w.spec.depth++
	w.open = append(w.open, new([]Argument))
}

// close ends an optional group: its arguments become optional where they stand.
func (w *Walker) close() {
	group := *w.open[len(w.open)-1]
	w.open = w.open[:len(w.open)-1]
	w.spec.depth--
	list := w.open[len(w.open)-1]
	for _, a := range group {
		a.Optional = true
		*list = append(*list, a)
	}
}

func (s *Spec) keyRange(last, step int, f KeyFlags) {
	s.Keys = append(s.Keys, KeySpec{Flags: f, Begin: s.nameLen + s.min, Last: last, Step: step})
}

func (s *Spec) keyNum(f KeyFlags) {
	s.Keys = append(s.Keys, KeySpec{Flags: f, Begin: s.nameLen + s.min, Num: true, Step: 1})
}
