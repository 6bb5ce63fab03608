package txn

import (
	"context"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// A part serves commands on a key that has no copy. It fetches only the elements that a command touches.
type part interface {
	// do returns the reply to a valid command on k, and queues it if it writes. It returns errNeedsCopy, and changes
	// nothing, for a command that it cannot serve.
	do(ctx context.Context, t *Tx, k *key, w Args) (reply.Value, error)
}

// indivisible is the part for a type whose commands all need a copy.
type indivisible struct{}

func (indivisible) do(context.Context, *Tx, *key, Args) (reply.Value, error) {
	return reply.Value{}, errNeedsCopy
}

// newPart prepares access to a key that is not downloaded, given the server's description d. It returns a part,
// which handles commands by fetching only the elements that they need, and the commands that create a local
// placeholder for the key.
func newPart(k *key, d description) (part, []Args) {
	switch d.kind {
	case "hash":
		e := newElements(d.length)
		return &hashPart{e}, []Args{cmd("HSET", k.B, e.placeholder, nil)}
	case "set":
		e := newElements(d.length)
		return &setPart{elements: e}, []Args{cmd("SADD", k.B, e.placeholder)}
	case "zset":
		e := newElements(d.length)
		return newZSetPart(e), []Args{cmd("ZADD", k.B, formatInt(0), e.placeholder)}
	case "list":
		return newListPart(d.length), []Args{cmd("RPUSH", k.B, nil)}
	case "stream":
		create := slices.Concat(stringArgs("XGROUP", "CREATE"), Args{k.B}, stringArgs("stub", "0", "MKSTREAM"))
		return &streamPart{length: d.length, deleted: map[string]bool{}}, []Args{create, cmd("XSETID", k.B, d.lastID)}
	case engine.JSON.String():
		return indivisible{}, []Args{cmd("JSON.SET", k.B, []byte("$"), formatInt(0))}
	case engine.Bloom.String():
		return indivisible{}, []Args{cmd("BF.ADD", k.B, nil)}
	}
	return &stringPart{stored: d.length, length: d.length}, []Args{cmd("SET", k.B, nil)}
}

// doPartial computes the reply to req when some of its keys have not been downloaded, by fetching only the elements
// that req needs. It returns errNeedsCopy if req requires the full values.
func (t *Tx) doPartial(ctx context.Context, req *command.Request, keys []*key) (reply.Value, error) {
	if req.Info.Name == "xreadgroup" || req.Info.Name == "xautoclaim" || req.Info.Name == "xclaim" {
		return t.doDelivery(ctx, req, keys[0])
	}
	if isLexRangeScript(req) {
		return t.doLexRangeScript(ctx, req, keys[0])
	}
	if req.Script == command.HSetIfEqualScript.Lua() {
		args := req.Commands[0][4:] // after EVALSHA, the SHA1, the number of keys and the key
		return t.setFieldIfEqual(ctx, keys[0], args[0], args[1], args[2])
	}
	if req.Script != nil {
		return reply.Value{}, errNeedsCopy
	}
	w := req.Commands[0]
	if _, _, err := t.local.decode(t.local.db, w); err != nil {
		return reply.Value{}, err
	}
	switch req.Info.Name {
	case "lmove", "blmove":
		return t.moveElement(ctx, t.keys[string(w[1])], t.keys[string(w[2])], w[3], w[4])
	case "smove":
		return t.moveMember(ctx, t.keys[string(w[1])], t.keys[string(w[2])], w[3])
	case "blpop", "brpop", "bzpopmin", "bzpopmax":
		return t.popOne(ctx, keys, strings.TrimPrefix(req.Info.Name, "b"))
	case "lmpop", "blmpop", "zmpop", "bzmpop":
		return t.popMany(ctx, keys, w)
	}
	if len(keys) > 1 {
		return reply.Value{}, errNeedsCopy
	}
	replies := make([]reply.Value, len(req.Commands))
	for i, w := range req.Commands {
		var err error
		if replies[i], err = t.step(ctx, keys[0], w); err != nil {
			return reply.Value{}, err
		}
	}
	return single(replies), nil
}

// step computes the reply to the single command w on k, and queues w for the commit if it writes. k must be loaded,
// either in full or as a placeholder.
func (t *Tx) step(ctx context.Context, k *key, w Args) (reply.Value, error) {
	info, _, err := t.local.decode(t.local.db, w)
	switch {
	case err != nil:
		return reply.Value{}, err
	case k.part == nil:
		return t.apply(k, w)
	case kindOf(info) == k.kind:
		return k.part.do(ctx, t, k, w)
	case kindOf(info) == "generic", kindOf(info) == "server", k.kind == "set" && kindOf(info) == "zset" && !info.Flags.Has(command.Write):
		return reply.Value{}, errNeedsCopy // these accept several types
	}
	return t.local.exec(w) // the stub has the wrong type, too
}

// apply runs the command w on the local engine, and queues it for the commit if it has changed anything.
func (t *Tx) apply(k *key, w Args) (reply.Value, error) {
	v, err := t.local.exec(w)
	if err == nil && len(t.local.effects) > 0 {
		t.write(k, w)
	}
	return v, err
}

// removeEmpty deletes the local placeholder of the collection k after its last element was removed. This mirrors
// the server, which deletes empty collections.
func (t *Tx) removeEmpty(k *key) error {
	k.replaced()
	_, err := t.local.exec(cmd("DEL", k.B))
	return err
}

// moveElement emulates LMOVE from src to dst within the transaction. It pushes before it pops, so that rotating a
// one-element list does not delete the key and lose its TTL.
func (t *Tx) moveElement(ctx context.Context, src, dst *key, from, to []byte) (reply.Value, error) {
	var at int64
	pop := "LPOP"
	push := "LPUSH"
	if index(Args{from}, "RIGHT") == 0 {
		at = -1
		pop = "RPOP"
	}
	if index(Args{to}, "RIGHT") == 0 {
		push = "RPUSH"
	}
	v, err := t.step(ctx, src, cmd("LINDEX", src.B, formatInt(at)))
	if err != nil || !v.NotNull() {
		return v, err
	}
	if _, err = t.step(ctx, dst, cmd(push, dst.B, v.Text)); err == nil {
		_, err = t.step(ctx, src, cmd(pop, src.B))
	}
	return v, err
}

// moveMember emulates SMOVE of member from src to dst within the transaction.
func (t *Tx) moveMember(ctx context.Context, src, dst *key, member []byte) (reply.Value, error) {
	v, err := t.step(ctx, src, cmd("SCARD", src.B))
	if err != nil || v.N == 0 {
		return v, err
	}
	if _, err = t.step(ctx, dst, cmd("SCARD", dst.B)); err == nil {
		v, err = t.step(ctx, src, cmd("SISMEMBER", src.B, member))
	}
	if err != nil || v.N == 0 || src == dst {
		return v, err
	}
	if _, err = t.step(ctx, dst, cmd("SADD", dst.B, member)); err == nil {
		_, err = t.step(ctx, src, cmd("SREM", src.B, member))
	}
	return v, err
}

// popFirst pops up to count elements from the first non-empty key, using the command named by pop, such as LPOP. It
// returns the name of that key, or nil if all keys are empty.
func (t *Tx) popFirst(ctx context.Context, keys []*key, pop string, count int64) (name []byte, popped []reply.Value, err error) {
	for _, k := range keys {
		v, err := t.step(ctx, k, cmd(pop, k.B, formatInt(count)))
		if err != nil || len(v.Elems) > 0 {
			return k.B, v.Elems, err
		}
	}
	return nil, nil, nil
}

// popOne emulates BLPOP, BRPOP, BZPOPMIN or BZPOPMAX within the transaction, without blocking.
func (t *Tx) popOne(ctx context.Context, keys []*key, pop string) (reply.Value, error) {
	name, popped, err := t.popFirst(ctx, keys, pop, 1)
	if len(popped) == 0 {
		return reply.Value{}, err
	}
	return array(append([]reply.Value{bulk(name)}, popped...)...), err
}

// popMany emulates LMPOP, ZMPOP, BLMPOP or BZMPOP within the transaction, without blocking.
func (t *Tx) popMany(ctx context.Context, keys []*key, w Args) (reply.Value, error) {
	options := w[2+len(keys):]
	count := int64(1)
	if strings.HasPrefix(nameOf(w), "b") {
		options = options[1:]
	}
	if len(options) > 1 {
		count = parseInt(options[2])
	}
	pop := map[string]string{"left": "LPOP", "right": "RPOP", "min": "ZPOPMIN", "max": "ZPOPMAX"}[nameOf(options)]
	name, popped, err := t.popFirst(ctx, keys, pop, count)
	if len(popped) == 0 {
		return reply.Value{}, err
	}
	if pop[0] != 'Z' {
		return array(bulk(name), array(popped...)), err
	}
	var pairs []reply.Value
	for pair := range slices.Chunk(popped, 2) {
		pairs = append(pairs, array(pair...))
	}
	return array(bulk(name), array(pairs...)), err
}
