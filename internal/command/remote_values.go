package command

import (
	"strconv"

	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/ds/list"
)

// This file implements the remote forms of string, list and scan commands whose results need more than the server's
// reply.

func (a *SetArgs) remote(c *remoteCall) (SetResult, error) {
	c.ReturnsOld = a.Get
	v, err := c.addSelf(a).do()
	if !a.Get {
		return SetResult{Written: v.NotNull()}, err
	}
	const ifPresent = 2
	return SetResult{Written: a.Cond == Always || v.NotNull() == (a.Cond == ifPresent), Old: v.Text}, err
}

// remote runs MSET on a remote server. MSET has no TTL option, so with a TTL it sends a transaction with one SET for
// each key.
func (a *MSetArgs) remote(c *remoteCall) (r reply.None, err error) {
	var option [][]byte
	switch {
	case a.TTL.Unit == NoTTL:
		_, err = c.addSelf(a).do()
		return r, err
	case a.TTL.Unit == Keep:
		option = [][]byte{bytesOf("KEEPTTL")}
	case a.TTL.Value <= 0:
		return r, badExpiry("set")
	default:
		option = [][]byte{bytesOf(ttlTokens[a.TTL.Unit-1]), formatInt(a.TTL.Value)}
	}
	for _, p := range a.Pairs {
		c.add("set", append([][]byte{p.Key.B, p.Value}, option...)...)
	}
	_, err = c.do()
	return r, err
}

// remote runs EXPIRE or a variant on a remote server, and reports whether it changed the key's expiration. The
// typed API allows combinations of conditions that Redis rejects, so remote handles those itself. NX with XX, NX
// with GT, and GT with LT can never hold, so it returns false without contacting the server. NX with LT is
// equivalent to NX, so it sends only NX.
func (a *ExpireArgs) remote(c *remoteCall) (bool, error) {
	if a.NX && (a.XX || a.GT) || a.GT && a.LT {
		return false, c.ctx.Err()
	}
	a.LT = a.LT && !a.NX
	v, err := c.addSelf(a).do()
	return v.N == 1, err
}

// remote runs LCS twice on a remote server, to get both the matches and the subsequence.
func (a *LCSArgs) remote(c *remoteCall) (LCSResult, error) {
	v, err := c.addSelf(a).add("lcs", a.A.B, a.B.B).do()
	ends := func(v reply.Value) [2]int { return [2]int{int(v.At(0).N), int(v.At(1).N)} }
	matches := reply.Each(func(v reply.Value) Match { return Match{ends(v.At(0)), ends(v.At(1))} })
	return LCSResult{Text: v.At(1).Text, Len: len(v.At(1).Text), Matches: matches(v.At(0).At(1))}, err
}

// remote runs BITPOS on a remote server. Redis accepts BYTE or BIT only after an end index, so if the call has
// none, remote adds -1 (the end of the string). This changes one result: a search for a 0 bit in a range of all
// ones returns -1 with an end index, but the first bit past the string without one. remote restores the latter
// result, which it computes from STRLEN.
func (a *BitPosArgs) remote(c *remoteCall) (int64, error) {
	open := !a.Ended
	if open {
		a.Ranged, a.Ended, a.Stop = true, true, -1
	}
	v, err := c.addSelf(a).add("strlen", a.Key.B).do()
	if open && a.Bit == 0 && v.At(0).N < 0 {
		return 8 * v.At(1).N, err
	}
	return v.At(0).N, err
}

func getMaybeInt(v reply.Value) MaybeInt { return MaybeInt{v.N, v.NotNull()} }

func getSpan(v reply.Value) Span {
	l := list.New()
	l.PushAll(true, reply.Bulks.Get(v), list.DefaultLimits())
	return Span{list: l, n: len(v.Elems)}
}

// remote runs one step of a scan on a remote server. It implements NOVALUES locally, because servers before Redis
// 7.4 lack that option.
func (a *ScanArgs) remote(c *remoteCall) (p Page, err error) {
	halved := a.NoValues || c.Info.Name == "zscan"
	a.NoValues, c.Scan = false, a.Remote
	v, err := c.addSelf(a).do()
	p.Cursor, _ = strconv.ParseUint(string(v.At(0).Text), 10, 64)
	for i, item := range v.At(1).Elems {
		if !halved || i%2 == 0 {
			p.Items = append(p.Items, item.Text)
			if c.Info.Name == "zscan" {
				p.Scores = append(p.Scores, v.At(1).At(i+1).Float())
			}
		}
	}
	return p, err
}
