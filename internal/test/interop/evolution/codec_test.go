package evolution

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	library "github.com/vmihailenco/msgpack/v5"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/test/testenv"
)

// A checker reports the failures of one call.
type checker struct {
	*testing.T
	subject     string
	predictions []prediction
}

// expect ends the test unless ok is true.
func (c checker) expect(ok bool, format string, args ...any) {
	if ok {
		return
	}
	c.Helper()
	first := c.predictions[0]
	c.Logf("written by %v\nread by %v", source(first.stored.Type()), source(first.want.Type()))
	for _, p := range c.predictions {
		c.Logf("stored %s\nwant %s, may fail: %t, must fail: %t", show(p.stored), show(p.want), p.mayFail, p.mustFail)
	}
	c.Fatalf("%s: expected %s", c.subject, fmt.Sprintf(format, args...))
}

// isPredicted reports whether a read may return got for one of the stored values.
func (c checker) isPredicted(got reflect.Value) bool {
	text := show(got)
	return slices.ContainsFunc(c.predictions, func(p prediction) bool {
		return p.unspecified || (!p.mustFail && show(p.want) == text)
	})
}

func (c checker) mayFail() bool {
	return slices.ContainsFunc(c.predictions, func(p prediction) bool { return p.mayFail })
}

// checkRead checks the result of decoding one of the stored values.
func (c checker) checkRead(got reflect.Value, err error) {
	c.Helper()
	if err != nil {
		c.expect(c.mayFail(), "no error, got %v", err)
	} else if !c.isPredicted(got) {
		c.expect(false, "the stored value or an error, got %s", show(got))
	}
}

func encode(t *testing.T, v reflect.Value) []byte {
	b, err := msgpack.Append(nil, v.Addr().Interface(), msgpack.Lookup)
	require.NoError(t, err)
	return b
}

// TestCodec tests the functions without type parameters, for which types can be built at run time.
func TestCodec(t *testing.T) {
	g := &generator{Rand: testenv.Rand(t, 0)}
	outcomes := map[[2]bool]int{}
	for i := range testenv.Long(10000, testenv.Short(600, 200)) {
		versions := g.versions(i)
		for range testenv.Long(12, 6) {
			stored := g.value(pick(g, versions...))
			if name := lostField(stored.Type()); name != "" {
				checkRefused(t, stored, name)
				continue
			}
			later := pick(g, versions...)
			p := predict(stored, later, asMap)
			outcomes[[2]bool{p.mayFail, p.mustFail}]++
			checkMap(t, p)
			checkEntry(t, predict(stored, later, asEntry))
		}
	}
	require.Len(t, outcomes, 3, "expected reads that must succeed, may fail and must fail")
}

// versions draws the root type with the index i, and two successive changes of it.
func (g *generator) versions(i int) []reflect.Type {
	g.fields = 0
	versions := []reflect.Type{g.root(i)}
	for range 2 {
		versions = append(versions, g.change(versions[len(versions)-1], change(g.IntN(int(changes)))))
	}
	return versions
}

func checkRefused(t *testing.T, v reflect.Value, name string) {
	_, err := msgpack.Append(nil, v.Addr().Interface(), msgpack.Store)
	require.ErrorContains(t, err, `msgpack:"-"`, "%v", v.Type())
	require.ErrorContains(t, err, name)
	err = marshal.LayoutOf(v.Type(), false).Encode(new(marshal.Entry), v, msgpack.Store)
	require.ErrorContains(t, err, name, "%v", v.Type())
}

func checkMap(t *testing.T, p prediction) {
	c := checker{t, "MessagePack", []prediction{p}}
	b, err := msgpack.Append(nil, p.stored.Addr().Interface(), msgpack.Member)
	c.expect(err == nil, "no error from Append, got %v", err)
	if isLikeLibrary(p.stored.Type()) {
		want, err := library.Marshal(p.stored.Addr().Interface())
		c.expect(err == nil && bytes.Equal(b, want), "the library's bytes %x, got %x (%v)", want, b, err)
	}

	later := p.want.Type()
	got := reflect.New(later)
	err = msgpack.Decode(b, got.Interface())
	c.checkRead(got.Elem(), err)
	if flat, v := msgpack.FlatFor(later), reflect.New(later); flat.Accepts(b) && flat.Decode(string(b), v.UnsafePointer()) {
		c.checkRead(v.Elem(), nil)
	}

	memberErr := msgpack.CheckMember(b, later)
	c.expect(memberErr == nil || !msgpack.IsRegular(b, later), "IsRegular to agree with %v", memberErr)
	c.expect(memberErr == nil || !keepsMembers(p.stored.Type(), later), "a valid member, got %v", memberErr)
	if err != nil {
		c.expect(memberErr != nil, "CheckMember to fail as Decode does")
		return
	}
	if p.unspecified {
		return
	}
	again := encode(t, p.want)
	c.expect(memberErr != nil || bytes.Equal(again, b), "CheckMember to fail, because %x becomes %x", b, again)

	normal, err := msgpack.Normalize(b, later)
	c.expect(err == nil, "no error from Normalize, got %v", err)
	want, err := msgpack.Normalize(again, later)
	c.expect(err == nil && bytes.Equal(normal, want), "the normal form %x, got %x (%v)", want, normal, err)
}

// isLikeLibrary reports whether vmihailenco/msgpack must write the same bytes for t. It does not sort maps, cannot
// omit an embedded pointer, and takes an indirect zero for empty.
func isLikeLibrary(t reflect.Type) bool {
	switch {
	case t.Kind() == reflect.Map, t == anyType:
		return false
	case hasElem(t):
		return isLikeLibrary(t.Elem())
	case !isStruct(t):
		return true
	}
	return !slices.ContainsFunc(flatten(t, asMap), func(f field) bool {
		isOptional := f.omitEmpty && !slices.Contains(flatTypes, f.Type)
		return f.inPointer || isOptional || !isLikeLibrary(f.Type)
	})
}

func checkEntry(t *testing.T, p prediction) {
	if len(written(p.stored, asEntry)) == 0 { // Redis has no entries without fields
		return
	}
	c := checker{t, "stream entry", []prediction{p}}
	var e marshal.Entry
	err := marshal.LayoutOf(p.stored.Type(), false).Encode(&e, p.stored, msgpack.Store)
	c.expect(err == nil, "no error from Encode, got %v", err)
	got := reflect.New(p.want.Type()).Elem()
	c.checkRead(got, marshal.LayoutOf(got.Type(), false).Decode(e.Pairs, got, new(marshal.Strings)))
}

// TestFastPaths compares the generic functions, which have fast paths for flat structs, with the general ones.
func TestFastPaths(t *testing.T) {
	g := &generator{Rand: testenv.Rand(t, 1)}
	for earlier, later := range pairs() {
		for range testenv.Short(100, 10) {
			p := predict(g.value(earlier.typ), later.typ, asMap)
			c := checker{t, "fast path", []prediction{p}}
			b, err := earlier.encode(p.stored.Interface())
			if lostField(earlier.typ) != "" {
				c.expect(err != nil, "an error from AppendValue")
				continue
			}
			c.expect(err == nil && bytes.Equal(b, encode(t, p.stored)), "the bytes of Append, got %x (%v)", b, err)
			got, err := later.decode(b)
			c.checkRead(reflect.ValueOf(got), err)
			err = later.decodeMember(b)
			general := msgpack.CheckMember(b, later.typ)
			c.expect((err == nil) == (general == nil), "MemberValue to return %v, got %v", general, err)

			// The paths must also agree on bytes that no version of the type has written.
			b[g.IntN(len(b))] += pick[byte](g, 1, 255)
			if msgpack.IsRegular(b, later.typ) {
				c.expect(msgpack.CheckMember(b, later.typ) == nil, "%x not to be regular", b)
			}
			got, err = later.decode(b)
			want := reflect.New(later.typ)
			general = msgpack.Decode(b, want.Interface())
			c.expect((err == nil) == (general == nil), "Value(%x) to return %v, got %v", b, general, err)
			if err == nil {
				c.expect(show(reflect.ValueOf(got)) == show(want), "Value(%x) to return what Decode does", b)
			}
		}
	}
}
