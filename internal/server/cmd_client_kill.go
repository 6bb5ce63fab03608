package server

import (
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// killArgs holds the filters of CLIENT KILL. A connection must match all of them.
type killArgs struct {
	old    bool // the old form, with only an address
	addr   []byte
	has    struct{ id, kind, user, addr, laddr, skip, maxAge bool }
	id     int64
	kind   []byte
	user   []byte
	laddr  []byte
	skipMe uint8
	maxAge int64 // seconds
}

func (a *killArgs) walk(w *arg.Walker) {
	if w.Decoding() && w.Rest() == 1 {
		a.old = true
	}
	if a.old {
		w.Bytes("ip:port", &a.addr)
		return
	}
	if w.Describing() {
		w.Bytes("filter", &a.addr)
		w.Variadic()
		return
	}
	for w.Options() {
		a.filter(w)
	}
}

func (a *killArgs) filter(w *arg.Walker) {
	if w.OptionN("ID", 1, &a.has.id) {
		w.IntOr("client-id", &a.id, errClientID)
		if w.Decoding() && a.id < 1 {
			w.Fail(errClientID)
		}
	}
	if w.OptionN("TYPE", 1, &a.has.kind) {
		w.Bytes("client-type", &a.kind)
		if w.Decoding() && clientTypes[lower(a.kind)] == "" {
			w.Fail(arg.Errf("Unknown client type '%s'", a.kind))
		}
	}
	if w.OptionN("ADDR", 1, &a.has.addr) {
		w.Bytes("ip:port", &a.addr)
	}
	if w.OptionN("LADDR", 1, &a.has.laddr) {
		w.Bytes("ip:port", &a.laddr)
	}
	if w.OptionN("USER", 1, &a.has.user) {
		w.Bytes("username", &a.user)
	}
	if w.OptionN("MAXAGE", 1, &a.has.maxAge) {
		w.IntOr("maxage", &a.maxAge, arg.Errf("maxage is not an integer or out of range"))
		if w.Decoding() && a.maxAge < 1 {
			w.Fail(arg.Errf("maxage should be greater than 0"))
		}
	}
	if w.OptionN("SKIPME", 1, &a.has.skip) {
		w.Word("skipme", &a.skipMe, "YES", "NO")
	}
}

var errClientID = arg.Errf("client-id should be greater than 0")

// killed is the result of CLIENT KILL.
type killed struct {
	old   bool
	count int64
}

var killReply = reply.Codec[killed]{Put: func(w *wire.Writer, k killed) {
	if k.old {
		w.SimpleString("OK")
	} else {
		w.Int(k.count)
	}
}}

func (c *conn) killClients(args killArgs) (killed, error) {
	if args.has.user && c.srv.users.Lookup(string(args.user)) == nil {
		return killed{}, arg.Errf("No such user '%s'", args.user)
	}
	var n int64
	err := c.withAllLocks(func(tx *engine.Tx) {
		for _, target := range c.srv.clients() {
			switch {
			case !args.fits(c, target):
			case target == c:
				c.quit = true
				n++
			default:
				target.kill(tx)
				n++
			}
		}
	})
	if p := c.srv.primaryClient(); p != nil && args.fitsPrimary(p) {
		p.link.Disconnect()
		n++
	}
	if err == nil && args.old && n == 0 {
		err = arg.Errf("No such client")
	}
	return killed{args.old, n}, err
}

func (a *killArgs) fits(c, target *conn) bool {
	switch {
	case a.old:
		return target.addr() == string(a.addr)
	case a.has.id && target.id != a.id,
		a.has.kind && target.class() != clientTypes[lower(a.kind)],
		a.has.addr && target.addr() != string(a.addr),
		a.has.laddr && target.localAddr() != string(a.laddr),
		a.has.user && target.currentUser().Name() != string(a.user),
		a.has.maxAge && (c.srv.eng.WallMillis()-target.created)/1000 < a.maxAge,
		target == c && a.skipMe != 2:
		return false
	}
	return true
}

// fitsPrimary reports whether the CLIENT KILL filters in a match p, this replica's connection to its primary. That
// connection has no user, so a USER filter never matches it.
func (a *killArgs) fitsPrimary(p *primaryClient) bool {
	addr := string(a.addr)
	switch {
	case (a.old || a.has.addr) && addr != p.link.Socket.Remote && addr != p.link.Address,
		a.has.id && a.id != p.id,
		a.has.kind && lower(a.kind) != "master",
		a.has.laddr && string(a.laddr) != p.link.Socket.Local:
		return false
	}
	return !a.has.user
}
