package msgpack

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"sync"

	"github.com/vmihailenco/msgpack/v5"
)

// This file decides which parts of a type cannot be stored. The decision depends only on the type, so that it is the
// same for every value. The types of values in interfaces are checked when they are written.

// A Mode specifies the purpose of an encoding, and thereby the values that are rejected.
type Mode uint8

// The modes. All produce the same bytes.
const (
	// Store rejects a type that has a part that cannot be stored.
	Store Mode = iota
	// Exact also rejects a field that is hidden only from JSON, and a value in an interface that would change its type.
	Exact
	// Member is like Store for a value that is identified by its encoding. It also rejects a value in an interface
	// that would be decoded as a value with another encoding.
	Member
	// Accepted is like Store for a type whose losses the program has accepted.
	Accepted
	// Lookup is for a value that is only compared with stored ones. It rejects no loss.
	Lookup
)

// forInterfaces returns the mode for the values in interfaces.
func (m Mode) forInterfaces() Mode {
	if m == Accepted {
		return Store
	}
	return m
}

// A root is the coder of a type whose values are encoded on their own, or in an interface.
type root struct {
	coder  coder
	typ    reflect.Type
	passed [Lookup + 1]bool // by mode: the type needs no further check
}

func newRoot(c coder, t reflect.Type) *root {
	r := &root{coder: c, typ: t}
	r.passed[Accepted] = true
	r.passed[Lookup] = true
	return r
}

// rootFor returns the cached root for t.
func (k *state) rootFor(t reflect.Type) *root {
	r := k.roots[t]
	if r == nil {
		r = newRoot(k.coderFor(t), t)
		k.roots[t] = r
	}
	return r
}

// check returns an error if the mode rejects the type.
func (r *root) check(k *state, mode Mode) error {
	if r.passed[mode] {
		return nil
	}
	return r.checkLosses(k, mode)
}

func (r *root) checkLosses(k *state, mode Mode) error {
	err := LossError(k.lossesOf(r.coder, r.typ, mode))
	r.passed[mode] = err == nil
	return err
}

// A Loss is a part of a type that cannot be stored.
type Loss struct {
	// Path has the names of the fields that lead to the part, such as "Items[].price". It is "" for the whole type.
	Path string
	why  string
}

// Losses returns the parts of t that MessagePack cannot store. field is the name of the field that has the type, or "".
// If interfaces is true, the result includes each interface, because that does not restore the type of its value.
func Losses(t reflect.Type, field string, interfaces bool) []Loss {
	k := statePool.Get().(*state)
	defer statePool.Put(k)
	f := lossFinder{kit: k, interfaces: interfaces, visited: map[reflect.Type]bool{}}
	f.visit(t, field)
	return f.losses
}

// BinaryLosses is like [Losses] for [AppendBinary].
func BinaryLosses(t reflect.Type, field string) []Loss {
	k := statePool.Get().(*state)
	defer statePool.Put(k)
	return within(field, k.lossesOf(byBinary(t), t, Store))
}

// FieldLosses returns the loss of the struct field f itself, if any, regardless of its type. mode is Store or Exact.
func FieldLosses(f reflect.StructField, mode Mode) []Loss {
	if IsExcluded(f) || !HasData(f) {
		return nil
	}
	if !f.IsExported() && !f.Anonymous {
		return []Loss{{f.Name, "would be lost because it is unexported"}}
	}
	if _, tagged := f.Tag.Lookup("msgpack"); mode == Exact && !tagged && f.Tag.Get("json") == "-" {
		return []Loss{{f.Name, `has the tag json:"-", but would be stored`}}
	}
	return nil
}

// within returns losses, which are parts of the type of a field, with paths that begin at the name of that field.
func within(name string, losses []Loss) []Loss {
	for i := range losses {
		losses[i].Path = joinPath(name, losses[i].Path)
	}
	return losses
}

func joinPath(outer, inner string) string {
	if outer == "" || inner == "" || inner[0] == '[' {
		return outer + inner
	}
	return outer + "." + inner
}

const fieldRemedies = `omit such a field with the tag msgpack:"-" or, if you cannot change the type, use a codec that ` +
	"stores all of it"

// maxShownLosses is the number of losses that an error names.
const maxShownLosses = 5

// LossError returns the error for a value of a type with the given losses, or nil if there are none.
func LossError(losses []Loss) error {
	if len(losses) == 0 {
		return nil
	}
	var parts []string
	remedies := "use a codec that stores all of it"
	for _, loss := range losses[:min(len(losses), maxShownLosses)] {
		field := fieldOf(loss.Path)
		if field == "" {
			parts = append(parts, "the value "+loss.why)
			continue
		}
		parts = append(parts, "the field "+field+" "+loss.why)
		remedies = fieldRemedies
	}
	if more := len(losses) - len(parts); more > 0 {
		parts = append(parts, fmt.Sprintf("%d more fields cannot be stored", more))
	}
	return &Error{msg: strings.Join(parts, ", and ") + "; " + remedies}
}

// fieldOf returns path from its first field on, or "" if it leads only through maps and slices.
func fieldOf(path string) string {
	return strings.TrimLeft(strings.ReplaceAll(path, "[key]", "[]"), "[].")
}

// HasData reports whether a program may expect the value of the struct field f to be stored.
func HasData(f reflect.StructField) bool {
	if f.Name == "_" {
		return false
	}
	if f.Type.Kind() == reflect.Pointer {
		return !isSynchronization(f.Type.Elem())
	}
	return !isStateless(f.Type)
}

// isStateless reports whether the values of t have no state that would be meaningful in a copy.
func isStateless(t reflect.Type) bool {
	switch {
	case t.Size() == 0, isSynchronization(t), t == reflect.TypeFor[sync.Locker]():
		return true
	case t.Kind() == reflect.Array:
		return isStateless(t.Elem())
	case t.Kind() != reflect.Struct:
		return false
	}
	for field := range t.Fields() {
		if HasData(field) {
			return false
		}
	}
	return true
}

// isSynchronization reports whether t is a lock or a similar type. Having the method Lock is not enough, because any
// struct that embeds a lock has it.
func isSynchronization(t reflect.Type) bool {
	switch t {
	case reflect.TypeFor[sync.Mutex](), reflect.TypeFor[sync.RWMutex](), reflect.TypeFor[sync.Once](),
		reflect.TypeFor[sync.WaitGroup](), reflect.TypeFor[sync.Cond](), reflect.TypeFor[sync.Pool]():
		return true
	}
	return false
}

// IsBookkeeping reports whether f is a field that protoc-gen-go has added to the message t for its own use.
func IsBookkeeping(t reflect.Type, f reflect.StructField) bool {
	return (f.Name == "state" || f.Name == "sizeCache" || f.Name == "weakFields") && isMessage(t)
}

// IsUnknownFields reports whether f is the field in which the protocol buffer t retains the data of a newer sender. It is
// stored as if it were exported and had omitempty.
func IsUnknownFields(t reflect.Type, f reflect.StructField) bool {
	return f.Name == "unknownFields" && isMessage(t)
}

func isMessage(t reflect.Type) bool {
	return t.Field(0).Name == "state" && t.Field(0).Type.Name() == "MessageState"
}

// lossesOf returns the losses of the type t, which c encodes.
func (k *state) lossesOf(c coder, t reflect.Type, mode Mode) []Loss {
	f := lossFinder{kit: k, mode: mode, visited: map[reflect.Type]bool{t: true}}
	f.visitCoder(c, t, "")
	return f.losses
}

// A lossFinder collects the losses of a type. It reports each type only at the first path that leads to it.
type lossFinder struct {
	kit        *state
	mode       Mode
	interfaces bool
	visited    map[reflect.Type]bool
	losses     []Loss
}

func (f *lossFinder) add(path string, t reflect.Type, why string) {
	f.losses = append(f.losses, Loss{path, "has the type " + t.String() + ", which " + why})
}

func (f *lossFinder) visit(t reflect.Type, path string) {
	if !f.visited[t] {
		f.visited[t] = true
		f.visitCoder(f.kit.coderFor(t), t, path)
	}
}

func (f *lossFinder) visitCoder(c coder, t reflect.Type, path string) {
	switch c := c.(type) {
	case timeCoder, *marshaler:
	case *interfaceCoder:
		if f.interfaces {
			f.add(path, t, "is an interface")
		}
	case *promoted:
		if c.dropsFields(f.kit) {
			f.losses = append(f.losses, within(path, c.losses())...)
		}
	case *marshalOnlyCoder:
		if !c.isVerbatim() {
			f.add(path, t, "has a marshal method but no matching unmarshal method")
		}
	case splitCoder:
		f.visitCoder(c.write, t, path)
		f.visitCoder(c.read, t, path)
	case *libraryCoder:
		if c.refers {
			f.visitFields(t, path)
		} else if !HasMethods(t) && libraryEncoding(t) == nil {
			f.add(path, t, "cannot be encoded as MessagePack")
		}
	case *opaque:
		f.visitOpaque(t, path)
	case *record:
		if c.duplicate != "" {
			f.add(path, t, "has two fields with the encoded name "+c.duplicate)
		}
		f.visitFields(t, path)
	default:
		f.visitElements(t, path)
	}
}

func (f *lossFinder) visitElements(t reflect.Type, path string) {
	switch t.Kind() {
	case reflect.Pointer:
		f.visit(t.Elem(), path)
	case reflect.Map:
		f.visit(t.Key(), path+"[key]")
		f.visit(t.Elem(), path+"[]")
	case reflect.Slice, reflect.Array:
		if t.Elem().Kind() != reflect.Uint8 { // bytes are stored verbatim, regardless of their methods
			f.visit(t.Elem(), path+"[]")
		}
	}
}

// visitOpaque visits a struct without exported fields.
func (f *lossFinder) visitOpaque(t reflect.Type, path string) {
	if isStateless(t) || !isEmptyStruct(libraryEncoding(t)) {
		return
	}
	before := len(f.losses)
	f.visitFields(t, path)

	// It is usually another package's type, so the user can change only the field that holds it.
	if fieldOf(path) != "" && len(f.losses) > before {
		f.losses = f.losses[:before]
		f.add(path, t, "has no exported fields")
	}
}

func (f *lossFinder) visitFields(t reflect.Type, path string) {
	for field := range t.Fields() {
		if IsExcluded(field) || !HasData(field) || IsBookkeeping(t, field) || IsUnknownFields(t, field) {
			continue
		}
		if own := FieldLosses(field, f.mode); own != nil {
			f.losses = append(f.losses, within(path, own)...)
			continue
		}

		inner := field.Type
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		tag := tagOf(field)
		isInlined := field.Anonymous && !tag.has("noinline") && f.kit.recordFor(inner) != nil
		if isInlined { // an encoder that is registered for it does not apply
			f.visitInlined(inner, joinPath(path, tag.name))
		} else {
			f.visit(field.Type, joinPath(path, tag.name))
		}
	}
}

func (f *lossFinder) visitInlined(t reflect.Type, path string) {
	if !f.visited[t] {
		f.visited[t] = true
		f.visitFields(t, path)
	}
}

// recordFor returns the coder of the fields of t, or nil if t is not encoded as a struct.
func (k *state) recordFor(t reflect.Type) *record {
	switch c := k.coderFor(t).(type) {
	case *record:
		return c
	case *opaque:
		return c.record
	}
	return nil
}

// libraryEncoding returns what vmihailenco/msgpack writes for the zero value of t, or nil if it cannot encode t. That
// is the only way to learn whether the program has registered an encoder for t.
func libraryEncoding(t reflect.Type) (b []byte) {
	defer func() {
		if recover() != nil { // only a registered encoder panics
			b = []byte{codeNil}
		}
	}()
	var out bytes.Buffer
	err := msgpack.NewEncoder(&out).EncodeValue(reflect.New(t).Elem())
	if err != nil && strings.HasPrefix(err.Error(), "msgpack: Encode(unsupported") {
		return nil
	}
	if out.Len() == 0 { // a registered encoder has rejected the zero value
		return []byte{codeNil}
	}
	return out.Bytes()
}

func isEmptyStruct(b []byte) bool { return string(b) == "\x80" || string(b) == "\x90" }
