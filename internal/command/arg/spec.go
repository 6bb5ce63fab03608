package arg

import "slices"

// A Spec describes the syntax of a command: its arity, key positions and arguments.
type Spec struct {
	Arity     int // includes the name; a negative value is a minimum
	Variadic  bool
	Keys      []KeySpec
	Arguments []Argument

	FixedKeys   bool // the positions of the keys depend only on the number of arguments
	KeyPatterns bool // an argument may be a pattern for key names

	min     int      // the number of required arguments
	depth   int      // nesting depth of optional groups
	nameLen int      // 1, or 2 for a subcommand
	next    Argument // pending annotations for the next argument
}

// CheckArity reports whether the command accepts argc arguments, counting its name.
func (s *Spec) CheckArity(argc int) bool {
	if s.Arity >= 0 {
		return argc == s.Arity
	}
	return argc >= -s.Arity
}

// A KeySpec is a Redis key specification. It tells clients where the keys are in a command's arguments, where the name
// has index 0. Unless it is plain, it can be wrong for unusual arguments, so the server uses [Walker.FindKeys].
type KeySpec struct {
	Flags   KeyFlags
	Unknown bool   // the keys cannot be derived from the arguments
	Keyword string // if set, the token that precedes the keys; the search for it starts at Begin
	Begin   int    // index of the first key, or of the key count if Num is set
	Last    int    // index of the last key relative to Begin; negative counts from the end
	Step    int
	Num     bool // Begin holds a key count, and the keys follow it
	Limit   int  // with Keyword: 1/Limit of the remaining arguments are keys; 0 means one key
}

// Plain reports whether the keys that k describes form a range at a fixed position in the command's arguments.
func (k *KeySpec) Plain() bool { return !k.Unknown && !k.Num && k.Keyword == "" }

// End returns the argument index of the last key that k describes. A negative index counts from the end of the
// arguments.
func (k *KeySpec) End() int {
	if k.Last < 0 {
		return k.Last
	}
	return k.Begin + k.Last
}

// NamesKeys reports whether the argument is covered by one of the command's key specs, which tell clients where to
// find the keys.
func (a *Argument) NamesKeys() bool { return a.Type == "key" || a.KeySpec > 0 }

// An Argument is a node of the argument tree that COMMAND DOCS returns.
type Argument struct {
	Name, Type, Token  string
	KeySpec            int // index of the key spec, for a key or a key pattern
	Optional, Multiple bool
	MultipleToken      bool // the token precedes each repetition
	Arguments          []Argument
}

// describeState is the state of a Walker in describing mode.
type describeState struct {
	spec   *Spec
	open   []*[]Argument // argument lists under construction, innermost last
	groups []*[]Argument // the lists in open whose last element is an unclosed group
	before []int         // the number of required arguments before each such group

	accepted []string // the keywords that were decoded; see Tokens
}

// Describe returns the Spec of a command: its arity, keys and arguments. It derives them by calling the command's
// walk function with a Walker in describing mode. nameLen is 1 for a command and 2 for a subcommand.
func Describe(nameLen int, walk func(*Walker)) *Spec {
	s := &Spec{nameLen: nameLen}
	w := &Walker{mode: describing, round: -1, describeState: &describeState{spec: s, open: []*[]Argument{&s.Arguments}}}
	walk(w)
	for len(w.open) > 1 {
		w.close()
	}
	s.FixedKeys = !slices.ContainsFunc(s.Keys, func(k KeySpec) bool { return !k.Plain() })
	s.Arity = nameLen + s.min
	if s.Variadic {
		s.Arity = -s.Arity
	}
	return s
}

// add appends a to the description of the command's arguments, in the innermost group that is still open.
func (w *Walker) add(a Argument) {
	s := w.spec
	if s.depth == 0 && !a.Optional {
		s.min++
	}
	list := w.open[len(w.open)-1]
	*list = append(*list, s.annotate(a))
}

// annotate returns a with the attributes that calls such as As and Repeats have declared for the next argument. It
// then clears those attributes from s.next.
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

// As overrides the type that COMMAND DOCS shows for the next argument.
func (w *Walker) As(typ string) {
	if w.mode == describing {
		w.spec.next.Type = typ
	}
}

// EmptyToken declares, for COMMAND DOCS, an argument that is the empty string. It must be used only in describing
// mode.
func (w *Walker) EmptyToken(name string) { w.add(Argument{Name: name, Type: "pure-token"}) }

// AsKeyPattern declares, for COMMAND DOCS, that the next argument is a pattern for key names, as in SORT BY. The
// command must already have called UnknownKeys: COMMAND DOCS reports the key spec from the first such call as the
// one that covers this argument.
func (w *Walker) AsKeyPattern() {
	if w.mode == describing {
		w.spec.KeyPatterns = true
		w.spec.next.Type = "pattern"
		w.spec.next.KeySpec = slices.IndexFunc(w.spec.Keys, func(k KeySpec) bool { return k.Unknown })
	}
}

// RoutingKeys declares, for COMMAND, that the next argument is not a key but is hashed like one to select a cluster
// node. The parameter last is 0 to declare only that argument, or -1 to declare all remaining arguments.
func (w *Walker) RoutingKeys(last int) {
	if w.mode == describing {
		w.spec.keyRange(last, 1, NotKey)
	}
}

// Repeats declares, for COMMAND DOCS, that the next argument may be repeated. withToken reports whether its token
// precedes every repetition or only the first.
func (w *Walker) Repeats(withToken bool) {
	if w.mode == describing {
		w.spec.next.Multiple = true
		w.spec.next.MultipleToken = withToken
	}
}

// Begin opens a group of arguments for COMMAND DOCS, which End closes. typ is "oneof" or "block".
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

// Optionally runs the callback arguments, and marks every argument that it describes as optional in COMMAND DOCS.
// It must be used only in describing mode.
func (w *Walker) Optionally(arguments func()) {
	w.optional()
	arguments()
	w.close()
}

// AtLeast declares, for COMMAND, that at least n arguments are required. It overrides the minimum that would be
// derived from the described arguments.
func (w *Walker) AtLeast(n int) {
	if w.mode == describing {
		w.spec.min = n
		w.spec.Variadic = true
	}
}

// CountToken declares, for COMMAND, that the token of the last argument is required, and so adds to the arity.
func (w *Walker) CountToken() {
	if w.mode == describing {
		w.spec.min++
	}
}

func (w *Walker) optional() {
	w.spec.Variadic = true
	w.spec.depth++
	w.open = append(w.open, new([]Argument))
}

// close ends an optional group: it marks the group's arguments as optional and appends them to the enclosing list.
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

func (s *Spec) keyNum(step int, f KeyFlags) {
	s.Keys = append(s.Keys, KeySpec{Flags: f, Begin: s.nameLen + s.min, Num: true, Step: step})
}
