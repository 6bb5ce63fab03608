package types

import (
	"context"
	"encoding/json/jsontext"
	"math"
	"reflect"
	"strconv"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/typeinfo"
	"github.com/residedb/reside/store"
)

// A Document is a handle for a JSON document, or for the values at a path in one. Unlike a [String] with the [JSON]
// codec, it reads and changes a part of a document without encoding or logging the rest.
//
// T is the type of the values at the path, which are converted by encoding/json. Use [encoding/json.RawMessage] for their
// text. If the path has several matches, a write changes all of them. The methods for TTLs apply to the whole key.
//
// A write returns [ErrEncode] if a part of the value would be lost, as an unexported field or invalid UTF-8 would, or if T
// could not read it, as with MarshalText but no UnmarshalText. A number is stored as a 64-bit integer or a float64, so
// one with more digits is rejected too. In an interface, an integer that a float64 would round is returned as an int64 or
// a uint64. A read returns [ErrDecode] if a field that has no name in a json tag seems to have been renamed.
//
// A method takes time proportional to the size of the values that it reads or writes, and to the number of values
// that the path visits. For a path of names and indexes, that number is the path's length.
//
// A path means the same on a remote store. If the server is Redis and might give another result, a method downloads the
// document and runs in a transaction; see "Redis's JSON dialect" in the README of package store/resp. Inside
// a remote transaction, every write downloads the document, subject to remote.Options.MaxTxKeySize.
type Document[T any] struct {
	handle
	path *documentPath
}

// A documentPath is a JSONPath, or the reason why the caller's path is not valid.
type documentPath struct {
	path command.JSONPath
	err  error
}

var documentRoot = &documentPath{path: command.JSONRoot}

// NewDocument returns a handle for the whole document at the given key in db, which is a store or a transaction.
func NewDocument[T any](db store.DB, key string) Document[T] {
	return Document[T]{open(db, key, 0), documentRoot}
}

// NewDocumentPath is like NewDocument, but returns a handle for the values that a JSONPath (RFC 9535) selects, such as
// "$.address.city" or "$.items[?@.price > 10]". A legacy path of Redis, such as "address.city", also works. If the
// path is malformed, the methods that use it return [store.ErrJSONPath].
func NewDocumentPath[T any](db store.DB, key, path string) Document[T] {
	return Document[T]{open(db, key, 0), newDocumentPath(path)}
}

func newDocumentPath(path string) *documentPath {
	parsed, err := command.ParseJSONPath(path)
	return &documentPath{parsed, err}
}

// In returns a copy of the handle that operates inside the transaction tx.
func (d Document[T]) In(tx store.DB) Document[T] { return Document[T]{d.raw.in(tx), d.path} }

// Get returns the first value at the path. ok is false if the key does not exist or the path has no match.
//
// Redis: JSON.GET
func (d Document[T]) Get(ctx context.Context) (v T, ok bool, err error) {
	var first [1]T
	if ok, err = d.path.get(ctx, &d.raw, &first); err != nil {
		return v, false, err
	}
	return first[0], ok, nil
}

// Values returns all values at the path, in the order in which it selects them. It returns none if the key does not exist.
//
// Redis: JSON.GET
func (d Document[T]) Values(ctx context.Context) (vs []T, err error) {
	if _, err = d.path.get(ctx, &d.raw, &vs); err != nil {
		return nil, err
	}
	return vs, nil
}

// Exists reports whether the path has a match.
//
// Redis: JSON.TYPE
func (d Document[T]) Exists(ctx context.Context) (bool, error) {
	r, err := d.path.run(ctx, &d.raw, command.JSONType, command.JSONArgs{HasPath: true})
	return len(r.Items) > 0, err
}

// Set replaces the values at the path with v. If there is none, it creates the document or adds the member that the
// path names, but returns [store.ErrJSONPath] if the parent of that member is missing. It keeps the key's TTL.
//
// Redis: JSON.SET
func (d Document[T]) Set(ctx context.Context, v T) error {
	return d.path.store(ctx, &d.raw, command.JSONSet, &v)
}

// Merge is like Set, but applies patch as a JSON merge patch (RFC 7396): it merges objects recursively, and removes
// the members that are null in patch. A struct field that must not change needs the option omitzero. As in
// Redis, patch is stored unchanged if the path has no match, and a patch that is null stores null.
//
// Redis: JSON.MERGE
func (d Document[T]) Merge(ctx context.Context, patch T) error {
	return d.path.store(ctx, &d.raw, command.JSONMerge, &patch)
}

// Append appends the elements of more, which must be a slice or an array, to the arrays at the path. It returns the
// new length of the first one, or [store.ErrJSONPath] if there is none. If more is empty, Append only reads that
// length.
//
// Redis: JSON.ARRAPPEND
func (d Document[T]) Append(ctx context.Context, more T) (length int64, err error) {
	return d.path.append(ctx, &d.raw, &more)
}

// Add adds delta to the numbers at the path. It returns the first sum, or [store.ErrJSONPath] if there is no number. A
// stored integer stays an exact 64-bit integer if delta is a whole number of at most 2^53; other sums are stored as
// floating-point numbers.
//
// If T is an integer type, Add returns [store.ErrNotInteger] for any other delta, and [store.ErrOverflow] if a sum does
// not fit in T and an int64.
//
// Redis: JSON.NUMINCRBY
func (d Document[T]) Add(ctx context.Context, delta float64) (sum float64, err error) {
	return d.path.addTo(ctx, &d.raw, reflect.TypeFor[T](), delta)
}

// Delete deletes the values at the path, and reports whether there were any. As in Redis, it deletes the key if the
// path is the root, or if it removes the root's last member or element.
//
// Redis: JSON.DEL
func (d Document[T]) Delete(ctx context.Context) (bool, error) {
	r, err := d.path.run(ctx, &d.raw, command.JSONDel, command.JSONArgs{HasPath: true})
	return r.N > 0, err
}

// The methods of documentPath take pointers to the values, so that they are compiled only once.

type jsonCommand = *command.Def[command.JSONArgs, command.JSONResult]

// run runs c on the values at p. Of the items in the result, the caller may use only numbers.
func (p *documentPath) run(
	ctx context.Context, h *rawHandle, c jsonCommand, a command.JSONArgs,
) (command.JSONResult, error) {
	a.Key = h.key()
	if p.err != nil {
		return command.JSONResult{}, command.WithKeys(p.err, a.Key)
	}
	return p.path.Run(ctx, h.tgt, c, a)
}

// get decodes the matches into the array or slice that to points to, and reports whether there are any.
func (p *documentPath) get(ctx context.Context, h *rawHandle, to any) (ok bool, err error) {
	r, err := p.run(ctx, h, command.JSONGet, command.JSONArgs{})
	if err != nil || !r.Exists || string(r.Text) == "[]" {
		return false, err
	}
	if err := marshal.DecodeDocument(r.Text, to); err != nil {
		return false, &valueError{kind: ErrDecode, key: h.name(), typ: reflect.TypeOf(to).Elem().Elem(), cause: err}
	}
	return true, nil
}

// errUnencodable returns the ErrEncode for the value that v points to.
func errUnencodable(h *rawHandle, v any, cause error) error {
	return &valueError{kind: ErrEncode, key: h.name(), typ: reflect.TypeOf(v).Elem(), cause: cause}
}

// errNoTarget returns the error for a write whose path leads to nothing that it can change.
func errNoTarget(h *rawHandle, missing string) error {
	return command.WithKeys(arg.Error{Kind: store.ErrJSONPath, Message: "JSON path " + missing}, h.key())
}

func (p *documentPath) store(ctx context.Context, h *rawHandle, c jsonCommand, v any) error {
	text, err := marshal.EncodeDocument(v)
	if err != nil {
		return errUnencodable(h, v, err)
	}
	r, err := p.run(ctx, h, c, command.JSONArgs{Value: text})
	if err == nil && !r.Exists {
		return errNoTarget(h, "has no match, and its parent is not an existing object")
	}
	return err
}

// first runs c and returns the result for the first match that has the type that c needs, which is named want.
func (p *documentPath) first(
	ctx context.Context, h *rawHandle, c jsonCommand, a command.JSONArgs, want string,
) (command.JSONItem, error) {
	r, err := p.run(ctx, h, c, a)
	if failed(err) {
		return command.JSONItem{}, err
	}
	for _, item := range r.Items {
		if item.OK {
			return item, err
		}
	}
	return command.JSONItem{}, errNoTarget(h, "matches no "+want)
}

func (p *documentPath) append(ctx context.Context, h *rawHandle, more any) (length int64, err error) {
	text, err := marshal.EncodeDocument(more)
	if err != nil {
		return 0, errUnencodable(h, more, err)
	}

	// The list of the elements can be much larger than the text.
	if err := command.CheckJSON(text); err != nil {
		return 0, command.WithKeys(err, h.key())
	}
	elements, ok := marshal.SplitArray(text)
	if !ok {
		return 0, errUnencodable(h, more, msgpack.Explain("Append needs a value whose JSON is an array", nil))
	}
	c := command.JSONArrAppend
	if len(elements) == 0 {
		c = command.JSONArrLen
	}
	a := command.JSONArgs{HasPath: true, Values: elements}
	n, err := p.first(ctx, h, c, a, "array")
	return n.Int(), err
}

var errFraction = error(arg.Error{Kind: store.ErrNotInteger,
	Message: "delta for an integer type must be a whole number of at most 2^53"})

// addTo is like add, but fails if the type t could not read a sum.
func (p *documentPath) addTo(ctx context.Context, h *rawHandle, t reflect.Type, delta float64) (sum float64, err error) {
	d := describeType(typeinfo.Indirect(t))
	switch {
	case math.IsNaN(delta) || math.IsInf(delta, 0):
		return 0, command.WithKeys(store.ErrInfinite, h.key())
	case d.format() != marshal.Int && d.format() != marshal.Uint:
		return p.add(ctx, h, delta)
	case delta != math.Trunc(delta) || math.Abs(delta) > 1<<53:
		return 0, command.WithKeys(errFraction, h.key())
	case d == int64Descriptor: // the command itself checks that range
		return p.add(ctx, h, delta)
	}

	checked := func(at *command.Target) error {
		in := h.withTarget(at).raw
		var matches []jsontext.Value
		if _, err := p.get(ctx, &in, &matches); err != nil {
			return err
		}
		for _, match := range matches {
			old, isInteger := arg.ParseInt(match)
			if match.Kind() == '0' && (!isInteger || !d.integerRange().HasSum(old, int64(delta))) {
				return command.WithKeys(store.ErrOverflow, in.key())
			}
		}
		sum, err = p.add(ctx, &in, delta)
		return err
	}
	if h.tgt.Remote != nil { // a transaction would download the document
		err = checked(h.tgt)
	} else {
		err = h.tgt.Transact(ctx, h.key(), false, checked)
	}
	return sum, err
}

func (p *documentPath) add(ctx context.Context, h *rawHandle, delta float64) (sum float64, err error) {
	format := byte('f')
	if math.Abs(delta) > 1<<53 {
		format = 'e'
	}
	a := command.JSONArgs{Value: strconv.AppendFloat(nil, delta, format, -1, 64)}
	n, err := p.first(ctx, h, command.JSONNumIncrBy, a, "number")
	if failed(err) {
		return 0, err
	}
	return n.Float(), err
}
