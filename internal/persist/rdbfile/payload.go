package rdbfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/persist"
)

// footSize is the size of the version and checksum that end a DUMP payload:
//
//	| type 1 B | value | version 2 B | CRC64 of all before 8 B |

const footSize = 10

// ErrPayload is returned when a payload has a wrong checksum, or a newer version and unknown data.
var ErrPayload = errors.New("rdb: payload has an unsupported version or a wrong checksum")

// Value is the decoded form of a DUMP payload. The fields are documented at rdb.Value.
type Value struct {
	Kind     Kind
	Form     int64
	Elements [][]byte
	Newer    bool
}

// AppendPayload appends the DUMP payload of v to dst. The payload has version 9, which Redis 5 and later can
// restore, except that a stream has version 10, a stream with consumers 11, a hash with field TTLs 12, a stream
// with idempotent IDs 13, and one with released entries 14. It returns ErrInvalid if v is malformed. O(n).
func AppendPayload(dst []byte, v Value) ([]byte, error) {
	start := len(dst)
	k := keyState{kind: int64(v.Kind), typ: typeOfKind(int64(v.Kind))}
	if k.typ == nil || len(v.Elements) == 0 {
		return dst, fmt.Errorf("%w: cannot encode a %s with %d elements", ErrInvalid, v.Kind, len(v.Elements))
	}
	e := encoder{opts: &Options{}, key: &k, buf: dst}
	if k.kind == effect.String {
		e.buf = append(e.buf, byte(typeString))
		e.str(v.Elements[0])
		return appendFoot(e.buf, start, firstVersion), nil
	}
	k.left = int64(len(v.Elements) / k.typ.parts)
	how := k.chooseEncoding(v.Form, v.Elements)
	e.version = max(how.version, how.payload, firstVersion)
	e.buf = append(append(e.buf, byte(how.typ)), how.head...)
	if !how.uncounted {
		e.buf = appendLength(e.buf, uint64(k.left))
	}
	if err := e.extend(v.Elements); err != nil {
		return dst, err
	}
	return appendFoot(e.buf, start, uint16(e.version)), nil
}

func appendFoot(b []byte, start int, version uint16) []byte {
	b = binary.LittleEndian.AppendUint16(b, version)
	return binary.LittleEndian.AppendUint64(b, crcUpdate(0, b[start:]))
}

// ReadPayload decodes the DUMP payload b. It is documented at rdb.ReadPayload.
func ReadPayload(b []byte) (Value, error) {
	p, err := openPayload(b)
	if err != nil {
		return Value{}, err
	}
	v, err := p.value()
	if err != nil {
		return Value{}, p.failure(err)
	}
	v.Newer = p.newer()
	return v, nil
}

// payload is a DUMP payload whose checksum has been verified.
type payload struct {
	in      input // the payload without its version and checksum
	version int
}

// openPayload verifies the checksum of the DUMP payload b. Since Redis 8.4, a checksum of 0 means that there is none;
// a cluster node sends such payloads to its replicas and its AOF while it imports slots.
func openPayload(b []byte) (payload, error) {
	end := len(b) - footSize
	if end < 0 {
		return payload{}, ErrPayload
	}
	p := payload{newBytesInput(b[:end], "payload"), int(binary.LittleEndian.Uint16(b[end:]))}
	stored := binary.LittleEndian.Uint64(b[len(b)-8:])
	if unchecked := stored == 0 && p.version >= timedVersion && !p.valkey(); !unchecked && stored != crcUpdate(0, b[:len(b)-8]) {
		return payload{}, ErrPayload
	}
	return p, nil
}

// valkey reports whether p has Valkey's own format. A payload has no magic string, so only its version can tell.
// If the versions of Redis ever reach those of Valkey, Redis's own types become unknown, but are not misread:
// Valkey's own types have numbers that Redis no longer writes.
func (p *payload) valkey() bool { return p.version >= valkeyVersion }

// newer reports whether p has a later version than this package knows.
func (p *payload) newer() bool {
	if p.valkey() {
		return p.version > newestValkeyVersion
	}
	return p.version > newestVersion
}

// failure returns the error to report for err, an error from decoding p. The checksum of p is not wrong, so apparent
// corruption in a newer version is a change of the format.
func (p *payload) failure(err error) error {
	var c *persist.CorruptionError
	if !p.newer() || !errors.As(err, &c) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrPayload, p.in.versionError(p.version, c))
}

// valueType reads the type of the value, after any key metadata, and returns its decoder or an error.
func (p *payload) valueType() (*reading, error) {
	in := &p.in
	b := in.byte()
	if b == opKeyMeta && !p.valkey() {
		var meta keyMeta
		in.skipKeyMeta(&meta)
		if meta.required != "" {
			in.fail(&UnsupportedError{File: in.name, Skipped: Skipped{What: keyMetadata, Module: meta.required}})
		}
		b = in.byte()
	}
	t := typeOf(b, p.valkey())
	switch what, _ := unsupportedType(t); {
	case what != "":
		how, module := in.moduleOf(t)
		if how != nil {
			return how, in.err
		}
		in.fail(&UnsupportedError{File: in.name, Skipped: Skipped{What: what, Module: module}})
	case readingOf(t) == nil:
		in.unknownType(b)
	}
	return readingOf(t), in.err
}

// value decodes the payload of a key.
func (p *payload) value() (v Value, err error) {
	how, err := p.valueType()
	if err != nil {
		return v, err
	}
	in := &p.in
	to := collector{value: &v}
	var x value
	x.begin(in, how, effect.KeyInfo{}, &to)
	for x.step() {
	}
	switch {
	case in.err != nil:
		return Value{}, in.err
	case x.unsupported != "":
		return Value{}, &UnsupportedError{File: in.name, Skipped: Skipped{What: x.unsupported, Module: kindName(how.kind)}}
	case x.empty:
		return Value{}, &persist.CorruptionError{File: in.name, Reason: "collection is empty"}
	case how.kind == effect.String:
		v.Elements = to.joined()
	}
	return v, nil
}

// collector is a sink that copies elements into a Value.
type collector struct {
	value *Value
	arena []byte // shared backing array for short elements
}

func (g *collector) Key(m effect.KeyInfo) {
	g.value.Kind = Kind(m.Kind)
	g.value.Form = m.Form
}
func (g *collector) Begun() bool { return len(g.value.Elements) > 0 }
func (g *collector) Close()      {}

func (g *collector) Element(parts ...[]byte) error {
	for _, p := range parts {
		g.value.Elements = append(g.value.Elements, g.clone(p))
	}
	return nil
}

// clone returns a copy of b. Short elements share larger allocations.
func (g *collector) clone(b []byte) []byte {
	if len(b) > cap(g.arena)-len(g.arena) {
		if len(b) > 1<<10 {
			return append([]byte(nil), b...)
		}
		g.arena = make([]byte, 0, min(max(2*cap(g.arena), 256, len(b)), 16<<10))
	}
	at := len(g.arena)
	g.arena = append(g.arena, b...)
	return g.arena[at:len(g.arena):len(g.arena)]
}

// joined returns the collected pieces of a string, concatenated into a single element.
func (g *collector) joined() [][]byte {
	if len(g.value.Elements) == 1 {
		return g.value.Elements
	}
	return [][]byte{slices.Concat(g.value.Elements...)}
}
