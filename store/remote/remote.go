// Package remote provides a store whose keys are on a server: Redis 7.0 or later or Valkey, standalone, with
// Sentinel, or as a cluster. The handles of package types work on it as they do on an in-process store:
//
//	s := remote.New(remote.Options{Addresses: []string{"redis:6379"}}) // instead of store.New
//	defer s.Close()
//	n, err := types.NewCounter(s, "visits").Incr(ctx)
//
// Concurrent calls are pipelined over shared connections. Update and View are optimistic: their function runs again
// after a conflict. Methods that need all data in the process, such as Events, Backup and Import, fail with
// [store.ErrRemote]. [Copy] and [Shadow] help to migrate.
//
// To choose between a remote store and the other deployments, see store/DEPLOYMENT.md in the repository.
//
// # Failures
//
// A read is retried for the duration of [Options.RetryTimeout], and so is a write that is known not to have run. A
// write that may have run is never sent again: it fails with [ErrUnknown].
package remote

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
)

// Options configure a remote store. Only Addresses or Dial is required.
type Options struct {
	// Addresses lists the host:port of a server, of some nodes of a cluster, or of sentinels. An address may also
	// be a URL, such as "rediss://user:password@host/2", which sets further options: see [ParseURL]. A UNIX socket is
	// "unix:path" or an absolute path.
	Addresses []string
	// Sentinel is the name under which sentinels monitor the primary. If it is set, Addresses lists the sentinels.
	// The default is to use no sentinels.
	Sentinel string
	// SentinelUsername and SentinelPassword are the login for the sentinels, and need Sentinel.
	// The default is not to log in.
	SentinelUsername, SentinelPassword string

	// Username is the ACL user on the servers that hold the data. The default is the user "default".
	Username string
	// Password is the password of that user. The default is no password.
	Password string
	// TLS configures TLS for all connections, including those to sentinels. Unless it has a ServerName, a node that is
	// discovered by its IP address needs a certificate for that address or for a host in Addresses.
	// The default is no TLS.
	TLS *tls.Config
	// Database is the number of the database. A cluster has only database 0. The default is 0.
	Database int
	// Credentials returns the current username and password, for passwords that rotate and tokens that expire. It is
	// called for each new connection to a server and once per CredentialsInterval, possibly concurrently. When its
	// result changes, open connections log in again. If it fails or a server refuses the result, they stay as they are.
	// It must return when ctx is done, which is after Timeout at the latest.
	// It excludes Username and Password, which are used by default.
	Credentials func(ctx context.Context) (username, password string, err error)
	// CredentialsInterval is how often the store calls Credentials for its open connections. Credentials must return a
	// new token more than two intervals before the old one expires. A negative value disables these calls.
	// The default is 30 seconds.
	CredentialsInterval time.Duration
	// Logger receives lost connections and failovers, and at the debug level new connections and redirects.
	// Repeated records are summarized. No record has a key, a value or a password. The default is to send errors, and
	// the warnings that call for action, to slog.Default, as for store.Options.Logger.
	Logger *slog.Logger
	// Dial opens a network connection, to which the store adds TLS. Addresses may be empty if Dial ignores the address,
	// as those of package resp do. The default is a [net.Dialer] with TCP keep-alive.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	// Timeout is how long a server may be silent before its connection is closed, and how long Close waits for
	// replies. The default is 5 seconds.
	Timeout time.Duration
	// RetryTimeout is how long a call is retried after its first failure, as during a failover. It does not interrupt
	// an attempt, so a call to a silent server takes up to about RetryTimeout plus twice Timeout; use the context for a
	// strict limit. A negative value disables retries. The default is 30 seconds.
	RetryTimeout time.Duration

	// ReadFromReplicas sends reads to the replicas of a cluster or of a group with sentinels, which may be behind.
	// Without a healthy replica, reads go to the primary. It is an error with the address of a single server. The
	// default is false.
	ReadFromReplicas bool
	// Wait is how many replicas must have a write before its call returns. If they do not within half of Timeout,
	// the call returns its result with ErrUnknown (Redis: WAIT). The default is 0.
	Wait int
	// MaxTxKeySize is the size in bytes of the largest key that a transaction downloads, for a call that needs all of
	// it. Such a call on a larger key fails with [ErrTooLarge]. The default is 8 MiB, and no limit in Watch.Update.
	MaxTxKeySize int64
	// Near configures a cache of some keys in the process. It is an error if the server lacks or denies RESP3, CLIENT
	// TRACKING, DUMP or PTTL. The default is no cache.
	Near Near
}

// Near configures a cache in the process, which the servers invalidate (Redis: CLIENT TRACKING). The first read after
// each change fetches the whole key, so the cache suits keys that are read much more often than written.
type Near struct {
	// Patterns selects the keys of Options.Database to cache, with the glob syntax of KEYS. The default is none, which
	// disables the cache.
	Patterns []string
	// MaxMemory limits the size of the cache in bytes. At the limit, random keys are evicted. The default is 64 MiB.
	MaxMemory int64
	// MaxStale is how long a cached key may still be read after its server has become silent.
	// The default is 4 seconds.
	MaxStale time.Duration
}

// New returns a store that sends its commands to Redis servers. New does not connect or validate o; the first
// operation on the store does both, and returns any error.
//
// The store's Close ends blocking calls, and waits at most Options.Timeout for the replies to commands already
// sent.
func New(o Options) *store.Store { return newStore(o, nil) }

func newStore(o Options, clock clocks.Clock) *store.Store {
	s := newServers(o, clock)
	target := command.Target{Engine: s.local, Handles: &s.handles, DB: max(s.opts.Database, 0), Remote: s}
	return store.New(bridge.WithRemote(store.Options{}, target))
}

// Open is like [New], but connects immediately. It returns an error, without retrying, if it cannot connect. It
// also fails for the destination of a [Copy] that has not finished, so use New to copy again.
func Open(ctx context.Context, o Options) (*store.Store, error) {
	s := New(o)
	if err := serversOf(s).ping(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}

	// The server has answered, so a failure of the marker's shard must not fail Open.
	ctx, cancel := context.WithTimeout(ctx, serversOf(s).opts.Timeout)
	defer cancel()
	if err := bridge.CheckWhole(ctx, bridge.Target(s), ""); errors.Is(err, bridge.ErrUnfinishedCopy) {
		return nil, errors.Join(fmt.Errorf("remote: %w; connect with New to do so", err), s.Close())
	}
	return s, nil
}

func (o *Options) check() error {
	switch {
	case len(o.Addresses) == 0:
		return asynclog.Errorf("remote: Options.Addresses is empty")
	case o.Database < 0 || o.Timeout < 0 || o.Wait < 0 || o.MaxTxKeySize < 0 || o.Near.MaxMemory < 0 || o.Near.MaxStale < 0:
		return asynclog.Errorf("remote: invalid Options: Database, Timeout, Wait, MaxTxKeySize, Near.MaxMemory and Near.MaxStale must not be negative")
	case o.Sentinel == "" && o.SentinelUsername+o.SentinelPassword != "":
		return asynclog.Errorf("remote: Options.SentinelUsername and SentinelPassword need Options.Sentinel: set it, or remove them")
	case o.Credentials != nil && o.Username+o.Password != "":
		return asynclog.Errorf("remote: Options.Credentials replaces Username and Password: remove them, also from a URL")
	case o.Credentials == nil && o.CredentialsInterval != 0:
		return asynclog.Errorf("remote: Options.CredentialsInterval needs Options.Credentials: set it, or remove the interval")
	case len(o.Near.Patterns) == 0 && (o.Near.MaxMemory != 0 || o.Near.MaxStale != 0):
		return asynclog.Errorf("remote: Options.Near.MaxMemory and MaxStale need Near.Patterns: set it, or remove them")
	}
	for i, a := range o.Addresses {
		switch {
		case o.Dial != nil || isHostPort(a) || isSocket(a):
		case withDatabase.MatchString(a):
			return fmt.Errorf("remote: Options.Addresses[%d] has an invalid port: write redis://%s to select a database", i, a)
		default: // the text may contain a password
			return fmt.Errorf("remote: Options.Addresses[%d] must be host:port with a valid port, unix:path, or a redis:// URL", i)
		}
	}
	return nil
}

var withDatabase = regexp.MustCompile(`^([\w.-]+|\[[\w:.]+\]):\d{1,5}/\d{1,5}$`)

func isHostPort(address string) bool {
	host, service, err := net.SplitHostPort(address)
	if err != nil || strings.ContainsAny(host, "@/") {
		return false
	}
	port, err := net.LookupPort("tcp", service)
	return err == nil && port > 0
}

// isSocket reports whether address is that of a UNIX socket.
func isSocket(address string) bool {
	network, _ := splitNetwork(address)
	return network == "unix"
}

// splitNetwork returns the arguments of net.Dial for an address. "unix:6379" is a port of a host with that name.
func splitNetwork(address string) (network, rest string) {
	path, hasPrefix := strings.CutPrefix(address, "unix:")
	isPort := strings.Trim(path, "0123456789") == ""
	hasScheme := hasPrefix && !isPort
	if hasScheme || filepath.IsAbs(address) {
		return "unix", path
	}
	return "tcp", address
}

func (o Options) withDefaults() Options {
	o.Timeout = cmp.Or(o.Timeout, 5*time.Second)
	o.RetryTimeout = cmp.Or(o.RetryTimeout, 30*time.Second)
	o.CredentialsInterval = cmp.Or(o.CredentialsInterval, 30*time.Second)
	o.Near.MaxMemory = cmp.Or(o.Near.MaxMemory, 64<<20)
	o.Near.MaxStale = cmp.Or(o.Near.MaxStale, 4*time.Second)
	if o.Dial == nil {
		o.Dial = (&net.Dialer{KeepAlive: time.Second}).DialContext
	}
	return o
}

// Format implements [fmt.Formatter]. It hides the passwords for every verb.
func (o Options) Format(f fmt.State, verb rune) {
	type plain Options
	o.Addresses = redacted(o.Addresses)
	for _, password := range []*string{&o.Password, &o.SentinelPassword} {
		if *password != "" {
			*password = "(hidden)"
		}
	}
	fmt.Fprintf(f, fmt.FormatString(f, verb), plain(o))
}

// LogValue implements [slog.LogValuer]. It hides the passwords, as Format does.
func (o Options) LogValue() slog.Value { return slog.StringValue(fmt.Sprintf("%+v", o)) }
