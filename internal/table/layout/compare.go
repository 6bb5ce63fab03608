package layout

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/typeinfo"
)

// A Problem is a way in which a type can lose or misread data.
type Problem struct {
	// Text says what the problem is.
	Text string
	// Remedy says what the program can do.
	Remedy string
	// Token is the word in Options.Accept that acknowledges the problem.
	Token string

	// IsDroppedAlias reports that an earlier release has read the stored field with an alias, which the type lacks. The
	// type is then a later one, whatever its fingerprint.
	IsDroppedAlias bool
	// IsSafe reports that a read is right or fails despite the problem, and that Update keeps the stored field.
	IsSafe bool
	// MayBeRenamedType reports that the stored and the new type have marshal methods, and that only their names are
	// known to differ. The records tell whether the new type reads them.
	MayBeRenamedType bool
}

// newProblem returns a problem whose last remedy is to accept it. otherRemedies is "", or ends with a conjunction.
func newProblem(text, otherRemedies, token string) Problem {
	return Problem{Text: text, Remedy: fmt.Sprintf("%sadd %q to Options.Accept", otherRemedies, token), Token: token}
}

// subject returns the name of the part at path for a message.
func subject(path string) string {
	if path == "" {
		return "the record"
	}
	return "the field " + path
}

func tokenOf(path string) string {
	if path == "" {
		return "record"
	}
	return path
}

const migrate = "copy the records to a new table with Migrate"

// CompareKey returns the problem of a key type whose fields have the given names, if one has changed its position.
func (d *Description) CompareKey(names []string) (_ Problem, found bool) {
	for i, name := range d.Key {
		if at := slices.Index(names, name); at >= 0 && at != i {
			text := fmt.Sprintf("the keys are stored as (%s), but the key type has (%s), so keys would find other "+
				"records", strings.Join(d.Key, ", "), strings.Join(names, ", "))
			remedies := "restore the order, or " + migrate + ", or, if only the names have changed, "
			return newProblem(text, remedies, "key="+strings.Join(names, "+")), true
		}
	}
	return Problem{}, false
}

// CompareCodec returns the problem of records that another codec has written. d may be nil.
func (l *Layout) CompareCodec(d *Description) (_ Problem, found bool) {
	if d == nil {
		return Problem{}, false
	}
	for _, codec := range d.Codecs {
		if codec != l.codec && (codec != codecBinary || l.codec != codecMsgpack || !readsBinary(l.root)) {
			text := fmt.Sprintf("records are stored with the codec %s, but this type uses %s", codec, l.codec)
			remedies := "restore the codec, or " + migrate + ", or, if the codec reads them, "
			return newProblem(text, remedies, "codec="+l.codec), true
		}
	}
	return Problem{}, false
}

// readsBinary reports whether t, in MessagePack, also reads the output of MarshalBinary.
func readsBinary(t *typeinfo.Type) bool { return t.IsInherited || typeinfo.IsUUID(t.Go) }

// CompareFields returns the problems of reading the fields in d, which may be nil, and those at the given paths.
func (l *Layout) CompareFields(d *Description, sampled []string) (problems []Problem) {
	stored := map[string]string{}
	for _, path := range sampled {
		if !d.isInMap(path) {
			stored[path] = ""
		}
	}
	if d != nil {
		maps.Copy(stored, d.Fields)
	}

	for _, path := range slices.Sorted(maps.Keys(stored)) {
		p, found := l.compareField(d, path, stored[path])
		if found && !slices.Contains(problems, p) { // the fields of a missing struct have the same problem
			problems = append(problems, p)
		}
	}
	return problems
}

// isInMap reports whether the last name in path may be a key of a former map, which is the user's data. d may be nil.
func (d *Description) isInMap(path string) bool {
	if d == nil {
		return false
	}
	outer := path[:max(strings.LastIndexByte(path, '.'), 0)]
	kinds := strings.Split(d.Fields[outer], "|")
	return slices.Contains(kinds, kindMap) || slices.Contains(kinds, kindAny)
}

// compareField returns the problem of reading a field that has been stored with the given kinds.
func (l *Layout) compareField(d *Description, path, kinds string) (_ Problem, found bool) {
	n, missing, ok := l.resolve(path)
	if !ok {
		return Problem{}, false
	}
	if missing != "" {
		return l.missingField(d, n, missing)
	}
	stored := strings.Split(kinds, "|")
	current := l.kind(n)
	unread := slices.DeleteFunc(slices.Clone(stored), func(kind string) bool { return kind == "" || l.reads(n, kind) })
	if len(unread) == 0 {
		return Problem{}, false
	}

	text := fmt.Sprintf("%s is stored as %s, but is now %s", subject(path), unread[0], current)
	remedies := "restore its type, or " + migrate + ", or, if the new type reads all stored values, "
	if slices.Contains(stored, current) {
		text = fmt.Sprintf("%s has been stored both as %s and as %s", subject(path), unread[0], current)
		remedies = "replace the records that this type does not read, and then "
	}
	p := newProblem(text, remedies, tokenOf(path)+"="+current)
	hasOtherMethod := func(kind string) bool { return !strings.HasPrefix(kind, string(n.Method())+":") }
	p.MayBeRenamedType = !slices.ContainsFunc(unread, hasOtherMethod)
	return p, true
}

// missingField returns the problem of a stored field that the struct n lacks.
func (l *Layout) missingField(d *Description, n *typeinfo.Type, path string) (_ Problem, found bool) {
	name := lastName(path)

	// A program may add the tag json:"-" only to hide a field from its clients.
	if l.codec == codecMsgpack && n.Excludes(name) {
		return Problem{}, false
	}
	text := fmt.Sprintf("%s is stored, but %s lacks it, so Set erases it", subject(path), l.typ)
	if f := l.renamedField(d, n, name); f != nil {
		remedies := fmt.Sprintf("give the field %s its tag msgpack:\",alias:%s\" again, or, if every record has been "+
			"written with the new name, ", escape(f.Written), name)
		p := newProblem(text, remedies, path)
		p.IsDroppedAlias = true
		return p, true
	}

	remedies := "restore it, or " + migrate + ", or, if it was removed or the codec still reads it, "
	if l.isSelfDescribing() {
		remedies = fmt.Sprintf("if it was renamed, give it the tag %s:%q; if it was split or moved, %s; "+
			"if it was removed, ", l.codec, name, migrate)
	}
	p := newProblem(text, remedies, path)
	p.IsSafe = l.codec == codecMsgpack && !l.presumed
	return p, true
}

// resolve returns the type at path. If a struct lacks a field, it returns that struct, and the path of the field as
// missing. ok is false if the path leads into a part that has another kind now.
func (l *Layout) resolve(path string) (n *typeinfo.Type, missing string, ok bool) {
	n = l.root
	walked := ""
	for _, step := range steps(path) {
		switch {
		case step == elemStep:
			n = n.Elem
			walked += step
		case step == keyStep:
			n = n.Key
			walked += step
		case n.Names == nil:
			n = nil
		default:
			walked = join(walked, string(unescape(step)))
			f := n.Find(unescape(step))
			if f == nil {
				return n, walked, true
			}
			n = f.Type
		}
		if n == nil {
			return nil, "", false
		}
	}
	return n, "", true
}

// reads reports whether each value of the stored kind is decoded to an equal value of n.
func (l *Layout) reads(n *typeinfo.Type, stored string) bool {
	kind := l.kind(n)

	// MessagePack reads a number or a bool that was stored before its type gained marshal methods.
	plain := kind
	if l.codec == codecMsgpack && n.Method() != typeinfo.MsgpackMethod && n.Go.Kind() <= reflect.Float64 {
		plain = scalarKind(n.Go)
	}
	switch {
	case stored == kind, stored == plain, widens(stored, plain):
		return true
	case n.Unused != "" && (stored == string(n.Unused) || stored == string(n.Unused)+":"+storedName(n.Go)):
		return true // earlier releases describe the type by that method
	case l.codec == codecMsgpack && typeinfo.IsUUID(n.Go):
		return stored == "bytes16" || stored == "binary:UUID" || stored == codecBinary
	case kind == "json:RawMessage": // release e8c63f24 has another name for it under Go 1.27
		return stored == "json:Value"
	case kind == kindList:
		return l.isSelfDescribing() && strings.HasPrefix(stored, "array")
	case kind == kindAny: // JSON would round a large integer
		return l.codec == codecMsgpack
	}
	isText := func(kind string) bool { return kind == kindString || kind == kindBytes }
	isVerbatim := l.codec == codecMsgpack || l.codec == codecPlain
	return isVerbatim && isText(kind) && (isText(stored) || strings.HasPrefix(stored, kindBytes))
}

// widens reports whether from and to are kinds of numbers, and to can represent each value of from.
func widens(from, to string) bool {
	fromClass, fromBits := splitNumber(from)
	toClass, toBits := splitNumber(to)
	switch {
	case fromClass == "" || toClass == "":
		return false
	case fromClass == toClass:
		return fromBits <= toBits
	case fromClass == "float" || toClass == "uint":
		return false
	}
	return fromBits < toBits // an unsigned integer needs a sign bit, and a float an exponent
}

// splitNumber splits a kind such as "int32". class is "" if the kind is not a number.
func splitNumber(kind string) (class string, bits int) {
	class = strings.TrimRight(kind, "0123456789")
	if class != "int" && class != "uint" && class != "float" {
		return "", 0
	}
	bits, _ = strconv.Atoi(kind[len(class):])
	return class, bits
}
