package lint

import (
	"go/ast"
	"go/token"
	"path"
	"regexp"
	"strconv"
	"strings"
)

// clockExceptions returns the files that may use the system clock or the global random source, each with the
// reason.
func clockExceptions() map[string]string {
	return map[string]string{
		"internal/command/backoff.go":             "paces a caller's retries, and is not part of any op",
		"types/update_turn.go":                    "bounds a wait for another goroutine, even if the store's clock is stopped",
		"types/cache/call.go":                     "LoadTimeout follows the system clock",
		"types/cache/compute.go":                  "times the warning of a long wait",
		"types/cache/expire.go":                   "jitter; a cache is never replayed",
		"types/cache/hash.go":                     "the seeds that prevent hash flooding",
		"types/cache/stats.go":                    "the age of a failure, for diagnostics",
		"types/cache/sweep.go":                    "spreads concurrent writers over the shards",
		"types/cache/watchdog.go":                 "LoadTimeout follows the system clock",
		"store/open_lock.go":                      "waits for another process, even if the store's clock is stopped",
		"store/redistest/bubble.go":               "lets virtual time pass at the end of a synctest bubble",
		"store/redistest/check.go":                "timeout for the goroutines of a closed fake to exit",
		"store/redistest/clock.go":                "measures how long a test's clock has not been advanced",
		"internal/command/scripting/evaluator.go": "how long a script has run; only its effects are replicated",
		"internal/engine/evict_log.go":            "limits the rate of a warning, as the log does",
		"internal/engine/history.go":              "frees idle histories, even if the engine's clock is stopped",
		"internal/engine/tx_slow.go":              "warns of long waits, even if the engine's clock is stopped",
		"internal/engine/evict_wait.go":           "times the warning of a long wait",
		"internal/engine/tx_queue.go":             "measures how long callers wait, even if the engine's clock is stopped",
		"internal/engine/tx_queue_wait.go":        "limits spinning and claims, and times the warning",
		"internal/engine/snapshot_yield.go":       "shares the processor with other goroutines",
		"store/tx_random_calls_test.go":           "makes real transactions slow enough that their waiters starve",
		"internal/engine/engine.go":               "the default seed of a stripe's random source",
		"internal/engine/random.go":               "a choice that cannot be repeated must not advance a seeded source",
		"internal/engine/observe.go":              "how long a call has taken, for diagnostics",
		"internal/engine/panic.go":                "the age of a panic, for diagnostics",
		"store/debug/outcomes.go":                 "the age of a result that a person sees",
		"store/debug/problems.go":                 "the age of an event that a person sees",
		"store/debug/retry_all.go":                "the time limit of a request",
		"store/debug/undo.go":                     "how long a person can undo a removal",
		"store/debug/history.go":                  "the time axis of the plots",
		"store/debug/jobs.go":                     "the time limit of a request",
		"store/debug/queue_monitor.go":            "the times of the samples of a backlog",
		"store/debug/key_scan.go":                 "the pause between scans, which limits real work",
		"internal/table/storage/draft.go":         "the age of a reading of a server's clock",
		"types/table/check.go":                    "the pauses between batches and between saves, which limit real work",
		"types/table/maintain.go":                 "the pause between background runs, which limits real work",
		"internal/table/storage/backoff.go":       "the pauses between conflicting writers",
		"internal/engine/evict.go":                "random start of the eviction search; evictions are logged",
		"internal/engine/evict_access.go":         "the LFU counter is probabilistic by design and is not replicated",

		"internal/server/conn_hostile_test.go":                "reduces the load of a client in the background",
		"internal/test/traffic/openloop_load_test.go":         "requests arrive in real time",
		"internal/test/traffic/openloop_disk_test.go":         "a pause lasts for a real time",
		"internal/test/traffic/openloop_recovery_test.go":     "a pause lasts for a real time",
		"persist/s3/deployment_test.go":                       "real processes overlap for a real time",
		"internal/test/interop/queue/deployment_test.go":      "retries requests to real processes",
		"internal/test/interop/queue/service_test.go":         "a child process exits if its parent has died",
		"internal/test/interop/cluster/bench_test.go":         "measures idle processes",
		"internal/test/interop/cluster/chaos_test.go":         "faults of processes last for a real time",
		"internal/test/interop/cluster/child_network_test.go": "delays real connections",
		"internal/test/interop/cluster/fleet_test.go":         "reduces the load on real processes",
	}
}

// deterministicPackages matches the packages that must behave identically on replay.
var deterministicPackages = regexp.MustCompile(`^(internal/(command|engine|ds|effect|base/glob)|store|types)(/|$)|^internal/wire$`)

// networkPackages matches the exceptions to deterministicPackages: they use real networks, and are never replayed.
var networkPackages = regexp.MustCompile(`^store/remote|^store/cluster($|/cmd/|/internal/(rpc|testcluster|transport)$)`)

// clockFuncs and randFuncs match the functions that use the system clock or the global random source.
var (
	clockFuncs = regexp.MustCompile(`^(Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTicker|NewTimer)$`)
	randFuncs  = regexp.MustCompile(`^(Int|Uint|Float|Norm|Exp|Perm|Shuffle|N$|Read$|Seed$)`)
)

// clockRule forbids the system clock and the global random source in deterministic packages. It also forbids
// time.Sleep in tests, which must wait for a condition or run in virtual time.
var clockRule = each(func(f *file) (findings []string) {
	if _, ok := clockExceptions()[f.path]; ok {
		return nil
	}
	names := importNames(f)
	virtual := strings.Contains(f.text, `"testing/synctest"`)
	ast.Inspect(f.ast, func(n ast.Node) bool {
		s, ok := n.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		x, ok := s.X.(*ast.Ident)
		if !ok {
			return true
		}
		var bad bool
		switch pkg := names[x.Name]; {
		case pkg == "time" && f.isTest():
			bad = s.Sel.Name == "Sleep" && !virtual
		case f.isTest() || !deterministicPackages.MatchString(f.dir()) || networkPackages.MatchString(f.dir()):
		case pkg == "time":
			bad = clockFuncs.MatchString(s.Sel.Name)
		case strings.HasPrefix(pkg, "math/rand"):
			bad = randFuncs.MatchString(s.Sel.Name)
		}
		if bad {
			findings = append(findings, f.at(s.Pos(), "%s.%s is not allowed here: use the engine's clock or random source, or synctest in tests", strings.TrimSuffix(path.Base(names[x.Name]), "/v2"), s.Sel.Name))
		}
		return true
	})
	return findings
})

// unrepeatableSeed matches code that uses the global random source, or takes a seed from the clock.
var unrepeatableSeed = regexp.MustCompile(`\brand\.((Int|Uint|Float|Norm|Exp)\w*|N|Perm|Shuffle|Read)\(|(?i:seed|NewPCG).*time\.Now\(\)`)

// drawsPorts is the file that picks random ports, which must differ between concurrent runs.
const drawsPorts = "internal/test/interop/sentinel_group_test.go"

// seedRule requires tests to take their seeds from package testenv.
var seedRule = each(func(f *file) (findings []string) {
	if !f.isTest() || f.dir() == "internal/test/lint" || f.path == drawsPorts {
		return nil
	}
	for _, at := range unrepeatableSeed.FindAllStringIndex(f.text, -1) {
		findings = append(findings, f.at(f.ast.FileStart+token.Pos(at[0]), "a seed must come from testenv.Seed or testenv.Rand, so that the run can be repeated"))
	}
	return findings
})

// wallTimeBound matches the usual forms of an upper bound on elapsed time, and of a hang guard of only seconds.
var wallTimeBound = regexp.MustCompile(`\.Less(OrEqual)?\(t, time\.Since\(\w+\), [\d *]*time\.|` +
	`(Eventually.*|\n\s*}), [\d *]*time\.Second, [\d *]*time\.Mi|` +
	`(time\.After|Deadline\(time\.Now\(\)\.Add)\(\d+ ?\* ?time\.Second\)`)

// wallTimeRule forbids tests that fail on a slow machine. It ignores files that use virtual time.
var wallTimeRule = each(func(f *file) (findings []string) {
	if !f.isTest() || f.dir() == "internal/test/lint" || strings.Contains(f.text, `"testing/synctest"`) {
		return nil
	}
	for _, at := range wallTimeBound.FindAllStringIndex(f.text, -1) {
		findings = append(findings, f.at(f.ast.FileStart+token.Pos(at[1]), "a test must not bound wall time: use synctest or testenv.HangTimeout"))
	}
	return findings
})

// importNames maps the local names of a file's imports to their paths.
func importNames(f *file) map[string]string {
	names := map[string]string{}
	for _, i := range f.ast.Imports {
		p, _ := strconv.Unquote(i.Path.Value)
		p = strings.TrimSuffix(p, "/v2")
		name := path.Base(p)
		if i.Name != nil {
			name = i.Name.Name
		}
		names[name] = p
	}
	return names
}
