package server

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/pubsub"
)

type listArgs struct {
	typed bool
	kind  []byte
	byID  bool
	ids   []int64
}

func (a *listArgs) walk(w *arg.Walker) {
	for w.Options() {
		if w.OptionN("TYPE", 1, &a.typed) {
			w.Bytes("client-type", &a.kind)
			if w.Decoding() && clientTypes[lower(a.kind)] == "" {
				w.Fail(arg.Errf("Unknown client type '%s'", a.kind))
			}
			if w.Decoding() && w.Rest() > 0 {
				w.Fail(arg.ErrSyntax)
			}
		}
		if w.OptionN("ID", 1, &a.byID) {
			w.Ints("client-id", &a.ids, arg.Errf("Invalid client ID"))
		}
	}
}

// clientTypes maps the TYPE argument of CLIENT LIST and CLIENT KILL to a client class.
var clientTypes = map[string]string{"normal": "normal", "master": "master", "replica": "replica", "slave": "replica", "pubsub": "pubsub"}

func (c *conn) listClients(a listArgs) (string, error) {
	var b strings.Builder
	primary := c.srv.primaryClient()
	if a.byID {
		for _, id := range a.ids {
			if target := c.srv.client(id); target != nil {
				b.WriteString(target.describe())
			} else if primary != nil && primary.id == id {
				b.WriteString(primary.describe())
			}
		}
		return b.String(), nil
	}
	for _, target := range c.srv.clients() {
		if !a.typed || target.class() == clientTypes[lower(a.kind)] {
			b.WriteString(target.describe())
		}
	}
	if primary != nil && (!a.typed || lower(a.kind) == "master") {
		b.WriteString(primary.describe())
	}
	return b.String(), nil
}

// class returns the client's class for CLIENT LIST TYPE: "normal", "replica" or "pubsub".
func (c *conn) class() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.replica != nil:
		return "replica"
	case c.isSubscriber():
		return "pubsub"
	}
	return "normal"
}

// replyBlock is the size of a block in Redis's list of unsent replies. CLIENT LIST reports the length that this list
// would have.
const replyBlock = 16 << 10

// describe returns the client's line in CLIENT LIST.
func (c *conn) describe() string {
	now := c.srv.eng.WallMillis()
	query := c.query.Load()
	parsed := c.parsed.Load()
	space := c.space.Load()
	waiting := c.sock.Buffered()
	cmd := "NULL"
	if n := c.cmd.Load(); n > 0 {
		cmd = c.srv.table.All()[n-1].Meta().Name
	}
	flags := c.flagLetters()
	c.mu.Lock()
	defer c.mu.Unlock()
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=%d name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d multi=%d "+
		"qbuf=%d qbuf-free=%d argv-mem=%d multi-mem=%d rbs=%d rbp=%d obl=0 oll=%d omem=%d tot-mem=%d events=r cmd=%s user=%s redir=%d resp=%d lib-name=%s lib-ver=%s\n",
		c.id, c.addr(), c.localAddr(), c.id, c.name, max(now-c.created, 0)/1000, max(now-c.seen.Load(), 0)/1000,
		flags, c.db, c.counts[pubsub.Channel], c.counts[pubsub.Pattern], c.counts[pubsub.Shard], c.queued, query, max(space-parsed-query, 0), parsed, c.queuedBytes, maxPending, min(waiting, maxPending),
		(waiting+replyBlock-1)/replyBlock, waiting, c.memory(), cmd, c.user.Name(), c.redirect(), c.proto, c.libName, c.libVer)
}

// flagLetters returns the flags field of the client's line in CLIENT LIST.
func (c *conn) flagLetters() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var b []byte
	add := func(on bool, letter byte) {
		if on {
			b = append(b, letter)
		}
	}
	add(c.replica != nil, 'S')
	add(c.isMonitor, 'O')
	add(c.isSubscriber(), 'P')
	add(c.queued >= 0, 'x')
	add(c.blocking.waits(), 'b')
	add(c.tracking.on, 't')
	add(c.broken.Load(), 'R')
	add(c.tracking.bcast, 'B')
	add(c.watching && c.watches.dirty(), 'd')
	add(c.killed.Load(), 'A')
	add(c.readsReplica, 'r')
	add(c.noEvict, 'e')
	add(c.noTouch, 'T')
	add(c.local, 'U')
	if len(b) == 0 {
		return "N"
	}
	return string(b)
}

// lower returns b as a lower-case string.
func lower(b []byte) string { return string(bytes.ToLower(b)) }
