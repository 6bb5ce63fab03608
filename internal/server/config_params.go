package server

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/ds/bloom"
	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/event"
)

// param is a configuration parameter, with functions that get and set it in a draft.
type param struct {
	name        string
	get         func(*draft) string
	set         func(d *draft, value string) error // nil if the parameter is immutable
	readOnlyErr string                             // error text if set is nil; "" for Redis's usual text
	aliasOf     string                             // canonical name if this is an alias, otherwise ""

	init         func(d *draft, value string) error // sets an immutable parameter at startup; may be nil
	hidden       bool                               // CONFIG GET reports it only if it is named exactly
	needsProcess bool                               // it is immutable without a Process
}

func (p *param) canonicalName() string { return cmp.Or(p.aliasOf, p.name) }

// mutable reports whether CONFIG SET can change p on the server that d belongs to.
func (p *param) mutable(d *draft) bool {
	return p.set != nil && (!p.needsProcess || d.settings.process != nil)
}

// alias returns a copy of p under the given legacy name.
func (p param) alias(name string) param {
	p.aliasOf = p.name
	p.name = name
	return p
}

// params lists all parameters, in the order of CONFIG GET.
var params = buildParams()

func buildParams() []param {
	busy := intParam("busy-reply-threshold", 0, math.MaxInt64, func(d *draft) *int64 { return &d.settings.busyAfter })
	all := []param{
		memoryParam("maxmemory", 0, func(d *draft) *int64 { return &d.engine.MaxMemory }),
		{name: "maxmemory-policy", get: func(d *draft) string { return d.engine.Policy.String() }, set: setPolicy},
		{name: "no-evict-keys", get: func(d *draft) string { return joinPatterns(d.engine.NoEvict) }, set: setNoEvict},
		intParam("maxmemory-samples", 1, math.MaxInt32, func(d *draft) *int { return &d.engine.Samples }),
		intParam("lfu-log-factor", 0, math.MaxInt32, func(d *draft) *int { return &d.engine.LFULogFactor }),
		intParam("lfu-decay-time", 0, math.MaxInt32, func(d *draft) *int { return &d.engine.LFUDecay }),
		intParam("set-max-intset-entries", 0, math.MaxInt64, func(d *draft) *int { return &d.engine.Limits.Set.Intset }),
		intParam("set-max-listpack-entries", 0, math.MaxInt64, func(d *draft) *int { return &d.engine.Limits.Set.Packed }),
		intParam("set-max-listpack-value", 0, math.MaxInt64, func(d *draft) *int { return &d.engine.Limits.Set.MaxSize }),
		memoryParam("hll-sparse-max-bytes", 0, func(d *draft) *int { return &d.engine.Limits.HyperLogLog }),
		memoryParam("proto-max-bulk-len", 1<<20, func(d *draft) *int64 { return &d.settings.bulk }),
		memoryParam("client-query-buffer-limit", 1<<20, func(d *draft) *int64 { return &d.settings.query }),
		{name: "client-output-buffer-limit", get: outputLimits, set: setOutputLimits},
		memoryParam("reply-size-limit", 0, func(d *draft) *int64 { return &d.settings.maxReply }),
		memoryParam("client-state-limit", 1, func(d *draft) *int64 { return &d.settings.clientState }),
		memoryParam("script-memory-limit", 0, func(d *draft) *int64 { return &d.engine.ScriptMemory }),
		secondsParam("timeout", 0, func(d *draft) *time.Duration { return &d.settings.timeout }),
		intParam("tcp-keepalive", 0, math.MaxInt32, func(d *draft) *int64 { return &d.settings.keepAlive }),
		{name: "maxclients", get: func(d *draft) string { return strconv.FormatInt(d.settings.maxClients, 10) }, set: setMaxClients},
		textParam("requirepass", nil, func(d *draft) *string { return &d.settings.password }),
		intParam("tracking-table-max-keys", 0, math.MaxInt64, func(d *draft) *int64 { return &d.settings.trackedKeys }),
		busy, busy.alias("lua-time-limit"), versionParam(),
		{name: "notify-keyspace-events", get: func(d *draft) string { return d.engine.Notify.String() }, set: func(d *draft, v string) (err error) {
			d.engine.Notify, err = event.ParseClasses(v)
			return err
		}},
	}
	all = append(all, packedParams("list", "size", math.MinInt32, math.MaxInt32, func(d *draft) *int { return &d.engine.Limits.List.Size })...)
	all = append(all, packedParams("hash", "entries", 0, math.MaxInt64, func(d *draft) *int { return &d.engine.Limits.Hash.Packed })...)
	all = append(all, packedParams("hash", "value", 0, math.MaxInt64, func(d *draft) *int { return &d.engine.Limits.Hash.MaxSize })...)
	all = append(all, packedParams("zset", "entries", 0, math.MaxInt64, func(d *draft) *int { return &d.engine.Limits.ZSet.Packed })...)
	all = append(all, packedParams("zset", "value", 0, math.MaxInt64, func(d *draft) *int { return &d.engine.Limits.ZSet.MaxSize })...)
	all = append(all, memoryParam("stream-node-max-bytes", 0, func(d *draft) *int64 { return &d.engine.Limits.Stream.Bytes }),
		intParam("stream-node-max-entries", 0, math.MaxInt64, func(d *draft) *int64 { return &d.engine.Limits.Stream.Entries }),
		intParam("stream-idmp-duration", 1, stream.MaxWindow().Duration, func(d *draft) *int64 {
			return &d.engine.Limits.StreamWindow.Duration
		}),
		intParam("stream-idmp-maxsize", 1, stream.MaxWindow().Size, func(d *draft) *int64 {
			return &d.engine.Limits.StreamWindow.Size
		}))
	return slices.Concat(all, bloomParams(), persistenceParams(), replicationParams(), monitoringParams(), accessParams(),
		fixedParams(), processParams(), unsupportedParams(), inertParams())
}

// bloomParams returns the parameters of RedisBloom that apply to Bloom filters.
func bloomParams() []param {
	return []param{
		{
			name: "bf-error-rate",
			get:  func(d *draft) string { return strconv.FormatFloat(d.engine.Bloom.ErrorRate, 'f', -1, 64) },
			set:  setErrorRate,
		},
		intParam("bf-initial-size", 1, bloom.MaxCapacity, func(d *draft) *int64 { return &d.engine.Bloom.Capacity }),
		intParam("bf-expansion-factor", 0, bloom.MaxExpansion, func(d *draft) *int64 { return &d.engine.Bloom.Expansion }),
	}
}

func setErrorRate(d *draft, v string) error {
	rate, ok := arg.ParseFloat([]byte(v))
	if !ok || rate <= 0 || rate >= 1 {
		return errors.New("argument must be a number between 0 and 1 exclusive")
	}
	d.engine.Bloom.ErrorRate = min(rate, bloom.MaxErrorRate)
	return nil
}

// fixedParams returns the read-only parameters that describe the store and the options.
func fixedParams() []param {
	return []param{
		{name: "databases", get: func(d *draft) string { return strconv.Itoa(d.srv.eng.Databases()) }},
		{name: "enable-debug-command", get: func(d *draft) string { return yesNo(d.srv.opt.Debug) }},
		{name: "unixsocket", get: func(d *draft) string { return d.srv.ports().path }},
		{name: "cluster-enabled", get: func(d *draft) string { return yesNo(d.srv.clustered()) }},
		{name: "cluster-require-full-coverage", get: func(d *draft) string { return yesNo(!d.srv.cluster.state().partialCoverage) }},
		{name: "log-scripts", get: func(d *draft) string {
			log := d.srv.eng.Log()
			return yesNo(log != nil && log.Scripts)
		}},
	}
}

// packedParams returns the CONFIG parameter "<kind>-max-listpack-<limit>", such as hash-max-listpack-entries, and
// its legacy alias, which has "ziplist" in place of "listpack". Both accept integers from low to high, and store
// them in the field that the last argument selects.
func packedParams(kind, limit string, low, high int64, at func(*draft) *int) []param {
	p := intParam(kind+"-max-listpack-"+limit, low, high, at)
	return []param{p, p.alias(kind + "-max-ziplist-" + limit)}
}

// textParam returns a string parameter. If check is not nil, it validates new values.
func textParam(name string, check func(string) error, at func(*draft) *string) param {
	return param{name: name, get: func(d *draft) string { return *at(d) }, set: func(d *draft, v string) error {
		*at(d) = v
		if check == nil {
			return nil
		}
		return check(v)
	}}
}

// yesParam returns a boolean parameter for which "yes" is stored as true.
func yesParam(name string, at func(*draft) *bool) param { return flagParam(name, true, at) }

// noParam returns an inverted boolean parameter, for which "no" is stored as true.
func noParam(name string, at func(*draft) *bool) param { return flagParam(name, false, at) }

func flagParam(name string, yes bool, at func(*draft) *bool) param {
	return param{name: name, get: func(d *draft) string { return yesNo(*at(d) == yes) }, set: func(d *draft, v string) error {
		enabled, err := parseYesNo(v)
		*at(d) = enabled == yes
		return err
	}}
}

// intParam returns an integer parameter that accepts values from low to high, inclusive.
func intParam[N int | int64](name string, low, high int64, at func(*draft) *N) param {
	return param{
		name: name,
		get:  func(d *draft) string { return strconv.FormatInt(int64(*at(d)), 10) },
		set: func(d *draft, v string) error {
			return setInt(at(d), v, low, high)
		},
	}
}

func setInt[N int | int64](to *N, v string, low, high int64) error {
	n, err := strconv.ParseInt(v, 10, 64)
	if err != nil {
		return errors.New("argument couldn't be parsed into an integer")
	}
	return inRange(to, n, low, high)
}

func inRange[N int | int64](to *N, n, low, high int64) error {
	if n < low || n > high {
		return fmt.Errorf("argument must be between %d and %d inclusive", low, high)
	}
	*to = N(n)
	return nil
}

// secondsParam returns a duration parameter in whole seconds. A fractional value, which only Options can set, is
// rounded up when it is read.
func secondsParam(name string, low int64, at func(*draft) *time.Duration) param {
	return param{
		name: name,
		get:  func(d *draft) string { return strconv.FormatInt(wholeSeconds(*at(d)), 10) },
		set: func(d *draft, v string) error {
			var n int64
			if err := setInt(&n, v, low, math.MaxInt32); err != nil {
				return err
			}
			*at(d) = time.Duration(n) * time.Second
			return nil
		},
	}
}

func wholeSeconds(d time.Duration) int64 { return int64((d + time.Second - 1) / time.Second) }

// memoryParam returns a CONFIG parameter whose value is a size in bytes. The value may have a unit suffix, such as
// "mb".
func memoryParam[N int | int64](name string, low int64, at func(*draft) *N) param {
	return param{
		name: name,
		get:  func(d *draft) string { return strconv.FormatInt(int64(*at(d)), 10) },
		set: func(d *draft, v string) error {
			return setMemory(at(d), v, low)
		},
	}
}

func setMemory[N int | int64](to *N, v string, low int64) error {
	n, ok := ParseMemory(cmp.Or(v, "0")) // as in Redis
	if !ok {
		return errors.New("argument must be a memory value")
	}
	return inRange(to, n, low, math.MaxInt64)
}

// memoryUnits are Redis's size suffixes: powers of 1024 with a "b", and powers of 1000 without.
var memoryUnits = map[string]int64{"": 1, "b": 1, "k": 1000, "kb": 1 << 10, "m": 1000 * 1000, "mb": 1 << 20, "g": 1000 * 1000 * 1000, "gb": 1 << 30}

// ParseMemory parses a size in bytes, such as "100mb" or "1073741824", and reports whether it is valid.
func ParseMemory(s string) (int64, bool) {
	digits := strings.TrimRight(s, "bBkKmMgG")
	unit, known := memoryUnits[strings.ToLower(s[len(digits):])]
	n, err := strconv.ParseInt(digits, 10, 64)
	if !known || err != nil || n < 0 || n > math.MaxInt64/unit {
		return 0, false
	}
	return n * unit, true
}

func setMaxClients(d *draft, v string) error {
	err := setInt(&d.settings.maxClients, v, 1, math.MaxUint32)
	if limit := maxClientsByFiles(); err == nil && d.settings.maxClients > limit {
		return fmt.Errorf("The operating system is not able to handle the specified number of clients, try with %d", limit)
	}
	return err
}

func setPolicy(d *draft, v string) error {
	p, ok := engine.ParsePolicy(strings.ToLower(v))
	if !ok { // the text omits the LRM policies as Redis 7.2 does
		return errors.New("argument(s) must be one of the following: volatile-lru, volatile-lfu, volatile-random, volatile-ttl, allkeys-lru, allkeys-lfu, allkeys-random, noeviction, allkeys-tinylfu, volatile-tinylfu")
	}
	d.engine.Policy = p
	return nil
}

func setNoEvict(d *draft, v string) error {
	d.engine.NoEvict = strings.FieldsFunc(v, func(r rune) bool { return r <= ' ' })
	return nil
}

// joinPatterns returns glob patterns separated by spaces. A byte that would not survive CONFIG SET or a configuration
// file is replaced by a question mark, which matches it.
func joinPatterns(patterns []string) string {
	var b []byte
	for i, p := range patterns {
		if i > 0 {
			b = append(b, ' ')
		}
		for j := 0; j < len(p); j++ {
			start := len(b)
			if p[j] == '\\' && j+1 < len(p) {
				b = append(b, '\\')
				j++
			}
			b = append(b, p[j])
			if p[j] <= ' ' || p[j] == '"' || p[j] == '\'' {
				b = append(b[:start], '?')
			}
		}
	}
	return string(b)
}

func yesNo(v bool) string {
	if v {
		return "yes"
	}
	return "no"
}

func parseYesNo(v string) (bool, error) {
	switch strings.ToLower(v) {
	case "yes":
		return true, nil
	case "no":
		return false, nil
	}
	return false, errors.New("argument must be 'yes' or 'no'")
}

// outputClasses holds the names of the client classes in client-output-buffer-limit.
var outputClasses = [...]string{normalClass: "normal", replicaClass: "slave", pubsubClass: "pubsub"}

func outputLimits(d *draft) string {
	var parts []string
	for i, l := range d.settings.output {
		parts = append(parts, fmt.Sprintf("%s %d %d %d", outputClasses[i], l.hard, l.soft, wholeSeconds(l.within)))
	}
	return strings.Join(parts, " ")
}

func setOutputLimits(d *draft, v string) error {
	words := strings.Fields(v)
	if len(words)%4 != 0 {
		return errors.New("Wrong number of arguments in buffer limit configuration.")
	}
	for ; len(words) > 0; words = words[4:] {
		class, known := map[string]int{"normal": normalClass, "slave": replicaClass, "replica": replicaClass, "pubsub": pubsubClass}[strings.ToLower(words[0])]
		if !known {
			return errors.New("Invalid client class specified in buffer limit configuration.")
		}
		hard, ok1 := ParseMemory(words[1])
		soft, ok2 := ParseMemory(words[2])
		seconds, err := strconv.ParseInt(words[3], 10, 64)
		if !ok1 || !ok2 || err != nil || seconds < 0 {
			return errors.New("Error in hard, soft or soft_seconds setting in buffer limit configuration.")
		}
		d.settings.output[class] = outputLimit{hard, soft, time.Duration(min(seconds, math.MaxInt32)) * time.Second}
	}
	return nil
}
