package txn

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// stringPart serves a string or a bitmap as the server's bytes with patches on top.
type stringPart struct {
	stored, length int64 // in bytes: on the server, and in the transaction
	patches        []patch
}

type patch struct {
	offset int64
	bytes  []byte
}

func (p *stringPart) do(ctx context.Context, tx *Tx, key *key, args Args) (reply.Value, error) {
	switch nameOf(args) {
	case "strlen":
		return integer(p.length), nil
	case "get":
		b, err := p.read(ctx, tx, key, 0, p.length)
		return bulk(b), err
	case "getrange":
		start := parseInt(args[2])
		stop := parseInt(args[3])
		if stop < 0 && (start >= 0 || start <= stop) { // GETRANGE raises an end before the first byte to that byte
			stop = max(stop+p.length, 0)
		}
		from, to := clamp(start, stop, p.length)
		b, err := p.read(ctx, tx, key, from, to)
		return bulk(b), err
	case "append":
		err := p.write(tx, key, args, patch{p.length, args[2]})
		return integer(p.length), err
	case "setrange":
		if offset := parseInt(args[2]); offset >= 0 {
			err := p.write(tx, key, args, patch{offset, args[3]})
			return integer(p.length), err
		}
		return tx.local.exec(args) // for its error
	case "getbit", "setbit":
		return p.doBits(ctx, tx, key, args, 2)
	case "bitfield", "bitfield_ro":
		if options := args[2:]; len(options) <= 6 { // one operation, as handles send it
			return p.doBits(ctx, tx, key, args, 4+max(index(options, "GET"), index(options, "SET"), index(options, "INCRBY")))
		}
	}
	return reply.Value{}, errNeedsCopy
}

// doBits runs the GETBIT, SETBIT or BITFIELD command w without downloading the whole string k. It fetches only the
// few bytes at the command's bit offset, which is the argument w[at].
func (p *stringPart) doBits(ctx context.Context, t *Tx, k *key, w Args, at int) (reply.Value, error) {
	const widest = 9 // bytes that a field of 64 bits can touch
	bit := parseInt(w[at])
	if bit < 0 || bit/8 > engine.MaxString-widest {
		return reply.Value{}, errNeedsCopy
	}
	offset := bit / 8
	old, err := p.read(ctx, t, k, min(offset, p.length), min(offset+widest, p.length))
	if err != nil {
		return reply.Value{}, err
	}
	shifted := slices.Clone(w)
	shifted[at] = formatInt(bit % 8)
	v, err := t.local.execIn(t.local.scratch, cmd("SET", k.B, old), shifted)
	now, cleanup := t.local.execIn(t.local.scratch, cmd("GETDEL", k.B))
	err = cmp.Or(err, cleanup)
	if err == nil && !bytes.Equal(now.Text, old) {
		err = p.write(t, k, w, patch{offset, now.Text})
	}
	return v, err
}

func (p *stringPart) write(t *Tx, k *key, w Args, change patch) error {
	if len(change.bytes) == 0 {
		return nil
	}
	if change.offset > engine.MaxString-int64(len(change.bytes)) {
		return command.ErrTooLong
	}
	p.patches = append(p.patches, patch{change.offset, bytes.Clone(change.bytes)})
	p.length = max(p.length, change.offset+int64(len(change.bytes)))
	t.write(k, w)
	return nil
}

// read returns the bytes [from, to) of the string k: the server's bytes with the transaction's writes applied.
func (p *stringPart) read(ctx context.Context, t *Tx, k *key, from, to int64) ([]byte, error) {
	b := make([]byte, to-from)
	if end := min(to, p.stored); from < end {
		v, err := t.readOne(ctx, cmd("GETRANGE", k.origin, formatInt(from), formatInt(end-1)))
		if err != nil {
			return nil, err
		}
		copy(b, v.Text)
	}
	for _, c := range p.patches {
		if start := max(c.offset, from); start < min(c.offset+int64(len(c.bytes)), to) {
			copy(b[start-from:], c.bytes[start-c.offset:])
		}
	}
	return b, nil
}
