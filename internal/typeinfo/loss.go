package typeinfo

import (
	"fmt"
	"reflect"
	"strings"
	"sync"
)

// This file decides which parts of a type cannot be stored. The decision depends only on the type, so that it is the
// same for every value. The types of values in interfaces are checked when they are written.

// A LossKind is a set of reasons why a part of a type is not stored as a program may expect.
type LossKind uint8

// The kinds of losses.
const (
	unreachable    LossKind = 1 << iota // it is unexported, or a function or the like; the tag reside:"exported" accepts that
	misplaced                           // it is exported, but a method, a name or a tag keeps it from being stored
	Untyped                             // it is an interface, which does not restore the type of its value
	HiddenFromJSON                      // it is stored in spite of the tag json:"-"

	Dropped = unreachable | misplaced // its value is not stored
)

// A Loss is a part of a type that cannot be stored.
type Loss struct {
	// Path has the names of the fields that lead to the part, such as "Items[].price". It is "" for the whole type.
	Path   string
	kind   LossKind
	why    string
	advice string // the remedies other than omitting the field, which end with a conjunction
}

// Losses has the losses of a type in one encoding. The zero value has none.
type Losses struct {
	List     []Loss
	encoding *Encoding
}

// Losses returns the losses of the given kinds. t must be a root.
func (t *Type) Losses(kinds LossKind) Losses {
	losses := Losses{encoding: t.encoding}
	for _, loss := range t.allLosses() {
		if loss.kind&kinds != 0 {
			losses.List = append(losses.List, loss)
		}
	}
	return losses
}

func (t *Type) addLoss(kind LossKind, path, why, advice string) {
	t.ownLosses = append(t.ownLosses, Loss{path, kind, why, advice})
}

// The advice for several losses.
const (
	storeExported = `if you cannot change the type, hold or embed it in a field with the tag reside:"exported", ` +
		"which stores only its exported parts, or "
	nameEmbedded = "declare the embedded field with a name, or "
	removeOption = "remove the option, and keep the stored name of a renamed field, or "
)

func hasType(t reflect.Type, which string) string {
	return "has the type " + t.String() + ", which " + which
}

// A visit is a type at one place within a root.
type visit struct {
	typ       *Type
	isPartial bool
}

// findLosses reports each type only at the first path that leads to it.
func (t *Type) findLosses() (losses []Loss) {
	visited := map[visit]bool{}
	var walk func(v visit, path string)
	walk = func(v visit, path string) {
		t := v.typ
		if t == nil || visited[v] {
			return
		}
		visited[v] = true
		for _, loss := range t.localLosses(fieldOf(path)) {
			loss.Path = joinPath(path, loss.Path)
			if loss.kind != unreachable || !v.isPartial {
				losses = append(losses, loss)
			}
		}

		if t.IsInterned || (t.Write == "") != (t.Read == "") {
			walk(visit{t.ByKind(), v.isPartial}, path)
		}
		walk(visit{t.Key, v.isPartial}, path+"[key]")
		walk(visit{t.Elem, v.isPartial}, path+"[]")
		for _, f := range t.Fields {
			if f.HasData {
				walk(visit{f.Type, v.isPartial || f.IsPartial}, joinPath(path, f.path))
			}
		}
	}
	walk(visit{typ: t}, "")
	return losses
}

// localLosses returns the losses of t without those of its parts. field is the path to t from the outermost struct.
func (t *Type) localLosses(field string) []Loss {
	kind := t.Go.Kind()
	isOpaque := t.Names != nil && len(t.Fields) == 0 && t.ownLosses != nil && t.ownLosses[0].kind == unreachable
	hasNoForm := kind == reflect.Func || kind == reflect.Chan || kind == reflect.UnsafePointer ||
		kind == reflect.Complex64 || kind == reflect.Complex128
	isMsgpack := t.encoding.tag == "msgpack" && t.encoding.parts == nil
	switch {
	case t.encoding.tag == "": // the codec is unknown
		return nil
	case kind == reflect.Interface:
		return []Loss{{"", Untyped, hasType(t.Go, "is an interface"), ""}}
	case (isOpaque || hasNoForm) && isMsgpack && isRegistered(t.Go):
		return nil
	case hasNoForm && isMsgpack && t.Write == "":
		return []Loss{{"", unreachable, hasType(t.Go, "cannot be encoded"), storeExported}}
	case hasNoForm && t.Write == "": // JSON fails even if it is nil
		return []Loss{{"", unreachable, hasType(t.Go, "cannot be encoded"), ""}}
	case isOpaque && strings.Contains(field, "."): // the struct that holds it may be another package's
		return []Loss{{"", unreachable, hasType(t.Go, "has no exported fields"), storeExported}}
	case isOpaque && field != "": // it is usually another package's type, so the user can change only the field that holds it
		return []Loss{{"", unreachable, hasType(t.Go, "has no exported fields"), ""}}
	}
	return t.ownLosses
}

func joinPath(outer, inner string) string {
	if outer == "" || inner == "" || inner[0] == '[' {
		return outer + inner
	}
	return outer + "." + inner
}

// fieldOf returns path from its first field on, or "" if it leads only through maps and slices.
func fieldOf(path string) string {
	return strings.TrimLeft(strings.ReplaceAll(path, "[key]", "[]"), "[].")
}

// maxShown is the number of fields that a message names.
const maxShown = 5

// String describes the losses, of which there must be at least one, and their remedies.
func (l Losses) String() string {
	var parts []string
	remedies := "use a codec that stores it"
	for i, loss := range l.List[:min(len(l.List), maxShown)] {
		field := fieldOf(loss.Path)
		if field == "" {
			parts = append(parts, "the value "+loss.why)
			continue
		}
		parts = append(parts, "the field "+field+" "+loss.why)
		if i == 0 || loss.advice != "" {
			remedies = fmt.Sprintf(`%somit such a field with the tag %s:"-"`, loss.advice, l.encoding.tag)
		}
	}
	if more := len(l.List) - len(parts); more > 0 {
		parts = append(parts, fmt.Sprintf("%d more fields cannot be stored", more))
	}
	return strings.Join(parts, ", and ") + "; " + remedies
}

// HasData reports whether a program may expect the value of the struct field f to be stored.
func HasData(f reflect.StructField) bool {
	if f.Name == "_" {
		return false
	}
	if f.Type.Kind() == reflect.Pointer {
		return !isSynchronization(f.Type.Elem())
	}
	return !IsStateless(f.Type)
}

// IsStateless reports whether the values of t have no state that would be meaningful in a copy.
func IsStateless(t reflect.Type) bool {
	switch {
	case t.Size() == 0, isSynchronization(t), t == reflect.TypeFor[sync.Locker]():
		return true
	case t.Kind() == reflect.Array:
		return IsStateless(t.Elem())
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

// isBookkeeping reports whether f is a field that protoc-gen-go has added to the message t for its own use.
func isBookkeeping(t reflect.Type, f reflect.StructField) bool {
	return (f.Name == "state" || f.Name == "sizeCache" || f.Name == "weakFields") && isMessage(t)
}

// isUnknownFields reports whether f is the field in which the protocol buffer t retains the data of a newer sender.
// MessagePack stores it as if it were exported and had omitempty.
func isUnknownFields(t reflect.Type, f reflect.StructField) bool {
	return f.Name == "unknownFields" && isMessage(t)
}

func isMessage(t reflect.Type) bool {
	return t.Field(0).Name == "state" && t.Field(0).Type.Name() == "MessageState"
}
