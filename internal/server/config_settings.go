package server

import (
	"cmp"
	"math"
	"net"
	"time"

	"github.com/residedb/reside/internal/base/redisver"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/wire"
	"github.com/residedb/reside/internal/wire/transport"
)

// settings holds the server settings that CONFIG SET can change at run time. A published value is immutable; use
// Server.configure to replace it.
type settings struct {
	password   string
	maxClients int64
	timeout    time.Duration // idle timeout, or 0 for none
	keepAlive  int64         // seconds between TCP probes, 0 for none
	bulk       int64         // maximum bytes of one argument
	query      int64         // maximum bytes of one command
	output     [3]outputLimit

	maxReply    int64 // bytes of one reply, 0 for the engine's default budget
	clientState int64 // bytes of the subscriptions, watched keys and tracking prefixes of one client

	busyAfter   int64 // milliseconds after which a running script makes other clients get BUSY
	trackedKeys int64 // maximum keys in the tracking table, or 0 for no limit

	version redisver.Version // reported to clients

	replicaSettings
	monitoringSettings
	accessSettings

	stored      map[string]string  // the values of storedParams that have been set; replaced, never modified
	unpersisted *persistenceConfig // the values of CONFIG SET for an in-memory store, or nil
	process     Process            // nil in an embedding program
}

// outputLimit is the output buffer limit of a client class. A client is disconnected as soon as its unsent output
// exceeds hard bytes, or when it exceeds soft bytes for the duration within.
type outputLimit struct {
	hard, soft int64
	within     time.Duration
}

// The classes of clients that have output limits.
const (
	normalClass = iota
	replicaClass
	pubsubClass
)

// settings returns the initial settings of a server with these options.
func (o *Options) settings() *settings {
	return &settings{
		monitoringSettings: defaultMonitoring,
		accessSettings:     o.accessSettings(),
		replicaSettings: replicaSettings{
			primaryUser: o.PrimaryUser, primaryPassword: o.PrimaryPassword, replicationTLS: o.PrimaryTLS != nil,
			announced: true, priority: 100, shutdownTimeout: 10 * time.Second, disklessLoad: "swapdb",
		},
		version:     o.version(),
		busyAfter:   scripting.DefaultBusyThreshold,
		trackedKeys: 1000000,
		password:    o.Password,
		maxClients:  min(cmp.Or(int64(o.MaxClients), 10000), maxClientsByFiles()),
		timeout:     o.Timeout,
		keepAlive:   300,
		bulk:        cmp.Or(o.MaxBulk, wire.DefaultBulk),
		query:       cmp.Or(o.MaxQuery, wire.DefaultQuery),
		maxReply:    o.MaxReply,
		clientState: cmp.Or(o.MaxClientState, defaultClientState),
		output: [3]outputLimit{
			normalClass:  {o.OutputHard, o.OutputSoft, o.OutputTime},
			replicaClass: {256 << 20, 64 << 20, time.Minute},
			pubsubClass:  {32 << 20, 8 << 20, time.Minute},
		},
	}
}

// reservedFiles is the number of file descriptors left for snapshots, the log, listeners and the rest of the
// program.
const reservedFiles = 32

// maxClientsByFiles returns the number of clients that the process's limit on open files allows.
func maxClientsByFiles() int64 { return max(transport.MaxConns()-reservedFiles, 1) }

// MaxClients returns the maximum number of simultaneous clients.
func (s *Server) MaxClients() int { return int(min(s.settings.Load().maxClients, math.MaxInt)) }

// keepAliveConfig returns the TCP keep-alive configuration for client connections.
func (s *settings) keepAliveConfig() net.KeepAliveConfig {
	every := time.Duration(s.keepAlive) * time.Second
	return net.KeepAliveConfig{Enable: s.keepAlive > 0, Idle: every, Interval: every / 3, Count: 3}
}

// configure updates the server's settings. It passes a copy to the callback change, and then atomically replaces
// the settings with that copy.
func (s *Server) configure(change func(*settings)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.settings.Load()
	next := *old
	change(&next)
	s.settings.Store(&next)
	s.settingsChanged(old, &next)
	if next.timeout != old.timeout {
		for _, c := range s.conns {
			c.idleTimeout.reset()
		}
	}
}
