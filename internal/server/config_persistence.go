package server

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/persist/backup"
	"github.com/residedb/reside/internal/persist/durable"
)

// persistenceConfig holds the configuration of snapshots and the log.
type persistenceConfig struct {
	durable.Config
	policy durable.Policy
	logOn  bool
	dir    string
}

// persistenceConfig returns the current persistence configuration. For an in-memory store, it has no effect.
func (s *Server) persistenceConfig() (k persistenceConfig) {
	k.Config = durable.Config{GrowthPercent: 100, GrowthMinSize: 64 << 20}
	if s.persist != nil {
		k.Config = s.persist.Config()
		k.policy = s.persist.Policy()
		k.logOn = s.persist.LogOn()
		k.dir = s.persist.Dir
	} else if stored := s.settings.Load().unpersisted; stored != nil {
		k = *stored
	}
	return k
}

// backupStatus returns the state of the store's continuous backup.
func (s *Server) backupStatus() backup.Status {
	if s.persist == nil {
		return backup.Status{}
	}
	return s.persist.StatusAt(0).Backup // it does not depend on the position
}

// applyPersistence applies the persistence configuration k. If k enables the log, it waits until logging has
// started, unless inTx is true.
func (s *Server) applyPersistence(k persistenceConfig, inTx bool) error {
	manager := s.persist
	old := s.persistenceConfig()
	if manager == nil {
		s.configure(func(s *settings) { s.unpersisted = &k })
		return nil
	}
	if k.policy != old.policy {
		manager.SetPolicy(k.policy)
	}
	if !sameConfig(k.Config, old.Config) {
		manager.Configure(func(to *durable.Config) { *to = k.Config })
	}
	switch {
	case k.logOn == old.logOn:
		return nil
	case inTx:
		manager.SwitchLog(k.logOn)
		return nil
	}
	if err := manager.SetLog(s.ctx, k.logOn); err != nil {
		return badParam("appendonly", "Unable to turn on AOF. Check server logs.")
	}
	return nil
}

func sameConfig(a, b durable.Config) bool {
	return rulesText(a.Rules) == rulesText(b.Rules) && a.IgnoreSaveErrors == b.IgnoreSaveErrors && a.GrowthPercent == b.GrowthPercent && a.GrowthMinSize == b.GrowthMinSize
}

// compressionParam is the parameter that turns the compression of snapshots on and off.
const compressionParam = "rdbcompression"

// compression parses the value of compressionParam. Valkey's names of algorithms all select Reside's own.
func compression(v string) (string, error) {
	if slices.Contains([]string{"lzf", "lz4", "zstd"}, strings.ToLower(v)) {
		return "yes", nil
	}
	return boolean(v)
}

// persistenceParams returns the parameters for snapshots and the log.
func persistenceParams() []param {
	const protected = "can't set protected config"
	dump := storedParam("dbfilename", "dump.rdb", anyText).immutable()
	dump.readOnlyErr = protected
	return []param{
		{name: "save", get: func(d *draft) string { return rulesText(d.persistence.Rules) }, set: setRules},
		{name: "appendonly", get: func(d *draft) string { return yesNo(d.persistence.logOn) }, set: setLogged},
		{name: "appendfsync", get: func(d *draft) string { return d.persistence.policy.String() }, set: setSync},
		noParam("stop-writes-on-bgsave-error", func(d *draft) *bool { return &d.persistence.IgnoreSaveErrors }),
		intParam("auto-aof-rewrite-percentage", 0, math.MaxInt32, func(d *draft) *int { return &d.persistence.GrowthPercent }),
		memoryParam("auto-aof-rewrite-min-size", 0, func(d *draft) *int64 { return &d.persistence.GrowthMinSize }),
		storedParam(compressionParam, "yes", compression),
		{name: "aof-mapped-tail", get: func(d *draft) string {
			return yesNo(d.srv.persist == nil || !d.srv.persist.NoMappedTail)
		}},
		{name: "dir", get: func(d *draft) string { return d.persistence.dir }, readOnlyErr: protected},
		// These name the Redis files that reside serve imports.
		dump,
		storedParam("appendfilename", "appendonly.aof", anyText).immutable(),
		storedParam("appenddirname", "appendonlydir", anyText).immutable(),
	}
}

// rulesText formats snapshot rules as the value of the save parameter.
func rulesText(rules []durable.Rule) string {
	var words []string
	for _, r := range rules {
		words = append(words, strconv.FormatInt(int64(r.After/time.Second), 10), strconv.FormatInt(r.Changes, 10))
	}
	return strings.Join(words, " ")
}

var errRules = errors.New("Invalid save parameters")

// errNoBackend is returned when CONFIG SET enables persistence on an in-memory store.
var errNoBackend = errors.New("cannot configure persistence: the store is in memory only")

func setRules(d *draft, v string) error {
	rules, err := ParseRules(v)
	if err == nil && len(rules) > 0 && d.srv.persist == nil {
		err = errNoBackend
	}
	d.persistence.Rules = rules
	return err
}

// ParseRules parses the value of the save parameter, such as "3600 1 300 100". An empty string or a literal ""
// means no rules.
func ParseRules(s string) ([]durable.Rule, error) {
	words := strings.Fields(s)
	if len(words) == 1 && words[0] == `""` {
		words = nil
	}
	if len(words)%2 != 0 {
		return nil, errRules
	}
	rules := []durable.Rule{}
	for ; len(words) > 0; words = words[2:] {
		after, err1 := strconv.ParseInt(words[0], 10, 32)
		changes, err2 := strconv.ParseInt(words[1], 10, 32)
		if err1 != nil || err2 != nil || after < 1 || changes < 0 {
			return nil, errRules
		}
		rules = append(rules, durable.Rule{After: time.Duration(after) * time.Second, Changes: changes})
	}
	return rules, nil
}

func setLogged(d *draft, v string) error {
	on, err := parseYesNo(v)
	if err == nil && on && (d.srv.persist == nil || d.srv.persist.CanLog() != nil) {
		err = errNoBackend
	}
	if err == nil && !on && d.srv.backupStatus().On {
		err = errors.New("the continuous backup needs the append-only log")
	}
	d.persistence.logOn = on
	return err
}

func setSync(d *draft, v string) error {
	p, ok := durable.ParsePolicy(strings.ToLower(v))
	if !ok {
		return errors.New("argument(s) must be one of the following: everysec, always, no")
	}
	d.persistence.policy = p
	return nil
}
