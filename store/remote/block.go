package remote

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/store"
)

// block runs a blocking command on a connection of its own. When ctx ends the server is asked to end the wait, and
// its reply is read: to hang up would lose what is on its way.
func (s *servers) block(ctx context.Context, c *client, l line, q *command.Request) (v reply.Value, err error) {
	who, err := l.ask(ctx, "CLIENT", "INFO")
	if err != nil && who.Kind != reply.Error {
		return v, unsentError{err}
	}
	wait, giveUp := context.WithCancel(s.life)
	defer giveUp()
	ended := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(ended)
		s.unblock(wait, line{c.Client, q.Keys}, string(who.Text))
		giveUp()
	})
	for err = nil; err == nil && !v.There() && ctx.Err() == nil; {
		v, err = l.do(wait, q.Commands[0], blocking)
	}
	if giveUp(); !stop() {
		<-ended // or else it could end the connection's next wait
	}
	switch {
	case v.There():
		return v, err
	case err == nil:
		return v, unsentError{ctx.Err()}
	}
	if l.Close(); s.life.Err() != nil {
		return v, store.ErrClosed
	}
	return v, cmp.Or(ctx.Err(), err)
}

// unblock ends the wait of the client of a line of CLIENT LIST, and returns when ctx ends, which says that it has
// its reply. It returns sooner if it cannot: after a failover the id is another client's.
func (s *servers) unblock(ctx context.Context, l line, who string) {
	who, _, _ = strings.Cut(who, " laddr=")
	id, _, _ := strings.Cut(strings.TrimPrefix(who, "id="), " ")
	limit, cancel := context.WithTimeout(s.life, s.o.Timeout)
	defer cancel()
	if v, err := l.ask(limit, "CLIENT", "LIST", "ID", id); err != nil || !strings.HasPrefix(string(v.Text), who+" ") {
		return
	}
	for ctx.Err() == nil {
		if _, err := l.ask(limit, "CLIENT", "UNBLOCK", id); err != nil {
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(10 * time.Millisecond): // the command may not have come yet
		}
	}
}
