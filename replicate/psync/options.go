package psync

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/residedb/reside/internal/repl/replica"
)

// Options say which server a store follows.
type Options struct {
	Address  string      // host and port
	Sentinel Sentinel    // finds the server instead, if it has a name
	Username string      // "" for the default user
	Password string      // "" for a server that asks for none
	TLS      *tls.Config // nil for none

	// Databases and Patterns make the store a copy of a part: of the keys in these databases that fit one of
	// these patterns, which are those of KEYS. None is all.
	Databases []int
	Patterns  []string

	// Timeout is how long the server may be silent, and how long it may take to answer: a minute if 0
	// (Redis: repl-timeout).
	Timeout time.Duration
	// Dial connects instead of package net.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Changed is told of every change of the link, and now and then how far the first sync is. It returns
	// soon, as the copy waits for it.
	Changed func(Status)
}

// Sentinel says whom to ask where the primary is. They are asked each second, so the copy moves with a failover.
type Sentinel struct {
	Name      string      // by which they know the primary
	Addresses []string    // host and port of each
	Username  string      // at the sentinels, "" for the default user
	Password  string      // "" if they ask for none
	TLS       *tls.Config // nil for none
}

// sentinelTimeout is how long a sentinel is waited for, as there are others.
const sentinelTimeout = 2 * time.Second

func (o *Options) check(databases int) error {
	switch {
	case (o.Address == "") == (o.Sentinel.Name == ""):
		return errors.New("psync: the options need either Address or Sentinel.Name")
	case o.Address == "" && len(o.Sentinel.Addresses) == 0:
		return errors.New("psync: Sentinel.Addresses is empty")
	case o.Timeout < 0:
		return errors.New("psync: Timeout is negative")
	case slices.ContainsFunc(o.Databases, func(db int) bool { return db < 0 || db >= databases }):
		return fmt.Errorf("psync: Databases is %v, and the store has 0 to %d", o.Databases, databases-1)
	}
	if _, _, err := net.SplitHostPort(o.Address); err != nil && o.Address != "" && o.Dial == nil {
		return fmt.Errorf("psync: %w", err)
	}
	return nil
}

func (o *Options) replicaOptions() replica.Options {
	in := replica.Access{Dial: o.Dial, TLS: o.TLS, Username: o.Username, Password: o.Password, Timeout: cmp.Or(o.Timeout, time.Minute)}
	if in.Dial == nil {
		in.Dial = new(net.Dialer).DialContext
	}
	up := replica.Options{Settings: func() replica.Settings { return replica.Settings{Access: in} }}
	if s := o.Sentinel; s.Name != "" {
		up.Sentinels = &replica.Sentinels{Name: s.Name, Addresses: s.Addresses,
			Access: replica.Access{Dial: in.Dial, TLS: s.TLS, Username: s.Username, Password: s.Password, Timeout: min(in.Timeout, sentinelTimeout)}}
	}
	return up
}

// Format shows the options without their passwords, whatever the verb is.
func (o Options) Format(f fmt.State, verb rune) {
	type plain Options
	o.Password = hidden(o.Password)
	fmt.Fprintf(f, fmt.FormatString(f, verb), plain(o))
}

// LogValue makes slog show what Format does.
func (o Options) LogValue() slog.Value { return slog.StringValue(fmt.Sprintf("%+v", o)) }

// Format shows all but the password, whatever the verb is.
func (s Sentinel) Format(f fmt.State, verb rune) {
	type plain Sentinel
	s.Password = hidden(s.Password)
	fmt.Fprintf(f, fmt.FormatString(f, verb), plain(s))
}

// LogValue makes slog show what Format does.
func (s Sentinel) LogValue() slog.Value { return slog.StringValue(fmt.Sprintf("%+v", s)) }

func hidden(password string) string {
	if password == "" {
		return ""
	}
	return "(hidden)"
}
