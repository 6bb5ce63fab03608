package redisconf

import (
	"path/filepath"
	"slices"
	"strings"
)

// ignoredDirectives lists, by reason, glob patterns of the Redis and Valkey directives that have no effect in
// Reside. The server stores those that Redis 7.2 has, for CONFIG GET.
var ignoredDirectives = map[string]string{
	"the program stays in the foreground, and logs to one place": `daemonize syslog-* log-format log-timestamp-format
		hide-user-data-from-log crash-* always-show-logo set-proc-title proc-title-template ignore-warnings`,
	"Go and the operating system manage threads, memory and sockets": `hz dynamic-hz io-threads* events-per-io-thread
		prefetch-batch-max-size *cpulist activerehashing activedefrag active-* jemalloc-* disable-thp oom-score-adj*
		*-lazy-flush maxmemory-eviction-tenacity tcp-backlog max-new-*-per-cycle tls-session-* tls-dh-params-file
		tls-prefer-server-ciphers hash-seed mptcp repl-mptcp lookahead priority-preemptive-poll-interval-us
		min-*-avoid-copy-reply* forkless-* repl-throttling-enabled`,
	"Reside uses its own file and transfer formats, and always verifies them": `rdbchecksum rdb-* aof-use-rdb-preamble
		aof-timestamp-enabled aof-rewrite-incremental-fsync aof-disable-auto-gc sanitize-dump-payload
		repl-disable-tcp-nodelay repl-diskless-sync-max-replicas replica-full-sync-buffer-limit
		aof-load-corrupt-tail-max-size dual-channel-replication-enabled list-max-ziplist-entries list-max-ziplist-value
		lua-replicate-commands repl-compression* repl-rdb-channel hash-*-template-* bitmap-default-roaring`,
	"a replica neither exits on an error nor ignores a disk error": `propagation-error-behavior
		replica-ignore-disk-write-errors`,
	"the only command log is the slow log, which slowlog-* configures": `commandlog-*`,
	missingModule: `search-* ts-* cf-* redisgears_2.*`,
	"the feature is disabled": `cluster-* tls-cluster enable-module-command enable-protected-configs
		extended-redis-compatibility availability-zone slot-migration-* rdma-* array-* vset-* key-memory-histograms
		backupdirname backup-sealed-ttl off-cpu-tracking stream-stats hotkeys-* priority-subnets`,
}

// IgnoreReason returns the reason why the named directive has no effect, or "" if it is not in ignoredDirectives.
func IgnoreReason(name string) string {
	for why, patterns := range ignoredDirectives {
		for pattern := range strings.FieldsSeq(patterns) {
			if ok, _ := filepath.Match(pattern, name); ok {
				return why
			}
		}
	}
	return ""
}

// limit holds the only supported value of a directive, and the reason why other values are rejected.
type limit struct{ only, why string }

const oneCertificate = "not supported: the server has one certificate"

// limits lists the directives that must not be ignored, other than the parameters that the server checks.
var limits = map[string]limit{
	"loadmodule":               {"", "modules other than those of Redis 8 and Redis Stack are not supported"},
	"sentinel":                 {"no", "Sentinel mode is not supported; redis-sentinel can monitor this server"},
	"cluster-enabled":          {"no", "joining a Redis Cluster is not supported; for shards with failover, run reside-cluster (see store/DEPLOYMENT.md)"},
	"unixsocketgroup":          {"", "not supported: the socket gets the group of the process or of its directory"},
	"gopher-enabled":           {"no", "the Gopher protocol is not supported"},
	"import-mode":              {"no", "not supported: keys expire and are evicted during an import too"},
	"rdma-port":                {"0", "RDMA is not supported"},
	"preload-file":             {"", "not supported: move the data to dir, from which a new store imports it"},
	"maxclients-reserved":      {"0", "not supported: all clients count toward maxclients"},
	"maxmemory-scripts":        {"0", "not supported: script-memory-limit limits the cached scripts"},
	"tls-groups":               {"", "not supported: Go chooses the key exchange"},
	"tls-expected-peer-name":   {"", "not supported: a primary's certificate must have the host name of replicaof"},
	"tls-alt-cert-file":        {"", oneCertificate},
	"tls-alt-key-file":         {"", oneCertificate},
	"tls-alt-key-file-pass":    {"", oneCertificate},
	"tls-auth-clients-user":    {"off", "not supported: clients must authenticate with AUTH or HELLO"},
	"tls-auto-reload-interval": {"0", "not supported: without this directive, reside serve reloads changed certificates"},
}

// An UnsupportedError rejects a value that is valid in Redis, but requests a behavior that Reside cannot provide.
type UnsupportedError string

// Error returns the reason.
func (e UnsupportedError) Error() string { return string(e) }

// IsMultiArg reports whether the named parameter may have several arguments in a configuration file.
func IsMultiArg(name string) bool {
	return slices.Contains([]string{
		"bind", "client-output-buffer-limit", "latency-tracking-info-percentiles", "no-evict-keys", "oom-score-adj-values",
		"replicaof", "save", "shutdown-on-sigint", "shutdown-on-sigterm",
	}, name)
}
