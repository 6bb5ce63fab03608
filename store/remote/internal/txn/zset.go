package txn

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/wire"
)

// zsetPart serves a sorted set. Commands that name members run on the stub. Ranks and ranges are those of the server,
// corrected for the members that the transaction has written.
type zsetPart struct {
	elements
	stored  int64              // the number of members on the server
	scores  map[string]float64 // the server's scores of the fetched members
	changed map[string]bool    // the members that the transaction has written
	ranks   map[int64]scored   // the server's members by rank, as far as they were fetched
	lex     bool               // all scores on the server are known to be 0
}

type scored struct {
	member []byte
	score  float64
}

func compareScored(a, b scored) int {
	return cmp.Or(cmp.Compare(a.score, b.score), bytes.Compare(a.member, b.member))
}

func newZSetPart(e elements) *zsetPart {
	return &zsetPart{
		elements: e,
		stored:   e.unfetched,
		scores:   map[string]float64{},
		changed:  map[string]bool{},
		ranks:    map[int64]scored{},
	}
}

func (p *zsetPart) do(ctx context.Context, t *Tx, k *key, w Args) (reply.Value, error) {
	switch nameOf(w) {
	case "zcard":
		n, err := p.length(t, k, "ZCARD")
		return integer(n), err
	case "zscore", "zmscore", "geohash":
		if err := p.fetch(ctx, t, k, w[2:]); err != nil {
			return reply.Value{}, err
		}
		return t.local.exec(w)
	case "zrem":
		return p.write(ctx, t, k, w, w[2:])
	case "zincrby":
		return p.write(ctx, t, k, w, w[3:])
	case "zadd":
		return p.write(ctx, t, k, w, every(2, skipFlags(w[2:])[1:]))
	case "geoadd":
		return p.write(ctx, t, k, w, every(3, skipFlags(w[2:])[2:]))
	case "zrank", "zrevrank":
		return p.rank(ctx, t, k, w[2], nameOf(w) == "zrevrank")
	case "zcount":
		from, to, err := p.scoreRanks(ctx, t, k, w[2], w[3])
		return integer(to - from), err
	case "zlexcount":
		return p.lexCount(ctx, t, k, w[2], w[3])
	case "zrange":
		if index(w[4:], "BYLEX") >= 0 {
			return p.lexRange(ctx, t, k, w)
		}
		return p.doRange(ctx, t, k, w)
	case "zpopmin", "zpopmax", "zremrangebyrank", "zremrangebyscore":
		return p.doRange(ctx, t, k, w)
	}
	return reply.Value{}, errNeedsCopy
}

func skipFlags(w Args) Args {
	for index(stringArgs("NX", "XX", "GT", "LT", "CH", "INCR"), string(w[0])) >= 0 {
		w = w[1:]
	}
	return w
}

func (p *zsetPart) fetch(ctx context.Context, t *Tx, k *key, members Args) error {
	members = p.unknown(members)
	if len(members) == 0 {
		return nil
	}
	v, err := t.readOne(ctx, cmd("ZMSCORE", k.origin, members...))
	for i := 0; i < len(members) && err == nil; i++ {
		if v.At(i).NotNull() {
			err = p.learnScore(t, k, scored{members[i], v.At(i).Float()})
		} else {
			err = p.learn(t, members[i])
		}
	}
	return err
}

func (p *zsetPart) learnScore(t *Tx, k *key, s scored) error {
	if p.known[string(s.member)] {
		return nil
	}
	p.scores[string(s.member)] = s.score
	return p.learn(t, s.member, cmd("ZADD", k.B, wire.AppendDouble(nil, s.score), s.member))
}

func (p *zsetPart) write(ctx context.Context, t *Tx, k *key, w, members Args) (reply.Value, error) {
	if err := p.fetch(ctx, t, k, members); err != nil {
		return reply.Value{}, err
	}
	for _, m := range members {
		p.changed[string(m)] = true
	}
	return p.apply(t, k, w, "ZCARD")
}

// delta is the difference between the server's sorted set and the transaction's.
type delta struct{ removed, added []scored }

func (p *zsetPart) delta(t *Tx, k *key) (d delta, err error) {
	if len(p.changed) == 0 {
		return d, nil
	}
	members := stringArgs(slices.Collect(maps.Keys(p.changed))...)
	now, err := t.local.exec(cmd("ZMSCORE", k.B, members...))
	for i, m := range members {
		if score, ok := p.scores[string(m)]; ok {
			d.removed = append(d.removed, scored{m, score})
		}
		if now.At(i).NotNull() {
			d.added = append(d.added, scored{m, now.At(i).Float()})
		}
	}
	return d, err
}

// count returns the number of members that d adds minus the number that it removes, counting only members for which
// match returns true.
func (d delta) count(match func(scored) bool) (n int64) {
	for _, s := range d.added {
		if match(s) {
			n++
		}
	}
	for _, s := range d.removed {
		if match(s) {
			n--
		}
	}
	return n
}

func (p *zsetPart) rank(ctx context.Context, t *Tx, k *key, member []byte, reverse bool) (reply.Value, error) {
	score, err := p.do(ctx, t, k, cmd("ZSCORE", k.B, member))
	if err != nil || !score.NotNull() {
		return score, err
	}
	stored, err := t.readOne(ctx, eval(command.RankScript.Lua(), k.origin, score.Text, member))
	if err != nil {
		return reply.Value{}, err
	}
	d, err := p.delta(t, k)
	rank := stored.N + d.count(func(s scored) bool { return compareScored(s, scored{member, score.Float()}) < 0 })
	if reverse {
		rank = p.stored + int64(len(d.added)-len(d.removed)) - 1 - rank
	}
	return integer(rank), err
}

// scoreRanks returns the ranks [from, to) of the members with scores between low and high, which are in ZCOUNT's
// syntax. The ranks reflect the transaction's writes.
func (p *zsetPart) scoreRanks(ctx context.Context, t *Tx, k *key, low, high []byte) (from, to int64, err error) {
	below, wasOpen := bytes.CutPrefix(low, []byte("("))
	if !wasOpen {
		below = append([]byte("("), low...)
	}
	first := []byte("-inf")
	counts, err := t.read(ctx, cmd("ZCOUNT", k.origin, first, below), cmd("ZCOUNT", k.origin, first, high))
	if err != nil {
		return 0, 0, err
	}
	d, err := p.delta(t, k)
	from = counts[0].N + d.count(upTo(below))
	return from, max(counts[1].N+d.count(upTo(high)), from), err
}

// upTo returns a function that reports whether a member's score is at most bound. As in ZCOUNT, a leading "(" makes
// the bound exclusive.
func upTo(bound []byte) func(scored) bool {
	text, open := bytes.CutPrefix(bound, []byte("("))
	limit, _ := strconv.ParseFloat(string(text), 64)
	return func(s scored) bool { return s.score < limit || (s.score == limit && !open) }
}

// doRange computes the reply to ZRANGE, ZPOPMIN, ZPOPMAX, ZREMRANGEBYRANK or ZREMRANGEBYSCORE without downloading
// the sorted set k. It queues any removal for the commit.
func (p *zsetPart) doRange(ctx context.Context, t *Tx, k *key, w Args) (reply.Value, error) {
	from, to, reverse, err := p.ranksOf(ctx, t, k, w)
	if err == nil && !t.mayFetch(to-from) {
		err = errNeedsCopy
	}
	var found []scored
	if err == nil && from < to {
		found, err = p.window(ctx, t, k, from, to)
	}
	if reverse {
		slices.Reverse(found)
	}
	name := nameOf(w)
	result := array()
	members := Args{}
	for _, s := range found {
		result.Elems = append(result.Elems, bulk(s.member))
		members = append(members, s.member)
		if name != "zrange" || index(w[4:], "WITHSCORES") >= 0 {
			result.Elems = append(result.Elems, bulk(wire.AppendDouble(nil, s.score)))
		}
	}
	if err == nil && name != "zrange" && len(found) > 0 {
		_, err = p.write(ctx, t, k, cmd("ZREM", k.B, members...), members)
	}
	if name == "zremrangebyrank" || name == "zremrangebyscore" {
		result = integer(int64(len(found)))
	}
	return result, err
}

// ranksOf returns the half-open range of ranks that a command selects, and whether its reply lists them in reverse.
func (p *zsetPart) ranksOf(ctx context.Context, t *Tx, k *key, w Args) (from, to int64, reverse bool, err error) {
	length, err := p.length(t, k, "ZCARD")
	name := nameOf(w)
	reverse = name == "zpopmax" || (name == "zrange" && index(w[4:], "REV") >= 0)
	switch {
	case err != nil:
	case name == "zpopmin" || name == "zpopmax":
		to = 1
		if len(w) > 2 {
			to = min(parseInt(w[2]), length)
		}
	case name == "zremrangebyscore" || index(w[4:], "BYSCORE") >= 0:
		from, to, err = p.limitedScoreRanks(ctx, t, k, w, reverse)
		return from, to, reverse, err
	default:
		from, to = clamp(parseInt(w[2]), parseInt(w[3]), length)
	}
	if reverse {
		from, to = length-to, length-from
	}
	return from, to, reverse, err
}

// limitedScoreRanks returns the ranks [from, to) that the score range in the command w selects, after applying its
// REV and LIMIT options.
func (p *zsetPart) limitedScoreRanks(ctx context.Context, t *Tx, k *key, w Args, reverse bool) (from, to int64, err error) {
	low, high := w[2], w[3]
	if reverse {
		low, high = high, low
	}
	from, to, err = p.scoreRanks(ctx, t, k, low, high)
	i := index(w[4:], "LIMIT")
	if i < 0 {
		return from, to, err
	}
	skip := parseInt(w[i+5])
	count := parseInt(w[i+6])
	if skip < 0 || skip > to-from {
		return from, from, err
	}
	if count < 0 {
		count = math.MaxInt64
	}
	count = min(count, to-from-skip)
	if reverse {
		return to - skip - count, to - skip, err
	}
	return from + skip, from + skip + count, err
}

// window returns the members with ranks [from, to), as the transaction sees the sorted set. If the transaction has
// changed n members, no rank has shifted by more than n. window therefore fetches the server's range, widened by n
// at both ends, and merges the changed members into it.
func (p *zsetPart) window(ctx context.Context, t *Tx, k *key, from, to int64) ([]scored, error) {
	margin := int64(len(p.changed))
	low, high := max(from-margin, 0), min(to+margin, p.stored)
	if err := p.fetchRanks(ctx, t, k, low, high); err != nil {
		return nil, err
	}
	d, err := p.delta(t, k)
	before := func(s scored) bool { return low > 0 && compareScored(s, p.ranks[low]) < 0 }
	merged := slices.DeleteFunc(slices.Clone(d.added), before)
	for rank := low; rank < high; rank++ {
		if s := p.ranks[rank]; !p.changed[string(s.member)] {
			merged = append(merged, s)
		}
	}
	slices.SortFunc(merged, compareScored)
	first := low + d.count(before)
	if from < first || to-first > int64(len(merged)) { // the set changed between the replies
		return nil, t.conflict()
	}
	return merged[from-first : to-first], err
}

// fetchRanks fetches the members with ranks [low, high) on the server and caches them in p.ranks. It skips already
// cached ranks at either end of the range.
func (p *zsetPart) fetchRanks(ctx context.Context, t *Tx, k *key, low, high int64) error {
	for low < high && p.ranks[low].member != nil {
		low++
	}
	for low < high && p.ranks[high-1].member != nil {
		high--
	}
	if low >= high {
		return nil
	}
	v, err := t.readOne(ctx, cmd("ZRANGE", k.origin, formatInt(low), formatInt(high-1), []byte("WITHSCORES")))
	for i := 0; 2*i < len(v.Elems) && err == nil; i++ {
		s := scored{v.At(2 * i).Text, v.At(2*i + 1).Float()}
		p.ranks[low+int64(i)] = s
		err = p.learnScore(t, k, s)
	}
	return err
}
