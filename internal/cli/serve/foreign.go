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
	"Go and the system look after threads, memory and sockets": `hz dynamic-hz io-threads* events-per-io-thread prefetch-batch-max-size *cpulist activerehashing
		activedefrag active-* jemalloc-* disable-thp oom-score-adj* *-lazy-flush maxmemory-eviction-tenacity tcp-backlog max-new-*-per-cycle
		tls-session-* tls-dh-params-file tls-prefer-server-ciphers`,
	"Reside has files and transfers of its own, and always checks them": `rdbcompression rdbchecksum rdb-* aof-use-rdb-preamble aof-timestamp-enabled
		aof-rewrite-incremental-fsync aof-disable-auto-gc sanitize-dump-payload repl-disable-tcp-nodelay repl-diskless-sync-max-replicas
		replica-full-sync-buffer-limit dual-channel-replication-enabled list-max-ziplist-entries list-max-ziplist-value`,
	"there is no such log or monitor": `slowlog-* commandlog-* latency-* acllog-max-len`,
	"it is about something that is off": `cluster-* tls-cluster acl-pubsub-default enable-module-command enable-protected-configs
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
	whyUsers   = "there is one user, who may do everything, with the password of requirepass"
	whyCiphers = "Go chooses the ciphers"
	whyKey     = "a key has to be without a passphrase"
	whySignal  = "a signal ends the server as SHUTDOWN without options does"
	whySource  = "connections to other servers take the system's route"
)

var limits = map[string]limit{
	"aclfile":                          {"", whyUsers},
	"rename-command":                   {"", "the command would still be there under its name"},
	"loadmodule":                       {"", "modules cannot be loaded, so its commands and data would be missing"},
	"sentinel":                         {"no", "this is no sentinel; redis-sentinel can watch it"},
	"cluster-enabled":                  {"no", "it would not join the cluster; resp.Options.Cluster has one with a fixed map"},
	"aof-load-truncated":               {"yes", "a torn end of the log is always cut off; reside check finds one before the start"},
	"maxmemory-clients":                {"0", "clients are limited one by one, by client-query-buffer-limit and client-output-buffer-limit"},
	"replica-ignore-maxmemory":         {"yes", "a replica leaves eviction to its primary"},
	"replica-ignore-disk-write-errors": {"no", "errors of the disk are never ignored"},
	"propagation-error-behavior":       {"ignore", "a replica does not end the process for a command that fails"},
	"locale-collate":                   {"", "strings are sorted by their bytes"},
	"unixsocketgroup":                  {"", "the socket gets the group of the process or of its directory"},
	"bind-source-addr":                 {"", whySource},
	"socket-mark-id":                   {"0", whySource},
	"shutdown-on-sigint":               {"default", whySignal},
	"shutdown-on-sigterm":              {"default", whySignal},
	"tls-ciphers":                      {"", whyCiphers},
	"tls-ciphersuites":                 {"", whyCiphers},
	"tls-key-file-pass":                {"", whyKey},
	"tls-client-key-file-pass":         {"", whyKey},
	"tls-ca-cert-dir":                  {"", "certificates are read from tls-ca-cert-file alone"},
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
