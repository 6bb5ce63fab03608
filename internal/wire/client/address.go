package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// An Address holds the location of a server and the credentials for it.
type Address struct {
	Network, Host  string // as for net.Dial
	TLS            bool
	User, Password string
	DB             int // -1 if not specified
}

// String returns the host and port or the socket path, without credentials.
func (a Address) String() string { return a.Host }

// errAddress does not quote the address, because any part of it may be a password.
var errAddress = errors.New("invalid address: want host:port, unix:path or redis[s]://[user:password@]host[:port][/db], with special characters as %XX")

// ParseAddress parses host:port, unix:path, or a redis:// or rediss:// URL as accepted by redis-cli.
func ParseAddress(s string) (Address, error) {
	if path, ok := strings.CutPrefix(s, "unix:"); ok && !strings.ContainsAny(path, "@?") {
		return Address{Network: "unix", Host: strings.TrimPrefix(path, "//"), DB: -1}, nil
	}
	if !strings.Contains(s, "://") {
		if !strings.Contains(s, ":") {
			return Address{}, errAddress
		}
		s = "redis://" + s
	}
	u, err := url.Parse(s)
	if err != nil || u.Host == "" || strings.ContainsAny(s, "?#") {
		return Address{}, errAddress
	}
	if u.Scheme != "redis" && u.Scheme != "rediss" {
		return Address{}, errAddress
	}
	a := Address{Network: "tcp", TLS: u.Scheme == "rediss", Password: u.User.Username(), DB: -1}
	a.Host = net.JoinHostPort(cmp.Or(u.Hostname(), "localhost"), cmp.Or(u.Port(), "6379"))
	if password, ok := u.User.Password(); ok {
		a.User = u.User.Username()
		a.Password = password
	}
	if db := strings.TrimPrefix(u.Path, "/"); db != "" {
		a.DB, err = strconv.Atoi(db)
		if err != nil || a.DB < 0 {
			return Address{}, errAddress
		}
	}
	return a, nil
}

// Dial connects to the server and authenticates. It does not select a database.
func (a Address) Dial(ctx context.Context, secure *tls.Config, timeout time.Duration) (*Conn, error) {
	plain := &net.Dialer{Timeout: timeout}
	dial := plain.DialContext
	if a.TLS {
		dial = (&tls.Dialer{NetDialer: plain, Config: secure}).DialContext
	}
	nc, err := dial(ctx, a.Network, a.Host)
	if err != nil {
		return nil, err
	}
	return a.Login(ctx, nc, timeout)
}

// Login authenticates on nc, a new connection to the server. It closes nc after an error.
func (a Address) Login(ctx context.Context, nc net.Conn, timeout time.Duration) (*Conn, error) {
	c := New(nc, timeout)
	if err := a.authenticate(ctx, c); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

func (a Address) authenticate(ctx context.Context, c *Conn) error {
	words := []any{"AUTH", a.Password}
	if a.User != "" {
		words = []any{"AUTH", a.User, a.Password}
	} else if a.Password == "" {
		return nil
	}
	r, err := c.Do(ctx, words...)
	if r.Err != nil { // not wrapped: the server's text may quote the password
		return errors.New("authentication failed: wrong user or password, or the server has no password")
	}
	return err
}
