package psync

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"reflect"
	"slices"
	"time"

	"github.com/residedb/reside/internal/repl/replica"
)

// Options specify the server that a store follows. Exactly one of Address and Sentinel.Name must be set.
type Options struct {
	Address  string      // host:port of the server
	Sentinel Sentinel    // locates the server through Redis Sentinel, if Sentinel.Name is set
	Username string      // ACL user; "" for the default user
	Password string      // "" if the server requires no password
	TLS      *tls.Config // nil disables TLS

	// Databases and Patterns make the store a partial copy. It holds only the keys that are in one of the databases
	// and match one of the glob patterns, as in KEYS. The default is all databases and all keys.
	Databases []int
	Patterns  []string
	// Skip omits the selected keys whose types Reside does not support, such as arrays and vector sets, and the
	// commands that write them. These keys read as missing, and Status.Skipped counts them. Skip makes the store a
	// partial copy, even if the server has no such key. The default is to stop replicating at such a key.
	Skip bool

	// Timeout limits how long connecting, and each read or write, may take. It corresponds to Redis's repl-timeout.
	// The default is one minute.
	Timeout time.Duration
	// Dial opens the connections to the server and the sentinels. The default is net.Dialer.DialContext.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Changed, if not nil, is called whenever the state of the link changes, and periodically during a full sync.
	// It must return quickly, because replication waits for it.
	Changed func(Status)
}

// Sentinel specifies the Redis sentinels that know the primary's address. They are polled every second, so the
// store follows the new primary after a failover.
type Sentinel struct {
	Name      string      // master name that the sentinels monitor
	Addresses []string    // host:port of each sentinel
	Username  string      // ACL user on the sentinels; "" for the default user
	Password  string      // "" if the sentinels require no password
	TLS       *tls.Config // nil disables TLS
}

// sentinelTimeout limits the wait for one sentinel. It is short because another sentinel can be asked.
const sentinelTimeout = 2 * time.Second

func (o *Options) check(databases int) error {
	switch {
	case (o.Address == "") == (o.Sentinel.Name == ""):
		return errors.New("psync: exactly one of Options.Address and Options.Sentinel.Name must be set")
	case o.Address == "" && len(o.Sentinel.Addresses) == 0:
		return errors.New("psync: Sentinel.Addresses is empty")
	case o.Address != "" && !reflect.ValueOf(o.Sentinel).IsZero():
		return errors.New("psync: Options.Sentinel is set, but has no Name; set that instead of Options.Address")
	case o.Username != "" && o.Password == "":
		return errors.New("psync: Options.Username needs a Password")
	case o.Sentinel.Username != "" && o.Sentinel.Password == "":
		return errors.New("psync: Sentinel.Username needs a Password")
	case o.Timeout < 0:
		return errors.New("psync: Options.Timeout is negative")
	case slices.ContainsFunc(o.Databases, func(db int) bool { return db < 0 || db >= databases }):
		return fmt.Errorf("psync: Options.Databases %v is out of range: the store has databases 0 to %d", o.Databases, databases-1)
	}
	if _, _, err := net.SplitHostPort(o.Address); err != nil && o.Address != "" && o.Dial == nil {
		return fmt.Errorf("psync: %w", err)
	}
	return nil
}

func (o *Options) replicaOptions() replica.Options {
	in := replica.Access{
		Dial:     o.Dial,
		TLS:      o.TLS,
		Username: o.Username,
		Password: o.Password,
		Timeout:  cmp.Or(o.Timeout, time.Minute),
	}
	if in.Dial == nil {
		in.Dial = new(net.Dialer).DialContext
	}
	up := replica.Options{Settings: func() replica.Settings { return replica.Settings{Access: in} }}
	if s := o.Sentinel; s.Name != "" {
		up.Sentinels = &replica.Sentinels{Name: s.Name, Addresses: s.Addresses,
			Access: replica.Access{
				Dial:     in.Dial,
				TLS:      s.TLS,
				Username: s.Username,
				Password: s.Password,
				Timeout:  min(in.Timeout, sentinelTimeout),
			}}
	}
	return up
}

// Format implements fmt.Formatter. It redacts the passwords for every verb.
func (o Options) Format(f fmt.State, verb rune) {
	type plain Options
	o.Password = hidden(o.Password)
	fmt.Fprintf(f, fmt.FormatString(f, verb), plain(o))
}

// LogValue implements slog.LogValuer. It redacts the passwords.
func (o Options) LogValue() slog.Value { return slog.StringValue(fmt.Sprintf("%+v", o)) }

// Format implements fmt.Formatter. It redacts the password for every verb.
func (s Sentinel) Format(f fmt.State, verb rune) {
	type plain Sentinel
	s.Password = hidden(s.Password)
	fmt.Fprintf(f, fmt.FormatString(f, verb), plain(s))
}

// LogValue implements slog.LogValuer. It redacts the password.
func (s Sentinel) LogValue() slog.Value { return slog.StringValue(fmt.Sprintf("%+v", s)) }

func hidden(password string) string {
	if password == "" {
		return ""
	}
	return "(hidden)"
}
