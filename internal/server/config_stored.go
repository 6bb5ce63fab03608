package server

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/base/redisconf"
)

// A parser validates the value of a parameter, and returns it in the form that CONFIG GET reports.
type parser func(value string) (string, error)

// storedParam returns a parameter whose value is kept as text in settings.stored.
func storedParam(name, byDefault string, parse parser) param {
	get := func(d *draft) string {
		if v, ok := d.settings.stored[name]; ok {
			return v
		}
		return byDefault
	}
	return param{name: name, get: get, set: func(d *draft, v string) error {
		v, err := parse(v)
		if err == nil {
			stored := map[string]string{}
			maps.Copy(stored, d.settings.stored)
			stored[name] = v
			d.settings.stored = stored
		}
		return err
	}}
}

// immutable returns a copy of p that only SetParam can change.
func (p param) immutable() param {
	p.init = p.set
	p.set = nil
	return p
}

// hide returns a copy of p that CONFIG GET reports only if it is named exactly.
func (p param) hide() param {
	p.hidden = true
	return p
}

func anyText(v string) (string, error) { return v, nil }

func boolean(v string) (string, error) {
	yes, err := parseYesNo(v)
	return yesNo(yes), err
}

func integer(low, high int64) parser {
	return func(v string) (string, error) {
		var n int64
		err := setInt(&n, v, low, high)
		return strconv.FormatInt(n, 10), err
	}
}

func memory(low int64) parser {
	return func(v string) (string, error) {
		var n int64
		err := setMemory(&n, v, low)
		return strconv.FormatInt(n, 10), err
	}
}

func oneOf(choices ...string) parser {
	return func(v string) (string, error) {
		v = strings.ToLower(v)
		if !slices.Contains(choices, v) {
			return "", errors.New("argument(s) must be one of the following: " + strings.Join(choices, ", "))
		}
		return v, nil
	}
}

// defaultOnly returns a parameter that rejects all values but its default, for the reason why.
func defaultOnly(name, byDefault string, parse parser, why redisconf.UnsupportedError) param {
	return storedParam(name, byDefault, func(v string) (string, error) {
		v, err := parse(v)
		if err == nil && v != byDefault {
			err = why
		}
		return v, err
	})
}

// unsupportedParams returns the parameters that must not be ignored, and of which Reside supports only some values.
func unsupportedParams() []param {
	const (
		ciphers = "not supported: Go chooses the ciphers"
		key     = "encrypted private keys are not supported"
		source  = "not supported: outgoing connections use the system's default route"
	)
	evict := defaultOnly("replica-ignore-maxmemory", "yes", boolean,
		`only "yes" is supported: a replica leaves eviction to its primary`)
	return []param{
		evict, evict.alias("slave-ignore-maxmemory"),
		storedParam("locale-collate", "", parseLocale),
		defaultOnly("bind-source-addr", "", anyText, source),
		defaultOnly("socket-mark-id", "0", integer(0, math.MaxUint32), source).immutable(),
		defaultOnly("tls-ciphers", "", anyText, ciphers),
		defaultOnly("tls-ciphersuites", "", anyText, ciphers),
		defaultOnly("tls-key-file-pass", "", anyText, key),
		defaultOnly("tls-client-key-file-pass", "", anyText, key),
		defaultOnly("tls-ca-cert-dir", "", anyText, "not supported: use tls-ca-cert-file"),
	}
}

// parseLocale accepts the locales that sort strings bytewise.
func parseLocale(v string) (string, error) {
	if !slices.Contains([]string{"", "C", "POSIX", "C.UTF-8", "C.utf8"}, v) {
		return "", redisconf.UnsupportedError("Invalid locale name: strings are sorted bytewise, as in the locale C")
	}
	return v, nil
}

// inertParams returns the parameters that mean nothing in Reside. They are validated, stored and reported as in
// Redis, so that tools which set them keep working.
func inertParams() []param {
	natural := integer(0, math.MaxInt32)
	percent := integer(0, 100)
	lazyFlush := storedParam("replica-lazy-flush", "no", boolean)
	all := []param{
		storedParam("hz", "10", parseHz),
		storedParam("active-expire-effort", "1", integer(1, 10)),
		storedParam("active-defrag-cycle-min", "1", integer(1, 99)),
		storedParam("active-defrag-cycle-max", "25", integer(1, 99)),
		storedParam("active-defrag-threshold-lower", "10", integer(0, 1000)),
		storedParam("active-defrag-threshold-upper", "100", integer(0, 1000)),
		storedParam("active-defrag-max-scan-fields", "1000", integer(1, math.MaxInt64)),
		storedParam("active-defrag-ignore-bytes", "104857600", memory(1)),
		storedParam("maxmemory-eviction-tenacity", "10", percent),
		storedParam("list-compress-depth", "0", natural),
		storedParam("oom-score-adj", "no", parseOOMMode),
		storedParam("oom-score-adj-values", "0 200 800", parseOOMScores),
		storedParam("proc-title-template", "{title} {listen-addr} {server-mode}", parseTitle),
		storedParam("ignore-warnings", "", anyText),
		storedParam("sanitize-dump-payload", "no", oneOf("no", "yes", "clients")),
		storedParam("propagation-error-behavior", "ignore", oneOf("ignore", "panic", "panic-on-replicas")),
		storedParam("repl-diskless-sync-max-replicas", "0", natural),
		lazyFlush, lazyFlush.alias("slave-lazy-flush"),
		storedParam("tls-dh-params-file", "", anyText),
		storedParam("tls-session-cache-size", "20480", natural),
		storedParam("tls-session-cache-timeout", "300", natural),

		storedParam("key-load-delay", "0", integer(math.MinInt32, math.MaxInt32)).hide(),
		storedParam("rdb-key-save-delay", "0", integer(math.MinInt32, math.MaxInt32)).hide(),
		storedParam("loading-process-events-interval-bytes", "2097152", integer(1024, math.MaxInt32)).hide(),
		storedParam("use-exit-on-panic", "no", boolean).hide(),
		storedParam("watchdog-period", "0", natural).hide(),
	}
	return slices.Concat(all, inertStartupParams(), inertClusterParams(),
		storedFlags("yes", `activerehashing aof-rewrite-incremental-fsync aof-use-rdb-preamble crash-log-enabled
			crash-memcheck-enabled dynamic-hz jemalloc-bg-thread rdb-save-incremental-fsync tls-session-caching`),
		storedFlags("no", `activedefrag aof-disable-auto-gc aof-timestamp-enabled lazyfree-lazy-eviction
			lazyfree-lazy-expire lazyfree-lazy-server-del lazyfree-lazy-user-del lazyfree-lazy-user-flush
			no-appendfsync-on-rewrite rdb-del-sync-files repl-disable-tcp-nodelay replica-ignore-disk-write-errors
			tls-prefer-server-ciphers`))
}

// storedFlags returns a boolean parameter for each word of names.
func storedFlags(byDefault, names string) (all []param) {
	for name := range strings.FieldsSeq(names) {
		all = append(all, storedParam(name, byDefault, boolean))
	}
	return all
}

// inertStartupParams returns the parameters without an effect that Redis reads only at startup.
func inertStartupParams() []param {
	allow := oneOf("no", "yes", "local")
	facility := oneOf("user", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7")
	all := slices.Concat(
		storedFlags("yes", "disable-thp rdbchecksum set-proc-title"),
		storedFlags("no", "always-show-logo daemonize io-threads-do-reads syslog-enabled"),
		[]param{
			storedParam("io-threads", "1", integer(1, 128)),
			storedParam("tcp-backlog", "511", integer(0, math.MaxInt32)),
			storedParam("syslog-facility", "local0", facility),
			storedParam("syslog-ident", "redis", anyText),
			storedParam("enable-module-command", "no", allow),
			storedParam("enable-protected-configs", "no", allow),
			storedParam("server_cpulist", "", anyText),
			storedParam("bio_cpulist", "", anyText),
			storedParam("aof_rewrite_cpulist", "", anyText),
			storedParam("bgsave_cpulist", "", anyText),
		})
	for i, p := range all {
		all[i] = p.immutable()
	}
	return all
}

// inertClusterParams returns the parameters of the cluster bus, which a static slot map does not need.
func inertClusterParams() []param {
	natural := integer(0, math.MaxInt32)
	port := integer(0, math.MaxUint16)
	noFailover := storedParam("cluster-replica-no-failover", "no", boolean)
	validity := storedParam("cluster-replica-validity-factor", "10", natural)
	return slices.Concat(
		storedFlags("yes", "cluster-allow-pubsubshard-when-down cluster-allow-replica-migration"),
		storedFlags("no", "cluster-allow-reads-when-down tls-cluster"),
		[]param{
			noFailover, noFailover.alias("cluster-slave-no-failover"),
			validity, validity.alias("cluster-slave-validity-factor"),
			storedParam("cluster-announce-ip", "", anyText),
			storedParam("cluster-announce-hostname", "", parseHostname),
			storedParam("cluster-announce-human-nodename", "", parseNodeName),
			storedParam("cluster-announce-port", "0", port),
			storedParam("cluster-announce-tls-port", "0", port),
			storedParam("cluster-announce-bus-port", "0", port),
			storedParam("cluster-link-sendbuf-limit", "0", memory(0)),
			storedParam("cluster-migration-barrier", "1", natural),
			storedParam("cluster-node-timeout", "15000", integer(0, math.MaxInt64)),
			storedParam("cluster-ping-interval", "0", integer(0, math.MaxInt64)).hide(),
			storedParam("cluster-preferred-endpoint-type", "ip", oneOf("ip", "hostname", "unknown-endpoint")),
			storedParam("cluster-config-file", "nodes.conf", anyText).immutable(),
			storedParam("cluster-port", "0", port).immutable(),
		})
}

// parseHz clamps a valid value to the range that Redis supports.
func parseHz(v string) (string, error) {
	var n int
	err := setInt(&n, v, 0, math.MaxInt32)
	return strconv.Itoa(min(max(n, 1), 500)), err
}

func parseOOMMode(v string) (string, error) {
	v, err := oneOf("no", "yes", "relative", "absolute")(v)
	return orElse(v == "relative", "yes", v), err
}

func parseOOMScores(v string) (_ string, err error) {
	words := strings.Fields(v)
	if len(words) != 3 {
		return "", errors.New("wrong number of arguments")
	}
	for i, w := range words {
		if words[i], err = integer(-2000, 2000)(w); err != nil {
			return "", errors.New("Invalid oom-score-adj-values, elements must be between -2000 and 2000.")
		}
	}
	return strings.Join(words, " "), nil
}

// titleVariable matches an escaped brace or a variable in proc-title-template.
const titleVariable = `\{\{|\{(title|listen-addr|server-mode|config-file|port|tls-port|unixsocket)\}`

func parseTitle(v string) (string, error) {
	if strings.TrimSpace(v) == "" || strings.Contains(regexp.MustCompile(titleVariable).ReplaceAllString(v, ""), "{") {
		return "", errors.New("template format is invalid or contains unknown variables")
	}
	return v, nil
}

func parseNodeName(v string) (string, error) {
	if strings.ContainsAny(v, "!#$%&()*+:;<>?@[]^{|}~") {
		return "", errors.New("Announced human node name contained invalid character")
	}
	return v, nil
}

func parseHostname(v string) (string, error) {
	const limit = 256
	if len(v) >= limit {
		return "", fmt.Errorf("Hostnames must be less than %d characters", limit)
	}
	if strings.Trim(v, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-.") != "" {
		return "", errors.New("Hostnames may only contain alphanumeric characters, hyphens or dots")
	}
	return v, nil
}
