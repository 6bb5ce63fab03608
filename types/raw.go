package types

import (
	"unsafe"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A rawHandle is the state of a handle: the target, the key with its precomputed hash, and the codecs. Handles are
// often created per call, so it has four words, which are passed in registers; five would go through memory.
type rawHandle struct {
	tgt  *command.Target
	data *byte  // the first byte of the key
	bits uint64 // the key's length and two descriptors
	hash uint64
}

// The layout of rawHandle.bits.
const (
	lengthMask      = 1<<codecShift - 1
	codecShift      = 64 - 2*descriptorBits // the descriptor of values, members and hash fields
	valueCodecShift = 64 - descriptorBits   // the descriptor of a hash's values
)

// open returns a handle whose values have the built-in encoding d.
func open(db store.DB, key string, d descriptor) handle {
	return handle{rawHandle{
		tgt:  bridge.Target(db).ForKey(key),
		data: unsafe.StringData(key),
		bits: uint64(len(key)) | uint64(d)<<codecShift,
		hash: engine.HashString(key),
	}}
}

// openCodec returns a handle that uses the codec c, or the built-in encoding if c is nil.
func openCodec[T any](db store.DB, key string, c Codec[T]) handle {
	return openDescribed(db, key, describeCodec(c), c)
}

// openDescribed returns a handle with the descriptor d, which uses c if d is customDescriptor.
func openDescribed(db store.DB, key string, d descriptor, c anyCodec) handle {
	h := open(db, key, d)
	if d != customDescriptor {
		return h
	}
	return h.raw.withCodecs(&customCodecs{c})
}

// in returns a copy of the handle that operates on tx, with the same codecs.
func (h rawHandle) in(tx store.DB) handle { return h.withTarget(h.tgt.Join(bridge.Target(tx))) }

// inAnyDB is like in for a topic, which all databases share.
func (h rawHandle) inAnyDB(tx store.DB) handle {
	return h.withTarget(h.tgt.JoinAnyDB(bridge.Target(tx)))
}

func (h rawHandle) withTarget(to *command.Target) handle {
	custom := h.customCodecs()
	h.tgt = to
	if custom != nil {
		return h.withCodecs(custom)
	}
	return handle{h}
}

// withDescriptor returns a copy of the handle for values of another type, which have the built-in encoding d.
func (h rawHandle) withDescriptor(d descriptor) handle {
	h.bits = h.bits&lengthMask | uint64(d)<<codecShift
	return handle{h}
}

// name returns the name of the handle's key.
func (h *rawHandle) name() string { return unsafe.String(h.data, h.bits&lengthMask) }

// key returns the handle's key in the engine's form.
func (h *rawHandle) key() engine.Key {
	k := engine.Key{B: unsafe.Slice(h.data, h.bits&lengthMask), Hash: h.hash}
	if h.tgt != nil { // nil for a zero handle that is passed to another handle's method
		k.DB = h.tgt.DB
	}
	return k
}

// keyAt stores the handle's key in k and returns k. Fast paths use it because it does not copy the struct, as key does.
func (h *rawHandle) keyAt(k *engine.Key) *engine.Key {
	k.B = unsafe.Slice(h.data, h.bits&lengthMask)
	k.Hash = h.hash
	k.DB = h.tgt.DB
	return k
}

func (h *rawHandle) descriptor() descriptor {
	return descriptor(h.bits>>codecShift) & (1<<descriptorBits - 1)
}

func (h *rawHandle) valueDescriptor() descriptor { return descriptor(h.bits >> valueCodecShift) }

// codecOf returns the codec of the handle's values or members, or of the fields of a hash.
func codecOf[T any](h *rawHandle) codec {
	var p *T
	return h.codecAt(0, p, unsafe.Sizeof(*p))
}

// lookupCodecOf is like codecOf for a value that is only compared with stored ones.
func lookupCodecOf[T any](h *rawHandle) codec { return codecOf[T](h).forLookup() }

// valueCodecOf returns the codec of a hash's values.
func valueCodecOf[V any](h *rawHandle) codec {
	var p *V
	return h.codecAt(1, p, unsafe.Sizeof(*p))
}

// codecAt returns the handle's first or second codec, for the type that p points to, which has the given size. It is
// not inlined, because nearly every typed method would get a copy.
//
//go:noinline
func (h *rawHandle) codecAt(i int, p any, size uintptr) codec {
	d := h.descriptor()
	if i == 1 {
		d = h.valueDescriptor()
	}
	if d == customDescriptor {
		return codec{descriptor: d, custom: &h.customCodecs()[i], key: h.name()}
	}
	if d.size() != size && d.isPlain() { // the handle was created for another type
		d = describeElem(p) | d&memberFlag
	}
	return codec{descriptor: d, key: h.name()}
}

// A customTarget is the target of a handle with custom codecs. The handle points to the embedded Target, so that
// other handles need no field for codecs.
type customTarget struct {
	command.Target
	codecs customCodecs
}

// customCodecs holds a Codec, or nil, for each of a handle's descriptors.
type customCodecs [2]anyCodec

// withCodecs returns a copy of the handle that carries the custom codecs c.
func (h rawHandle) withCodecs(c *customCodecs) handle {
	t := &customTarget{*h.tgt, *c}
	h.tgt = &t.Target
	return handle{h}
}

// customCodecs returns the handle's custom codecs, or nil if it has none.
func (h *rawHandle) customCodecs() *customCodecs {
	if h.descriptor() != customDescriptor && h.valueDescriptor() != customDescriptor {
		return nil
	}
	return &(*customTarget)(unsafe.Pointer(h.tgt)).codecs
}
