package txn

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
)

// This file serves HSCAN, SSCAN and ZSCAN.
//
// A cursor is a position in the hash order of the process that returned it. In a downloaded copy, the server's cursor
// would miss some elements and repeat others. A scan that has begun on the server therefore continues there, even after
// the transaction has written the key. The server's value is watched, so it has every element that exists throughout
// the scan.

// ownConn is the value of [command.RemoteScan.Conn] in a scan that has begun on the transaction's only connection.
const ownConn = 1

// continuesOnServer reports whether q has a cursor that the server returned.
func continuesOnServer(q *command.Request) bool { return q.Scan != nil && q.Scan.Conn == ownConn }

// continueScan fetches the next page of a scan of k from the server, and applies the transaction's writes to it.
func (t *Tx) continueScan(ctx context.Context, q *command.Request, k *key) (reply.Value, error) {
	page, err := t.forward(ctx, q)
	items := page.At(1).Elems
	if err != nil || !k.written || len(items) == 0 {
		return page, err
	}
	if err := t.download(ctx, []*key{k}); err != nil {
		return reply.Value{}, err
	}

	switch q.Info.Name {
	case "hscan":
		items, err = t.currentPairs("HMGET", k, items)
	case "zscan":
		items, err = t.currentPairs("ZMSCORE", k, items)
	default:
		items, err = t.currentMembers(k, items)
	}
	return array(page.At(0), array(items...)), err
}

// currentPairs takes names that alternate with values, and returns those names that the copy of k has, with their
// values in the copy. lookup is the command that reads the values.
func (t *Tx) currentPairs(lookup string, k *key, pairs []reply.Value) ([]reply.Value, error) {
	names := every(2, reply.Bulks.Get(array(pairs...)))
	values, err := t.local.exec(cmd(lookup, k.B, names...))
	var current []reply.Value
	for i, value := range values.Elems {
		if value.NotNull() {
			current = append(current, bulk(names[i]), value)
		}
	}
	return current, err
}

// currentMembers returns those of members that the copy of the set k has.
func (t *Tx) currentMembers(k *key, members []reply.Value) ([]reply.Value, error) {
	found, err := t.local.exec(cmd("SMISMEMBER", k.B, reply.Bulks.Get(array(members...))...))
	var current []reply.Value
	for i, isMember := range found.Elems {
		if isMember.N == 1 {
			current = append(current, members[i])
		}
	}
	return current, err
}
