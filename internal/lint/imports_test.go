package lint

import (
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// row says what a package may import of the project's own packages and of other
// modules. A name that ends in "..." is a folder with all below it; the longest
// row that fits a package is its row. Packages of one row may import each other.
type row struct {
	pkg string
	may []string
}

// layers is the table, from the ground up: a row names rows above it in the list
// only, so that there can be no circle. It is about files that are no tests.
func layers() []row {
	const btree, xxhash, msgpack = "github.com/google/btree", "github.com/cespare/xxhash/v2", "github.com/vmihailenco/msgpack/v5"
	const s2 = "github.com/klauspost/compress/s2"
	return []row{
		{"internal/invariants", nil}, // open to all
		{"internal/report", nil},     // so is this
		{"internal/lint", nil},
		{"internal/compat", nil},  // tests only
		{"internal/traffic", nil}, // tests only
		{"internal/seed", nil},    // for tests
		{"internal/short", nil},   // for tests
		{"internal/glob", nil},
		{"internal/pipe", nil},
		{"internal/slots", nil},
		{"internal/foreign", nil},
		{"internal/pack", []string{msgpack}},
		{"internal/event", nil},
		{"internal/hub", []string{"internal/glob"}},
		{"internal/gate", nil},
		{"internal/tinylfu", nil},
		{"internal/geohash", nil},
		{"internal/effect", []string{xxhash}},
		{"internal/vfs/...", nil},
		{"internal/ds/...", []string{btree}},
		{"internal/split", nil},
		{"internal/shebang", []string{"internal/split"}},
		{"internal/wire", []string{"internal/split"}},
		{"internal/transport", nil},
		{"internal/lua", []string{"internal/foreign", "internal/wire", "internal/shebang"}},
		{"internal/script", []string{"internal/slots", "internal/wire", "internal/split"}},
		{"persist/...", []string{"internal/effect", "internal/vfs/...", xxhash, msgpack}},
		{"persist/rdb", []string{"persist/...", "internal/shebang", "internal/effect", "internal/vfs/...", "internal/ds/..."}},
		{"persist/persisttest", []string{"persist/...", "internal/effect", "internal/ds/..."}},
		{"persist/aof", []string{"persist/...", "internal/effect", "internal/vfs/...", "internal/split"}},
		{"persist/snapshot", []string{"persist/...", "internal/vfs/...", xxhash, msgpack, s2}},
		{"internal/phrase", []string{"internal/effect", "internal/wire", "internal/ds/..."}},
		{"internal/engine", []string{"internal/ds/...", "internal/effect", "internal/event", "internal/foreign", "internal/gate", "internal/hub", "internal/tinylfu", xxhash}},
		{"internal/durable", []string{"internal/effect", "internal/engine", "internal/foreign", "internal/vfs/...", "persist/..."}},
		{"internal/cache", []string{"internal/engine", "internal/foreign", "internal/hub", "internal/tinylfu"}},
		{"internal/runner", []string{"internal/engine"}},
		{"internal/command/arg", []string{"internal/engine"}},
		{"internal/command/reply", []string{"internal/wire"}},
		{"internal/command", []string{"internal/command/arg", "internal/command/reply", "internal/engine", "internal/runner", "internal/event", "internal/ds/...", "internal/wire", "internal/geohash", "internal/glob", "internal/hub", "persist/..."}},
		{"internal/obey", []string{"internal/command", "internal/command/arg", "internal/engine", "internal/runner", "internal/shebang", "internal/slots", "internal/wire", "persist/..."}},
		{"replicate/...", []string{"internal/effect", "internal/wire", "persist/..."}},
		{"internal/feed", []string{"internal/engine", "internal/durable", "internal/foreign", "persist/...", "replicate/..."}},
		{"internal/relay", []string{"internal/effect", "internal/engine", "internal/durable", "internal/feed", "internal/glob", "internal/hub", "internal/phrase", "internal/runner", "persist/...", "replicate/...", msgpack}},
		{"internal/uplink", []string{"internal/command", "internal/command/arg", "internal/durable", "internal/effect", "internal/engine", "internal/lua", "internal/obey", "internal/phrase", "internal/relay", "internal/runner", "internal/transport", "internal/wire", "persist/..."}},
		{"internal/server", []string{"internal/slots", "internal/command", "internal/shebang", "persist/...", "internal/ds/...", "internal/command/arg", "internal/command/reply", "internal/durable", "internal/engine", "internal/lua", "internal/runner", "internal/transport", "internal/wire", "internal/event", "internal/glob", "internal/hub",
			"internal/phrase", "internal/relay", "internal/uplink", "internal/split", "internal/vfs/..."}},
		{"store", []string{"internal/command", "internal/obey", "internal/command/arg", "internal/command/reply", "internal/engine", "internal/runner", "internal/ds/...", "internal/effect",
			"internal/event", "internal/glob", "internal/hub", "internal/vfs/...", "internal/wire", "internal/durable", "internal/feed", "internal/relay", "internal/foreign", "persist/...", "replicate/...", xxhash}},
		{"store/resp", []string{"internal/slots", "store", "internal/server", "internal/command", "internal/transport"}},
		{"store/redistest", []string{"internal/slots", "internal/server", "internal/ds/...", "store", "store/resp", "internal/pipe", "internal/engine", "internal/glob", "internal/wire", "internal/split"}},
		{"store/redistest/standin", []string{"internal/server", "internal/engine", "internal/glob", "internal/hub", "internal/pipe", "internal/runner", "internal/transport", "internal/wire"}},
		{"store/miniredis/...", []string{"store/redistest/standin"}}, // in its own module, which may have another's path
		{"replicate/psync", []string{"store", "internal/engine", "internal/relay", "internal/runner", "internal/uplink", "replicate/..."}},
		{"types", []string{"store", "internal/cache", "internal/command", "internal/command/arg", "internal/command/reply", "internal/engine", "internal/hub", "internal/pack"}},
		{"store/script", []string{"types", "store", "internal/server", "internal/command", "internal/command/arg", "internal/command/reply", "internal/engine", "internal/lua", "internal/wire"}},
		{"store/remote/internal/txn", []string{"internal/command", "internal/command/arg", "internal/command/reply", "internal/effect", "internal/engine", "internal/event",
			"internal/obey", "internal/phrase", "internal/runner", "internal/wire"}},
		{"store/remote", []string{"store/remote/internal/txn", "store", "store/resp", "internal/command", "internal/command/arg", "internal/command/reply", "internal/engine", "internal/event", "internal/glob", "internal/hub",
			"internal/obey", "internal/phrase", "internal/pipe", "internal/report", "internal/runner", "internal/slots", "internal/transport", "internal/wire", "github.com/redis/rueidis"}}, // in its own module
		{"store/metrics/...", []string{"types", "store", "replicate/psync", "*"}}, // in its own module
		{"replicate/replicatetest", []string{"types", "store", "replicate/...", "persist/..."}},
		{"internal/tool/...", []string{"types", "store", "store/resp", "persist/...", "internal/server", "internal/split", "internal/vfs/...", "internal/wire",
			"github.com/klauspost/compress/...", "golang.org/x/text/..."}},
		{"store/cmd/reside", []string{"internal/tool/...", "github.com/urfave/cli/v3"}},
		{"examples/backup", []string{"internal/tool/...", "store"}},
		{"examples/dump", []string{"internal/tool/...", "store"}},
		{"examples/...", []string{"types", "store", "store/resp", "store/redistest", "persist/...", "replicate/...", "*"}},
		{"internal/interop/...", []string{"types", "store", "store/resp", "store/redistest", "*"}},
		{"internal/bench/...", []string{"types", "store", "store/resp", "persist/...", "internal/...", "*"}}, // in its own module: peers, and what is measured
	}
}

// TestLayersHaveNoCircle holds the table to its own order.
func TestLayersHaveNoCircle(t *testing.T) {
	known := []string{"*", "internal/..."}
	for _, r := range layers() {
		for _, name := range r.may {
			require.True(t, isOther(name) || slices.Contains(known, name), "%s may import %s, which is not above it", r.pkg, name)
		}
		known = append(known, r.pkg)
	}
}

// isOther reports whether the path is of another module: its first part has a dot.
func isOther(name string) bool {
	first, _, _ := strings.Cut(name, "/")
	return strings.Contains(first, ".") && first != "..."
}

// matches reports whether a package is what the pattern stands for.
func matches(pattern, pkg string) bool {
	if folder, ok := strings.CutSuffix(pattern, "/..."); ok {
		return pkg == folder || strings.HasPrefix(pkg, folder+"/")
	}
	return pattern == pkg || pattern == "*" && isOther(pkg)
}

// rowOf is the longest row that fits, the last one of them.
func rowOf(pkg string) (found row) {
	for _, r := range layers() {
		if matches(r.pkg, pkg) && len(r.pkg) >= len(found.pkg) {
			found = r
		}
	}
	return found
}

func importsRule(all []*file) (findings []string) {
	for _, f := range all {
		if f.isTest() {
			continue
		}
		r := rowOf(f.dir())
		if r.pkg == "" {
			findings = append(findings, f.at(1, "package %s has no row in the table of imports", f.dir()))
			continue
		}
		for _, i := range f.ast.Imports {
			if pkg, ok := concerns(i.Path.Value); ok && !r.allows(pkg) {
				findings = append(findings, f.at(i.Pos(), "%s must not import %s", f.dir(), pkg))
			}
		}
	}
	return findings
}

// concerns is the imported package as the table names it; ok is false for the
// standard library.
func concerns(quoted string) (pkg string, ok bool) {
	pkg, _ = strconv.Unquote(quoted)
	if own, ok := strings.CutPrefix(pkg, module+"/"); ok {
		return own, true
	}
	return path.Clean(pkg), isOther(pkg)
}

func (r row) allows(pkg string) bool {
	return pkg == "internal/invariants" || pkg == "internal/report" || matches(r.pkg, pkg) || slices.ContainsFunc(r.may, func(may string) bool { return matches(may, pkg) })
}
