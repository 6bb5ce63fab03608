package table

import (
	"sync"
	"unsafe"

	"github.com/residedb/reside/internal/table/storage"
)

// A call holds the buffers of one call of a method, and the state that lasts from one of its steps to the next. It is
// pooled.
type call struct {
	handle
	storageTx *storage.Tx // see openTx

	// Buffers.
	field   []byte // the section of the records, followed by a key
	value   []byte // an encoded record
	values  indexValues
	entries storage.Entries
	match   storage.Match

	claimed map[string][]byte // the keys by unique entry, in a step that writes several records; otherwise nil
	unique  uniqueness

	maintains bool // see beginMaintenance

	scanner
	loop   loop
	writes []recordWrite // of the last run of a step, while the table has loops
}

var callPool = sync.Pool{New: func() any { return new(call) }}

// begin returns a new call. The caller must call end.
func (h handle) begin() *call {
	c := callPool.Get().(*call)
	c.handle = h
	return c
}

// beginMaintenance is like begin, but the call also works on an unfinished copy. It must not show records to the user.
func (h handle) beginMaintenance() *call {
	c := h.begin()
	c.maintains = true
	return c
}

// maxPooledBytes is the size of the largest buffer that is returned to a pool.
const maxPooledBytes = 256 << 10

func (c *call) end() {
	c.releaseTx()
	c.handle = handle{}
	c.claimed = nil
	c.maintains = false
	c.unique = uniqueness{}
	c.scan = scan{}
	c.writes = nil
	if c.loop.view.target != nil {
		c.loop.view = loopView{}
		c.loop.moves = nil
		c.loop.owed = nil
	}
	if cap(c.value)+cap(c.match.Value)+cap(c.values.buf)+cap(c.copies) <= maxPooledBytes {
		callPool.Put(c)
	}
}

// finish ends c, and returns err with the table and the operation.
func (c *call) finish(op string, err error) error {
	err = c.wrap(op, err)
	c.end()
	return err
}

// openTx returns the Tx in which the call's steps run.
func (c *call) openTx() *storage.Tx {
	if c.storageTx == nil {
		c.storageTx = storage.NewTx(c.target, c.storage)
		c.storageTx.Snapshot = c.snapshot
	}
	return c.storageTx
}

// releaseTx forgets the reads of the call's steps, which a Tx on a server keeps as guesses.
func (c *call) releaseTx() {
	if c.storageTx != nil {
		c.storageTx.Release()
		c.storageTx = nil
	}
}

// encodeKey returns the encoding of the key at p. It is valid until c.field is next used.
func (c *call) encodeKey(p unsafe.Pointer) (key []byte, err error) {
	_, key, err = c.encodeField(p)
	return key, err
}

// encodeField is like encodeKey, but also returns the name of the record's field in the hash.
func (c *call) encodeField(p unsafe.Pointer) (field, key []byte, err error) {
	section := storage.Keys.Append(c.field[:0])
	field, err = appendTuple(section, c.key, p)
	if err != nil {
		return nil, nil, err
	}
	c.field = field
	return field, field[len(section):], nil
}
