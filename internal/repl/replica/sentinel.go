package replica

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/residedb/reside/internal/base/asynclog"
)

// Sentinels locates a primary through Redis Sentinel.
type Sentinels struct {
	Name      string
	Addresses []string
	Access

	next int // index of the sentinel to ask first
}

// find asks the sentinels for the address of the primary and returns it. It also starts polling them in the
// background, and ends the session s if they report a different address. Each call begins with a different
// sentinel, so that a partitioned sentinel cannot keep directing the replica to a former primary.
func (g *Sentinels) find(s *session) (address string, err error) {
	g.next++
	if address, err = g.primary(s.ctx); err != nil {
		return "", err
	}

	// A former primary may keep the connection open after a failover, so only polling detects the change. Errors are
	// ignored, because an unreachable sentinel is no reason to drop a working link.
	s.everySecond(s.ctx, nil, func() error {
		if now, _ := g.primary(s.ctx); now != "" && now != address {
			return asynclog.Errorf("psync: the sentinels report a new primary at %s", now)
		}
		return nil
	})
	return address, nil
}

// primary returns the primary's address from the first sentinel that knows it. The error is ErrRefused only if all
// sentinels deny access.
func (g *Sentinels) primary(ctx context.Context) (address string, failed error) {
	for range g.Addresses {
		at := g.Addresses[g.next%len(g.Addresses)]
		address, err := g.ask(ctx, at)
		if err == nil {
			return address, nil
		}
		g.next++

		// ErrRefused can end the link permanently, so any other error takes precedence.
		if failed == nil || !errors.Is(err, ErrRefused) {
			failed = fmt.Errorf("psync: query sentinel %s: %w", at, err)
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
		return "", asynclog.Errorf("sentinel does not monitor a primary named %q", g.Name)
	}
	words, err := c.in.array(2)
	if err != nil {
		return "", err
	}
	return net.JoinHostPort(string(words[0]), string(words[1])), nil
}
