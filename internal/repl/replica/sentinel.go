package replica

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/residedb/reside/internal/base/asynclog"
)

// Sentinels know which server is the primary of a name.
type Sentinels struct {
	Name      string
	Addresses []string
	Access

	next int // whom to ask first
}

// find asks where the primary is, and ends the session when that is another one. Each session begins with
// another sentinel, as one that is cut off from the others names an old primary for ever.
func (g *Sentinels) find(s *session) (address string, err error) {
	g.next++
	if address, err = g.primary(s.ctx); err != nil {
		return "", err
	}
	s.everySecond(s.ctx, nil, func() error {
		if now, _ := g.primary(s.ctx); now != "" && now != address {
			return asynclog.Errorf("psync: the sentinels name %s now", now)
		}
		return nil
	})
	return address, nil
}

// primary is the answer of the first sentinel that has one. It is ErrRefused only if all of them refuse.
func (g *Sentinels) primary(ctx context.Context) (address string, failed error) {
	for range g.Addresses {
		at := g.Addresses[g.next%len(g.Addresses)]
		address, err := g.ask(ctx, at)
		if err == nil {
			return address, nil
		}
		if g.next++; failed == nil || !errors.Is(err, ErrRefused) {
			failed = fmt.Errorf("psync: the sentinel %s: %w", at, err)
		}
	}
	return "", failed
}

func (g *Sentinels) ask(ctx context.Context, sentinel string) (string, error) {
	c, err := g.connectAndAuth(ctx, sentinel)
	if err != nil {
		return "", err
	}
	defer c.Close()
	head, err := c.roundTrip("SENTINEL", "get-master-addr-by-name", g.Name)
	if err != nil {
		return "", err
	}
	if head != "*2" {
		return "", asynclog.Errorf("it knows no primary %q", g.Name)
	}
	words, err := c.in.array(2)
	if err != nil {
		return "", err
	}
	return net.JoinHostPort(string(words[0]), string(words[1])), nil
}
