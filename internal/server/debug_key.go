package server

import (
	"encoding/hex"
	"fmt"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// expiredToo lets a subcommand see what is in memory, keys whose time has come included.
func expiredToo(run debugRun) debugRun {
	return func(c *conn, tx *engine.Tx, args [][]byte) (reply written, err error) {
		tx.SeeExpired(func() { reply, err = run(c, tx, args) })
		return reply, err
	}
}

// debugObject tells of a key as Redis does: lru is its last use in the form that the
// eviction policy keeps.
func debugObject(c *conn, tx *engine.Tx, args [][]byte) (written, error) {
	e, err := debugged(c, tx, args[0])
	if err != nil {
		return nil, err
	}
	size, err := command.SerializedLen(e)
	if err != nil {
		return nil, err
	}
	text := fmt.Sprintf("Value at:%p refcount:1 encoding:%s serializedlength:%d lru:%d lru_seconds_idle:%d", e, e.Encoding(), size, e.LRU(), e.Idle(tx.Wall()))
	return func(w *wire.Writer) { w.SimpleString(text) }, nil
}

// debugged is the key that a subcommand is about.
func debugged(c *conn, tx *engine.Tx, name []byte) (*engine.Entry, error) {
	e, err := tx.Peek(c.key(name))
	if e == nil && err == nil {
		err = command.ErrNoSuchKey
	}
	return e, err
}

func debugDigest(c *conn, tx *engine.Tx, _ [][]byte) (written, error) {
	d, err := datasetDigest(tx, c.srv.eng.Databases())
	return func(w *wire.Writer) { w.SimpleString(hex.EncodeToString(d[:])) }, err
}

func debugDigestValue(c *conn, tx *engine.Tx, args [][]byte) (written, error) {
	digests := make([]digest, len(args))
	for i, name := range args {
		e, err := tx.Peek(c.key(name))
		if err != nil {
			return nil, err
		}
		if e != nil {
			digests[i].value(e)
		}
	}
	return func(w *wire.Writer) {
		w.Array(len(digests))
		for _, d := range digests {
			w.SimpleString(hex.EncodeToString(d[:]))
		}
	}, nil
}

// debugTable describes the hash table of a collection.
func debugTable(c *conn, tx *engine.Tx, args [][]byte) (written, error) {
	e, err := debugged(c, tx, args[0])
	if err != nil {
		return nil, err
	}
	t, ok := e.Object().(interface{ Buckets() int })
	if !ok || t.Buckets() == 0 {
		return nil, arg.Errf("The value stored at the specified key is not represented using an hash table")
	}
	text := fmt.Sprintf("Hash table 0 stats (main hash table):\n table size: %d\n number of elements: %d\n", t.Buckets(), e.Object().Len())
	return func(w *wire.Writer) { w.Verbatim("txt", text) }, nil
}
