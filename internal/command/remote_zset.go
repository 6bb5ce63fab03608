package command

import (
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/ds/geohash"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// This file implements the remote forms of sorted set and geo commands whose results need more than the server's
// reply.

func (a *ZAddArgs) remote(c *remoteCall) (ZAddResult, error) {
	if !a.Incr {
		return addRemote(c, a, a.Key, a.Changed)
	}
	v, err := c.addSelf(a).do()
	return ZAddResult{Score: v.Float(), Done: v.NotNull()}, err
}

func (a *GeoAddArgs) remote(c *remoteCall) (ZAddResult, error) {
	a.Changed = true
	return addRemote(c, a, a.Key, true)
}

// addRemote runs ZADD or GEOADD, with the argument struct a, on the key k of a remote server. The parameter changed
// must be true if the command has the CH option. With CH, the server replies with a single sum of added and updated
// members. To report the two separately, addRemote also sends ZCARD before and after the command; the difference is
// the number added.
func addRemote(c *remoteCall, a any, k engine.Key, changed bool) (ZAddResult, error) {
	if !changed {
		v, err := c.addSelf(a).do()
		return ZAddResult{Added: v.N}, err
	}
	v, err := c.add("zcard", k.B).addSelf(a).add("zcard", k.B).do()
	added := v.At(2).N - v.At(0).N
	return ZAddResult{Added: added, Updated: v.At(1).N - added}, err
}

// remote runs ZRANK or ZREVRANK on a remote server. It uses ZSCORE instead of WITHSCORE, which requires Redis 7.2.
func (a *RankArgs) remote(c *remoteCall) (Ranked, error) {
	if !a.WithScore {
		v, err := c.addSelf(a).do()
		return Ranked{Rank: v.N, OK: v.NotNull()}, err
	}
	a.WithScore = false
	v, err := c.addSelf(a).add("zscore", a.Key.B, a.Member).do()
	return Ranked{v.At(0).N, v.At(1).Float(), v.At(0).NotNull()}, err
}

// getScores decodes a flat array of alternating members and scores.
func getScores(v reply.Value) Scores {
	s := Scores{Entries: make([]Entry, len(v.Elems)/2), With: true}
	for i := range s.Entries {
		s.Entries[i] = entryOf(v.Elems[2*i], v.Elems[2*i+1])
	}
	return s
}

func entryOf(member, score reply.Value) Entry {
	return Entry{Member: member.Text, Score: score.Float()}
}

func (a *ZRangeArgs) remote(c *remoteCall) (Scores, error) {
	var v reply.Value
	var err error
	switch a.By {
	case byCursor:
		way := "forward"
		if a.Rev {
			way = "backward"
		}
		v, err = c.eval(rangeAfterScript.Lua(), wire.AppendDouble(nil, a.bounds.cursor.Score), a.bounds.cursor.Member, formatInt(a.Count), bytesOf(way))
	case ByLex:
		a.WithScores = false
		v, err = c.eval(lexRangeScript.Lua(), c.encode(a)[1:]...)
	default:
		v, err = c.addSelf(a).do()
	}
	return getScores(v), err
}

// Coordinates and distances are computed locally from scores, because a server rounds them in its replies.

// remote implements GEOPOS on a remote server with ZMSCORE.
func (a *MembersArgs) remote(c *remoteCall) ([]MaybePoint, error) {
	v, err := c.add("zmscore", append([][]byte{a.Key.B}, a.Members...)...).do()
	return reply.Each(v, func(score reply.Value) (p MaybePoint) {
		p.OK = score.NotNull()
		if p.OK {
			p.At = geohash.At(score.Float())
		}
		return p
	}), err
}

func (a *GeoDistArgs) remote(c *remoteCall) (r reply.MaybeDouble, err error) {
	v, err := c.add("zmscore", a.Key.B, a.A, a.B).do()
	r.OK = v.At(0).NotNull() && v.At(1).NotNull()
	if r.OK {
		r.F = geohash.Distance(geohash.At(v.At(0).Float()), geohash.At(v.At(1).Float())) / a.Unit.Meters()
	}
	return r, err
}

func (a *GeoSearchArgs) remote(c *remoteCall) (r GeoResult, err error) {
	a.WithHash = true
	c.addSelf(a)
	if a.FromMember {
		c.add("zscore", a.Key.B, a.Member)
	}
	v, err := c.do()
	if a.FromMember {
		a.Center = geohash.At(v.At(1).Float())
		v = v.At(0)
	}
	r.Matches = reply.Each(v, func(v reply.Value) GeoMatch {
		at := geohash.At(float64(v.At(1).N))
		return GeoMatch{
			Entry:  Entry{Member: v.At(0).Text, Score: float64(v.At(1).N)},
			At:     at,
			Meters: geohash.Distance(a.Center, at),
		}
	})
	return r, err
}
