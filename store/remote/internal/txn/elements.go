package txn

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	mathrand "math/rand/v2"

	"github.com/residedb/reside/internal/command/reply"
)

// elements is the common state of the parts of hashes, sets and sorted sets. Their stubs hold the elements that have
// been fetched or written, so a command that names its elements runs on the stub.
type elements struct {
	placeholder []byte          // an element that keeps the stub from becoming empty
	known       map[string]bool // the names whose state the stub has
	unfetched   int64           // the number of elements that only the server has
}

func newElements(length int64) elements {
	return elements{placeholder: []byte(rand.Text()), known: map[string]bool{}, unfetched: length}
}

// unknown returns, without duplicates, the hash fields or set members in names that have not been fetched from the
// server yet.
func (e *elements) unknown(names Args) (unknown Args) {
	seen := map[string]bool{}
	for _, name := range names {
		if !e.known[string(name)] && !seen[string(name)] {
			unknown = append(unknown, name)
			seen[string(name)] = true
		}
	}
	return unknown
}

// learn records that the field or member name has been fetched from the server. It runs addCommands to insert the
// element into the stub, the local partial copy of the collection. addCommands is empty if the element does not
// exist.
func (e *elements) learn(t *Tx, name []byte, addCommands ...Args) error {
	e.known[string(name)] = true
	if len(addCommands) == 0 {
		return nil
	}
	e.unfetched--
	_, err := t.local.exec(addCommands...)
	return err
}

// length returns the number of elements in the collection k, including those not fetched from the server. command
// must be HLEN, SCARD or ZCARD, to match the type of k.
func (e *elements) length(t *Tx, k *key, command string) (int64, error) {
	v, err := t.local.exec(cmd(command, k.B))
	return e.unfetched + v.N - 1, err
}

// apply runs the command w on the local partial copy of the collection k, and queues it for the commit if it
// writes. The elements that w names must already have been fetched. If the collection becomes empty, apply deletes
// the local key.
func (e *elements) apply(t *Tx, k *key, w Args, lengthCommand string) (reply.Value, error) {
	v, err := t.apply(k, w)
	if err != nil || e.unfetched > 0 {
		return v, err
	}
	n, err := e.length(t, k, lengthCommand)
	if err == nil && n == 0 {
		err = t.removeEmpty(k)
	}
	return v, err
}

// every returns every nth argument of w, beginning with the first.
func every(n int, w Args) (picked Args) {
	for i := 0; i < len(w); i += n {
		picked = append(picked, w[i])
	}
	return picked
}

type hashPart struct{ elements }

func (p *hashPart) do(ctx context.Context, t *Tx, k *key, w Args) (reply.Value, error) {
	var fields Args
	switch nameOf(w) {
	case "hlen":
		n, err := p.length(t, k, "HLEN")
		return integer(n), err
	case "hget", "hexists", "hstrlen", "hsetnx", "hincrby", "hincrbyfloat":
		fields = w[2:3]
	case "hmget", "hdel":
		fields = w[2:]
	case "hset":
		fields = every(2, w[2:])
	case "hsetex":
		fields = every(2, w[index(w[2:], "FIELDS")+4:])
	case "hgetex", "hgetdel", "hpexpire", "hpexpireat", "hpexpiretime", "hpttl", "hpersist":
		fields = w[index(w[2:], "FIELDS")+4:]
	default:
		return reply.Value{}, errNeedsCopy
	}
	if err := p.fetch(ctx, t, k, p.unknown(fields)); err != nil {
		return reply.Value{}, err
	}
	return p.apply(t, k, w, "HLEN")
}

func (p *hashPart) fetch(ctx context.Context, t *Tx, k *key, fields Args) error {
	if len(fields) == 0 {
		return nil
	}
	v, err := t.readOne(ctx, eval(fieldsScript, k.origin, fields...))
	for i := 0; i < len(fields) && err == nil; i++ {
		var add []Args
		if value := v.At(i).At(0); value.NotNull() {
			add = append(add, cmd("HSET", k.B, fields[i], value.Text))
		}
		if at := v.At(i).At(1).N; at > 0 {
			add = append(add, cmd("HPEXPIREAT", k.B, formatInt(at), []byte("FIELDS"), formatInt(1), fields[i]))
		}
		err = p.learn(t, fields[i], add...)
	}
	return err
}

// setFieldIfEqual emulates [command.HSetIfEqualScript] without downloading the hash k. It does not queue HSETEX with
// KEEPTTL, which needs Redis 8.0.
func (t *Tx) setFieldIfEqual(ctx context.Context, k *key, field, match, value []byte) (reply.Value, error) {
	old, err := t.step(ctx, k, cmd("HGET", k.B, field))
	if err != nil || !old.NotNull() || !bytes.Equal(old.Text, match) {
		return integer(0), err
	}
	times, err := t.step(ctx, k, cmd("HPEXPIRETIME", k.B, []byte("FIELDS"), formatInt(1), field))
	if err != nil {
		return reply.Value{}, err
	}
	if _, err := t.step(ctx, k, cmd("HSET", k.B, field, value)); err != nil {
		return reply.Value{}, err
	}
	if at := times.At(0).N; at > 0 {
		_, err = t.step(ctx, k, cmd("HPEXPIREAT", k.B, formatInt(at), []byte("FIELDS"), formatInt(1), field))
	}
	return integer(1), err
}

type setPart struct {
	elements
	added bool // the transaction may have added members
}

func (p *setPart) do(ctx context.Context, t *Tx, k *key, w Args) (reply.Value, error) {
	switch nameOf(w) {
	case "scard":
		n, err := p.length(t, k, "SCARD")
		return integer(n), err
	case "spop", "srandmember":
		return p.random(ctx, t, k, w)
	case "sadd":
		p.added = true
	case "srem", "sismember", "smismember":
	default:
		return reply.Value{}, errNeedsCopy
	}
	if members := p.unknown(w[2:]); len(members) > 0 {
		v, err := t.readOne(ctx, cmd("SMISMEMBER", k.origin, members...))
		for i := 0; i < len(members) && err == nil; i++ {
			err = p.learnMember(t, k, members[i], v.At(i).N == 1)
		}
		if err != nil {
			return reply.Value{}, err
		}
	}
	return p.apply(t, k, w, "SCARD")
}

func (p *setPart) learnMember(t *Tx, k *key, member []byte, exists bool) error {
	switch {
	case p.known[string(member)]:
		return nil
	case exists:
		return p.learn(t, member, cmd("SADD", k.B, member))
	}
	return p.learn(t, member)
}

// random computes the reply to SPOP or SRANDMEMBER without downloading the set k. It returns errNeedsCopy, which
// requests the download, if the transaction may have added members to the set.
func (p *setPart) random(ctx context.Context, t *Tx, k *key, args Args) (reply.Value, error) {
	count := int64(1)
	if len(args) > 2 {
		count = parseInt(args[2])
	}
	length, err := p.length(t, k, "SCARD")
	count = min(count, length)
	if err != nil || p.added || count <= 0 || !t.mayFetch(count) {
		return reply.Value{}, cmp.Or(err, errNeedsCopy)
	}
	members, err := p.sample(ctx, t, k, count)
	if err == nil && int64(len(members)) < count { // some of them were removed
		members, err = p.sample(ctx, t, k, count+int64(len(p.known)))
	}
	if err != nil {
		return reply.Value{}, err
	}
	if int64(len(members)) < count { // the key has expired
		return reply.Value{}, t.conflict()
	}
	mathrand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	picked := array(members[:count]...)
	if nameOf(args) == "spop" {
		_, err = p.apply(t, k, cmd("SREM", k.B, reply.Bulks.Get(picked)...), "SCARD")
	}
	if len(args) == 2 {
		return picked.At(0), err
	}
	return picked, err
}

// sample picks count random members on the server, and returns those that the transaction has not removed.
func (p *setPart) sample(ctx context.Context, t *Tx, k *key, count int64) (members []reply.Value, err error) {
	drawn, err := t.readOne(ctx, cmd("SRANDMEMBER", k.origin, formatInt(count)))
	for i := 0; i < len(drawn.Elems) && err == nil; i++ {
		var exists reply.Value
		if err = p.learnMember(t, k, drawn.At(i).Text, true); err == nil {
			exists, err = t.local.exec(cmd("SISMEMBER", k.B, drawn.At(i).Text))
		}
		if exists.N == 1 {
			members = append(members, drawn.At(i))
		}
	}
	return members, err
}

// mayFetch reports whether fetching count elements could stay within Config.Limit, the download size limit,
// assuming a minimal 32 bytes per element.
func (t *Tx) mayFetch(count int64) bool { return count <= max(t.config.Limit/32, 1) }
