package resp

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"time"

	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/internal/server/respaccess"
	"github.com/residedb/reside/store"
)

// Options configures a Server. The zero value is ready to use: it serves only this host, without a password, and
// has Redis's default limits. The name of the corresponding Redis setting is given in parentheses. For settings that
// CONFIG SET can change, the option is the initial value.
type Options struct {
	// Password is the password that clients must send with AUTH or HELLO before any other command (requirepass).
	// The default is no password.
	Password string
	// MaxClients limits the number of concurrent clients (maxclients). Further clients get an error and are
	// disconnected. Each client uses a file descriptor, and about 32 more are reserved for the store and the
	// program; the limit is lowered if ulimit -n does not allow that many. See [Server.MaxClients]. The default is
	// 10,000.
	MaxClients int
	// Timeout is how long a client may be idle before it is disconnected (timeout, in whole seconds). A client
	// waiting in a blocking command is not idle, and one from Server.Dial is exempt. The default is no timeout.
	Timeout time.Duration
	// MaxQuery limits the size in bytes of an incomplete argument plus the commands queued by MULTI
	// (client-query-buffer-limit). A client that exceeds it is disconnected without a reply. The default is 1 GiB.
	MaxQuery int64
	// MaxBulk limits the size in bytes of one argument (proto-max-bulk-len). A client that announces a longer one
	// gets a protocol error. A limit above 512 MiB applies only to the payload of RESTORE; other arguments remain
	// limited to 512 MiB. The default is 512 MiB.
	MaxBulk int64
	// MaxReply limits the bytes of one reply. A command with a larger reply gets an error, and a script or
	// EXEC is rolled back. A write command outside a transaction has a higher limit, so that it can return
	// the removed data; see store/LIMITS.md. The default is twice the store's MaxMemory, between 64 MiB
	// and 1 GiB, and 1 GiB without MaxMemory (reply-size-limit).
	MaxReply int64
	// MaxClientState limits the memory for one client's subscriptions, watched keys and tracking prefixes.
	// Each counts as 256 bytes plus its name. A command that would exceed the limit gets an error. The
	// default is 256 MiB (client-state-limit).
	MaxClientState int64
	// OutputHard limits the bytes of replies buffered for a client that is not reading (client-output-buffer-limit
	// normal, hard limit). A client that exceeds it is disconnected.
	//
	// Without a limit, the server applies backpressure instead: it pauses the client's commands while 1 MiB of
	// replies is buffered. Push messages are then bounded by the limit for subscribers, 32 MiB
	// (client-output-buffer-limit pubsub, hard limit). The default is no limit.
	OutputHard int64
	// OutputSoft limits the bytes of replies that may stay buffered for a client for longer than OutputTime
	// (client-output-buffer-limit normal, soft limit). The default is no limit.
	OutputSoft int64
	// OutputTime is how long a client may exceed OutputSoft before it is disconnected (client-output-buffer-limit
	// normal, soft seconds; in whole seconds). It requires OutputSoft. The default is 0.
	OutputTime time.Duration
	// TLS, if set, makes the server accept only TLS connections (tls-port, tls-cert-file and related settings). The
	// configuration must have a certificate; set its ClientAuth and ClientCAs to authenticate clients by theirs.
	// UNIX sockets and Server.Dial are local, and never use TLS. The default is plain TCP.
	TLS *tls.Config
	// Debug enables the DEBUG command, with which a client can stall the server or fill its memory
	// (enable-debug-command). The default is false.
	Debug bool
	// Hook intercepts connections and commands before the server handles them. The default is nil, which adds no
	// overhead.
	Hook Hook
	// ACL defines users and their permissions, and renames commands. The default is a single user, named default,
	// that may do anything and whose password is Password.
	ACL *ACL
	// Unprotected admits clients on other hosts even if they need neither a password nor a certificate
	// (protected-mode no). Set it only if the network is trusted. The default is false.
	Unprotected bool
	// RedisVersion is the version that INFO, HELLO, LOLWUT and Lua's redis.REDIS_VERSION report, such as "7.4" or
	// "8.0.2" (redis-version, which only Reside has). It must be 6.0 or later. Set it for clients that enable features
	// by version. It changes nothing else: the server still accepts all of its commands. The default is "7.2.6".
	RedisVersion string

	// ReplicaOf is the "host:port" of a primary to replicate from the start (replicaof). The store's contents are
	// replaced by the primary's. See [Options.Follows]. The default is no replication.
	ReplicaOf string
	// PrimaryUser and PrimaryPassword are the credentials with which the server authenticates to its primary
	// (masteruser, masterauth). PrimaryUser requires a password. The default is no authentication.
	PrimaryUser, PrimaryPassword string
	// PrimaryTLS, if set, is the TLS configuration for connections to the primary and to the targets of MIGRATE
	// (tls-replication). If it is nil and CONFIG SET enables tls-replication, the server presents the certificates
	// of Options.TLS and trusts its ClientCAs. The default is plain TCP.
	PrimaryTLS *tls.Config
	// ConfigFile is the file in which CONFIG REWRITE saves the changes made by CONFIG SET and REPLICAOF, as
	// Sentinel requires. It has the format of redis.conf and may contain passwords. If the file exists, NewServer
	// reads it. Its replicaof replaces ReplicaOf. Any other line that contradicts an option is an error, unless
	// CONFIG REWRITE has saved it while the option had the same value. The default is no file.
	ConfigFile string

	// Cluster makes the server a node of a cluster with a static slot map (cluster-enabled). It is read only once.
	// A replica follows the primary named in the map, so ReplicaOf must be empty. Serve fails if the store has keys
	// in other nodes' slots or outside database 0. Such a cluster has no failover; package store/cluster has. The
	// default is a standalone server.
	Cluster *Cluster

	optionsRef //nolint:unused // only package respaccess calls its method
}

type optionsRef = respaccess.OptionsRef //nolint:unused // only package respaccess calls its method

// internal converts o for package server.
func (o *Options) internal() server.Options {
	return server.Options{
		Password:        o.Password,
		MaxClients:      o.MaxClients,
		Timeout:         o.Timeout,
		MaxQuery:        o.MaxQuery,
		MaxBulk:         o.MaxBulk,
		MaxReply:        o.MaxReply,
		MaxClientState:  o.MaxClientState,
		OutputHard:      o.OutputHard,
		OutputSoft:      o.OutputSoft,
		OutputTime:      o.OutputTime,
		TLS:             o.TLS,
		Debug:           o.Debug,
		Hook:            adaptHook(o.Hook),
		ACL:             (*server.ACL)(o.ACL),
		Unprotected:     o.Unprotected,
		RedisVersion:    o.RedisVersion,
		ReplicaOf:       o.ReplicaOf,
		PrimaryUser:     o.PrimaryUser,
		PrimaryPassword: o.PrimaryPassword,
		PrimaryTLS:      o.PrimaryTLS,
		ConfigFile:      o.ConfigFile,
		Cluster:         o.Cluster.internal(),
	}
}

// Follows reports whether a server with these options starts as a replica, because of ReplicaOf, Cluster or
// ConfigFile. If so, open its store with store.Options.Follower. Otherwise keys may expire in the store before
// NewServer is called, which forces a full sync.
func (o *Options) Follows() bool {
	converted := o.internal()
	address, _ := converted.Primary() // Check reports the error
	return address != ""
}

// Format implements fmt.Formatter. It redacts the passwords for every verb.
func (o Options) Format(f fmt.State, verb rune) {
	type plain Options
	for _, password := range []*string{&o.Password, &o.PrimaryPassword} {
		if *password != "" {
			*password = "(hidden)"
		}
	}
	fmt.Fprintf(f, fmt.FormatString(f, verb), plain(o))
}

// LogValue implements slog.LogValuer. It redacts the passwords as Format does.
func (o Options) LogValue() slog.Value { return slog.StringValue(fmt.Sprintf("%+v", o)) }

// Check returns an error if the options are invalid. Serve and ListenAndServe return the same error; ServeConn,
// which has no error result, closes the connection. Of ConfigFile it checks only the syntax; see [Server.Err].
func (o *Options) Check() error {
	converted := o.internal()
	if err := converted.Check(); err != nil {
		return err
	}
	if o.ConfigFile != "" { // it may define the default user, so NewServer checks that
		return nil
	}
	if err := (*server.ACL)(o.ACL).CheckDefaultUser(o.Password); err != nil {
		return fmt.Errorf("resp: %w", err)
	}
	return nil
}

// ParseMemory parses a number of bytes in the syntax of redis.conf, such as "1048576" or "100mb". The units kb, mb
// and gb are powers of 1024; k, m and g are powers of 1000.
func ParseMemory(s string) (int64, error) {
	n, ok := server.ParseMemory(s)
	if !ok {
		return 0, fmt.Errorf("resp: invalid memory size: %q is not a number of bytes; use a value such as 1048576 or 100mb", s)
	}
	return n, nil
}

// ParseSave parses snapshot rules in the syntax of Redis's save setting. For example, "3600 1 300 100" requests a
// snapshot after an hour if there was a change, and after five minutes if there were 100. The empty string means no
// rules.
func ParseSave(s string) ([]store.SaveRule, error) {
	rules, err := server.ParseRules(s)
	if err != nil {
		return nil, fmt.Errorf("resp: invalid save rules %q: use pairs of seconds and changes, such as 3600 1 300 100", s)
	}
	converted := make([]store.SaveRule, len(rules))
	for i, r := range rules {
		converted[i] = store.SaveRule(r)
	}
	return converted, nil
}
