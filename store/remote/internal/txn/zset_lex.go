package txn

import (
	"bytes"
	"context"
	"math"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/wire"
)

// This file serves lexicographic ranges of a sorted set that has no copy. They are defined only if all scores are
// equal. The stub's placeholder has the score 0, which is also the usual choice, so other sets are downloaded.

// isLexRangeScript reports whether req is a ZRANGE with BYLEX, which a handle sends as a script to get the scores too.
// The script's key and arguments are those of the command.
func isLexRangeScript(req *command.Request) bool {
	return req.Script != nil && req.Info.Name == "zrange" && index(req.Commands[0][6:], "BYLEX") >= 0
}

// doLexRangeScript computes the reply to such a script.
func (t *Tx) doLexRangeScript(ctx context.Context, req *command.Request, k *key) (reply.Value, error) {
	members, err := t.step(ctx, k, cmd("ZRANGE", k.B, req.Commands[0][4:]...))
	result := array()
	for _, member := range members.Elems {
		result.Elems = append(result.Elems, member, bulk(wire.AppendDouble(nil, 0)))
	}
	return result, err
}

// readLex sends the read w to the server, or returns errNeedsCopy unless all scores are 0.
func (p *zsetPart) readLex(ctx context.Context, t *Tx, k *key, w Args) (reply.Value, error) {
	zero := formatInt(0)
	inStub, err := t.local.exec(cmd("ZCARD", k.B))
	if err != nil {
		return reply.Value{}, err
	}
	zerosInStub, err := t.local.exec(cmd("ZCOUNT", k.B, zero, zero))
	if err != nil {
		return reply.Value{}, err
	}
	if zerosInStub.N != inStub.N {
		return reply.Value{}, errNeedsCopy
	}
	if p.lex {
		return t.readOne(ctx, w)
	}

	replies, err := t.read(ctx, w, cmd("ZCOUNT", k.origin, zero, zero))
	if err != nil {
		return reply.Value{}, err
	}
	if p.lex = replies[1].N == p.stored; !p.lex {
		return reply.Value{}, errNeedsCopy
	}
	return replies[0], nil
}

// lexCount computes the reply to ZLEXCOUNT.
func (p *zsetPart) lexCount(ctx context.Context, t *Tx, k *key, low, high []byte) (reply.Value, error) {
	stored, err := p.readLex(ctx, t, k, cmd("ZLEXCOUNT", k.origin, low, high))
	if err != nil {
		return reply.Value{}, err
	}
	d, err := p.delta(t, k)
	return integer(stored.N + d.count(func(s scored) bool { return inLexRange(s.member, low, high) })), err
}

// inLexRange reports whether member is within the bounds low and high, which are in the syntax of ZLEXCOUNT.
func inLexRange(member, low, high []byte) bool {
	return withinBound(member, low, 1) && withinBound(member, high, -1)
}

// withinBound reports whether member is on the given side of bound: above it for 1, and below it for -1.
func withinBound(member, bound []byte, side int) bool {
	switch bound[0] {
	case '-':
		return side == 1
	case '+':
		return side == -1
	}
	order := bytes.Compare(member, bound[1:])
	return order == side || (order == 0 && bound[0] == '[')
}

// lexRange computes the reply to the command w, a ZRANGE with BYLEX. It merges the server's members that the
// transaction has not written with those that it has, which are in the stub.
func (p *zsetPart) lexRange(ctx context.Context, t *Tx, k *key, w Args) (reply.Value, error) {
	skip := int64(0)
	count := int64(-1)
	if i := index(w[4:], "LIMIT"); i >= 0 {
		skip = parseInt(w[i+5])
		count = parseInt(w[i+6])
	}
	if skip < 0 {
		return array(), nil
	}
	wanted := int64(math.MaxInt64)
	if count >= 0 && count <= math.MaxInt64-skip {
		wanted = skip + count
	}
	options := stringArgs("BYLEX")
	reverse := index(w[4:], "REV") >= 0
	if reverse {
		options = stringArgs("BYLEX", "REV")
	}
	rangeOf := func(key []byte, offset, n int64) Args {
		limit := Args{[]byte("LIMIT"), formatInt(offset), formatInt(n)}
		return slices.Concat(cmd("ZRANGE", key, w[2], w[3]), options, limit)
	}

	unwritten, err := p.collect(t, wanted, false, func(offset, n int64) (reply.Value, error) {
		return p.readLex(ctx, t, k, rangeOf(k.origin, offset, n))
	})
	if err != nil {
		return reply.Value{}, err
	}
	written, err := p.collect(t, wanted, true, func(offset, n int64) (reply.Value, error) {
		return t.local.exec(rangeOf(k.B, offset, n))
	})
	merged := slices.SortedFunc(slices.Values(slices.Concat(unwritten, written)), bytes.Compare)
	if reverse {
		slices.Reverse(merged)
	}

	length := int64(len(merged))
	result := array()
	for _, member := range merged[min(skip, length):min(wanted, length)] {
		result.Elems = append(result.Elems, bulk(member))
	}
	return result, err
}

// collect reads a range in pages, until it has the wanted number of members that the transaction has written or, if
// written is false, has not written. It returns errNeedsCopy if that would transfer too many.
func (p *zsetPart) collect(
	t *Tx, wanted int64, written bool, page func(offset, n int64) (reply.Value, error),
) (members Args, _ error) {
	const maxFirstPage = 4096
	offset := int64(0)
	// The pages grow, because the transaction may have removed any number of members.
	for n := min(wanted, maxFirstPage); int64(len(members)) < wanted; n = min(4*n, maxFirstPage) {
		v, err := page(offset, n)
		if err != nil {
			return nil, err
		}
		for _, member := range v.Elems {
			if p.changed[string(member.Text)] == written {
				members = append(members, member.Text)
			}
		}
		if int64(len(v.Elems)) < n {
			break
		}
		offset += n

		found := int64(len(members))
		if !written && found < wanted && !t.mayFetch(found) {
			return nil, errNeedsCopy
		}
	}
	return members, nil
}
