package serve

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"strings"
)

// ignoredDirectives lists, by reason, glob patterns of the Redis and Valkey directives that have no effect in
// Reside.
var ignoredDirectives = map[string]string{
	"the program stays in the foreground, and logs to one place": `daemonize syslog-* log-format log-timestamp-format hide-user-data-from-log
		crash-* always-show-logo set-proc-title proc-title-template ignore-warnings`,
	"Go and the operating system manage threads, memory and sockets": `hz dynamic-hz io-threads* events-per-io-thread prefetch-batch-max-size *cpulist activerehashing
		activedefrag active-* jemalloc-* disable-thp oom-score-adj* *-lazy-flush maxmemory-eviction-tenacity tcp-backlog max-new-*-per-cycle
		tls-session-* tls-dh-params-file tls-prefer-server-ciphers`,
	"Reside uses its own file and transfer formats, and always verifies them": `rdbcompression rdbchecksum rdb-* aof-use-rdb-preamble aof-timestamp-enabled
		aof-rewrite-incremental-fsync aof-disable-auto-gc sanitize-dump-payload repl-disable-tcp-nodelay repl-diskless-sync-max-replicas
		replica-full-sync-buffer-limit dual-channel-replication-enabled list-max-ziplist-entries list-max-ziplist-value`,
	"there is no such log or monitor": `slowlog-* commandlog-* latency-* acllog-max-len`,
	"the feature is disabled": `cluster-* tls-cluster acl-pubsub-default enable-module-command enable-protected-configs
		extended-redis-compatibility availability-zone`,
}

// ignoreReason returns the reason why the named directive has no effect, or "" if it is not in ignoredDirectives.
func ignoreReason(name string) string {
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

const (
	whyUsers   = "ACL users are not supported: there is only the default user, whose password is set by requirepass"
	whyCiphers = "not supported: Go chooses the ciphers"
	whyKey     = "encrypted private keys are not supported"
	whySignal  = "only \"default\" is supported: a signal acts like SHUTDOWN without options"
	whySource  = "not supported: outgoing connections use the system's default route"
)

var limits = map[string]limit{
	"aclfile":                          {"", whyUsers},
	"rename-command":                   {"", "renaming or disabling commands is not supported"},
	"loadmodule":                       {"", "modules are not supported"},
	"sentinel":                         {"no", "Sentinel mode is not supported; redis-sentinel can monitor this server"},
	"cluster-enabled":                  {"no", "joining a cluster is not supported; resp.Options.Cluster provides a static slot map"},
	"aof-load-truncated":               {"yes", "a torn log tail is always truncated; run reside check before starting to detect one"},
	"maxmemory-clients":                {"0", "not supported: limit each client with client-query-buffer-limit and client-output-buffer-limit"},
	"replica-ignore-maxmemory":         {"yes", "only \"yes\" is supported: a replica leaves eviction to its primary"},
	"replica-ignore-disk-write-errors": {"no", "only \"no\" is supported: disk errors are never ignored"},
	"propagation-error-behavior":       {"ignore", "only \"ignore\" is supported: a replica does not exit when a command fails"},
	"locale-collate":                   {"", "not supported: strings are sorted bytewise"},
	"unixsocketgroup":                  {"", "not supported: the socket gets the group of the process or of its directory"},
	"bind-source-addr":                 {"", whySource},
	"socket-mark-id":                   {"0", whySource},
	"shutdown-on-sigint":               {"default", whySignal},
	"shutdown-on-sigterm":              {"default", whySignal},
	"tls-ciphers":                      {"", whyCiphers},
	"tls-ciphersuites":                 {"", whyCiphers},
	"tls-key-file-pass":                {"", whyKey},
	"tls-client-key-file-pass":         {"", whyKey},
	"tls-ca-cert-dir":                  {"", "not supported: use tls-ca-cert-file"},
}

// aliases maps alternative names of directives to their usual names, in addition to those that the server knows.
var aliases = map[string]string{
	"slaveof": "replicaof", "slave-ignore-maxmemory": "replica-ignore-maxmemory", "primaryauth": "masterauth", "primaryuser": "masteruser",
}

// isDefaultUser reports whether the arguments of a user directive are equivalent to requirepass with password.
// Redis's CONFIG REWRITE adds such a line.
func isDefaultUser(words []string, password string) bool {
	secret := "nopass"
	if password != "" {
		secret = fmt.Sprintf("#%x", sha256.Sum256([]byte(password)))
	}
	line := strings.NewReplacer(" sanitize-payload", "", " &*", "").Replace(strings.Join(words, " "))
	return line == "default on "+secret+" ~* +@all"
}
