package lint

import (
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// row lists the project packages and external modules that a package may import. A name that ends in "..." covers a
// directory tree, and the longest matching row applies. Packages in the same row may import each other. The name
// "internal/persist/..." covers only the file formats, which have no rows of their own.
type row struct {
	pkg     string
	allowed []string
}

// layers returns the import table, lowest layer first. A row may name only earlier rows, so there can be no cycle.
// The table does not apply to test files.
func layers() []row {
	const btree, xxhash, msgpack = "github.com/google/btree", "github.com/cespare/xxhash/v2", "github.com/vmihailenco/msgpack/v5"
	const s2 = "github.com/klauspost/compress/s2"
	return []row{
		{"internal/base/invariants", nil}, // any package may import it
		{"internal/base/asynclog", nil},   // any package may import it
		{"internal/base/clocks", nil},     // any package may import it
		{"internal/base/errs", nil},       // any package may import it
		{"internal/base/neterr", nil},     // any package may import it
		{"internal/base/fpmath", nil},     // any package may import it
		{"internal/base/redisver", nil},   // any package may import it
		{"internal/base/tracing", nil},    // any package may import it
		{"internal/test/lint", nil},
		{"internal/test/footprint", nil},
		{"internal/test/changed", nil},
		{"internal/test/typecheck", nil},
		{"internal/test/compat", nil},   // tests only
		{"internal/test/aoftest", nil},  // for tests
		{"internal/test/commands", nil}, // tests only
		{"internal/test/handles", nil},  // tests only
		{"internal/test/exchange", nil}, // tests only
		{"internal/test/traffic", nil},  // tests only
		{"internal/test/testenv", nil},  // for tests
		{"internal/test/chromium", []string{"github.com/stretchr/testify/require"}},
		{"internal/base/prefetch", nil}, // any package may import it
		{"internal/base/glob", nil},
		{"internal/base/heapsize", nil},
		{"internal/base/buildid", nil},
		{"internal/base/registry", nil},
		{"internal/base/textfile", []string{"golang.org/x/text/..."}},
		{"internal/base/timetext", nil},
		{"internal/base/xxh3", nil},
		{"internal/base/murmur", nil},
		{"internal/base/libm", nil},
		{"internal/wire/bufpool", nil},
		{"internal/wire/bufconn", []string{"internal/wire/bufpool"}},
		{"internal/hashslot", nil},
		{"internal/handles", []string{"internal/hashslot"}},
		{"internal/base/ctxcall", nil},
		{"internal/base/overcommit", nil},
		{"internal/base/pacer", nil},
		{"internal/engine/event", nil},
		{"internal/pubsub", []string{"internal/base/glob"}},
		{"internal/engine/bravo", nil},
		{"internal/ds/tinylfu", nil},
		{"internal/ds/geohash", []string{"internal/base/libm"}},
		{"internal/ds/short", nil},
		{"internal/typeinfo", []string{msgpack}},
		{"internal/msgpack", []string{"internal/ds/short", "internal/typeinfo", msgpack}},
		{"internal/effect", []string{"internal/ds/short", "internal/wire/bufpool", xxhash}},
		{"internal/engine/protected", []string{"internal/effect"}},
		{"internal/persist/vfs/...", nil},
		{"internal/ds/...", []string{"internal/base/libm", "internal/base/murmur", btree}},
		{"internal/base/splitargs", nil},
		{"internal/base/redisconf", []string{"internal/base/splitargs"}},
		{"internal/lua/shebang", []string{"internal/base/splitargs"}},
		{"internal/wire", []string{"internal/base/splitargs", "internal/wire/bufpool"}},
		{"internal/wire/transport", []string{"internal/wire/bufconn", "internal/wire/bufpool"}},
		{"internal/wire/client", []string{"internal/wire", "internal/base/splitargs"}},
		{"internal/lua", []string{"internal/base/ctxcall", "internal/base/libm", "internal/wire", "internal/lua/shebang"}},
		{"internal/test/oracle", []string{"internal/hashslot", "internal/wire", "internal/base/splitargs", "internal/test/testenv"}},
		{"persist/...", []string{"internal/effect", "internal/persist/vfs/...", xxhash, msgpack}},
		{"internal/persist/...", []string{"internal/wire/bufpool", "persist/...", "internal/effect", "internal/persist/vfs/...", "internal/ds/...", "internal/lua/shebang", xxhash,
			"github.com/klauspost/compress/zstd"}},
		{"persist/appendlog", []string{"persist/...", "internal/persist/..."}},
		{"persist/rdb", []string{"persist/...", "internal/persist/...", "internal/persist/vfs/..."}},
		{"persist/persisttest", []string{"persist/...", "internal/effect", "internal/ds/..."}},
		{"persist/aof", []string{"internal/persist/...", "persist/...", "internal/effect", "internal/persist/vfs/...", "internal/base/splitargs"}},
		{"persist/snapshot", []string{"internal/persist/...", "persist/...", "internal/persist/vfs/...", xxhash, msgpack, s2}},
		{"internal/persist/backup", []string{"internal/persist/...", "persist/...", "internal/base/ctxcall", "internal/persist/vfs/...", xxhash, msgpack, s2}},
		{"persist/bucket", []string{"persist/...", "internal/persist/backup", "internal/persist/vfs/..."}},
		{"persist/s3/...", []string{"persist/...", "github.com/minio/minio-go/v7",
			"github.com/minio/minio-go/v7/pkg/credentials", "github.com/minio/minio-go/v7/pkg/s3utils",
			"github.com/aws/aws-sdk-go-v2/...", "github.com/aws/smithy-go/..."}}, // in its own module
		{"internal/repl/propagate", []string{"internal/effect", "internal/wire", "internal/ds/..."}},
		{"internal/engine", []string{"internal/ds/...", "internal/wire/bufpool", "internal/effect", "internal/engine/protected", "internal/engine/event", "internal/base/ctxcall", "internal/base/glob", "internal/base/pacer", "internal/engine/bravo", "internal/pubsub", "internal/ds/tinylfu", xxhash}},
		{"internal/persist/durable/decompress", []string{"persist/...", "github.com/klauspost/compress/..."}},
		{"internal/persist/durable", []string{"internal/wire/bufpool", "internal/persist/...", "internal/persist/backup", "internal/effect", "internal/engine", "internal/base/ctxcall", "internal/persist/vfs/...", "persist/..."}},
		{"internal/cachehost", []string{"internal/handles"}},
		{"internal/engine/runner", []string{"internal/engine", "internal/base/overcommit"}},
		{"internal/persist/redisdata", []string{"internal/persist/...", "internal/persist/vfs/...", "internal/ds/...",
			"internal/engine", "internal/engine/runner", "persist/aof", xxhash}},
		{"internal/command/arg", []string{"internal/ds/short", "internal/engine"}},
		{"internal/command/reply", []string{"internal/wire"}},
		{"internal/sharding", []string{"internal/hashslot", "internal/engine"}},
		{"internal/command", []string{"internal/handles", btree, "internal/engine/protected", "internal/base/registry", "internal/persist/...", "internal/persist/backup", "internal/hashslot", "internal/sharding", "internal/command/arg", "internal/command/reply", "internal/effect", "internal/engine", "internal/engine/runner", "internal/engine/event", "internal/ds/...", "internal/wire", "internal/ds/geohash", "internal/base/glob", "internal/base/libm", "internal/base/xxh3", "internal/pubsub", "persist/..."}},
		{"internal/command/replay", []string{"internal/persist/...", "internal/ds/...", "internal/command", "internal/command/arg", "internal/engine", "internal/engine/runner", "internal/lua/shebang", "internal/hashslot", "internal/wire", "persist/..."}},
		{"internal/command/replay/omit", []string{"internal/persist/...", "internal/command", "internal/command/arg",
			"internal/command/replay", "internal/engine", "persist/..."}},
		{"internal/command/replay/eval", []string{"internal/command", "internal/command/arg",
			"internal/command/replay", "internal/engine", "internal/lua", "internal/wire", "persist/..."}},
		{"internal/command/scripting", []string{"internal/handles", "internal/command", "internal/command/arg", "internal/command/reply", "internal/engine", "internal/engine/runner", "internal/lua", "internal/lua/shebang", "internal/wire"}},
		{"internal/acl", []string{"internal/command", "internal/command/arg", "internal/base/glob", "internal/base/redisconf", "internal/base/splitargs"}},
		{"replicate/...", []string{"internal/effect", "internal/wire", "persist/..."}},
		{"internal/repl/changefeed", []string{"internal/engine", "internal/persist/durable", "internal/base/ctxcall", "persist/...", "replicate/..."}},
		{"internal/repl", []string{"internal/persist/...", "internal/effect", "internal/engine", "internal/persist/durable", "internal/repl/changefeed", "internal/base/glob", "internal/pubsub", "internal/repl/propagate", "internal/engine/runner", "persist/...", "replicate/...", msgpack}},
		{"internal/repl/replica", []string{"internal/persist/...", "internal/ds/...", "internal/command", "internal/command/arg", "internal/persist/durable", "internal/effect", "internal/engine", "internal/command/replay", "internal/command/replay/eval", "internal/command/replay/omit", "internal/repl/propagate", "internal/repl", "internal/engine/runner", "internal/wire/transport", "internal/wire", "internal/persist/vfs/...", "persist/..."}},
		{"internal/marshal", []string{"internal/typeinfo", "internal/ds/short", "internal/effect", "internal/msgpack"}},
		{"internal/bridge", []string{"internal/repl/changefeed", "replicate/...", "internal/handles", "internal/persist/vfs/...", "internal/sharding", "internal/command", "internal/command/arg", "internal/command/reply", "internal/persist/durable", "internal/engine", "internal/engine/protected", "internal/repl"}},
		{"internal/bridge/scripterr", []string{"internal/persist/durable", "internal/bridge", "internal/command", "internal/command/arg", "internal/engine", "internal/sharding"}},
		{"internal/bridge/scriptrun", []string{"internal/bridge", "internal/marshal", "internal/bridge/scripterr", "internal/command", "internal/command/scripting",
			"internal/command/arg", "internal/command/replay/eval", "internal/command/reply", "internal/engine", "internal/lua", "internal/wire"}},
		{"internal/server", []string{"internal/handles", "internal/wire/bufconn", "internal/base/textfile", "internal/persist/...", "internal/persist/backup", "internal/sharding", "internal/acl", "internal/base/splitargs", "internal/hashslot", "internal/command", "internal/command/scripting", "persist/...", "internal/ds/...", "internal/command/arg", "internal/command/reply", "internal/persist/durable", "internal/engine", "internal/lua", "internal/engine/runner", "internal/wire/transport", "internal/wire", "internal/engine/event", "internal/base/glob", "internal/pubsub",
			"internal/repl/propagate", "internal/repl", "internal/repl/replica", "internal/base/redisconf", "internal/persist/vfs/..."}},
		{"store", []string{"internal/persist/redisdata", "internal/handles", "internal/bridge", "internal/sharding", "internal/persist/...", "internal/persist/backup", "internal/engine/protected", "internal/command", "internal/command/replay", "internal/command/replay/omit", "internal/command/arg", "internal/command/reply", "internal/engine", "internal/engine/runner", "internal/ds/...", "internal/effect",
			"internal/engine/event", "internal/base/glob", "internal/pubsub", "internal/persist/vfs/...", "internal/wire", "internal/persist/durable", "internal/repl/changefeed", "internal/repl", "internal/base/ctxcall", "persist/...", "replicate/...", xxhash}},
		{"internal/server/respaccess", []string{"internal/server", "internal/repl/replica"}},
		{"internal/owner", []string{"internal/persist/vfs/...", "internal/wire/transport", xxhash}},
		{"store/resp", []string{"internal/owner", "internal/persist/vfs/...", "persist/...", "internal/bridge", "internal/repl/replica", "internal/server/respaccess",
			"store", "internal/server", "internal/command", "internal/wire/transport"}},
		{"store/redistest", []string{"internal/base/textfile", "persist/...", "internal/bridge", "internal/server/respaccess",
			"internal/hashslot", "internal/server", "internal/ds/...", "store", "store/resp",
			"internal/wire/bufconn", "internal/engine", "internal/base/glob", "internal/wire", "internal/base/splitargs"}},
		{"store/redistest/standin", []string{"internal/handles", "internal/server", "internal/engine", "internal/base/glob", "internal/pubsub", "internal/wire/bufconn", "internal/engine/runner", "internal/wire/transport", "internal/wire"}},
		{"store/miniredis/...", []string{"store/redistest/standin"}}, // a separate module, which may be used under miniredis's path
		{"replicate/psync", []string{"internal/bridge", "store", "internal/engine", "internal/repl", "internal/engine/runner", "internal/repl/replica", "replicate/..."}},
		{"internal/table/layout", []string{"internal/marshal", "internal/typeinfo", "internal/msgpack"}},
		{"types/cache", []string{"internal/typeinfo", "internal/cachehost", "internal/handles", "internal/base/ctxcall", "internal/base/heapsize", "internal/pubsub", "internal/ds/tinylfu", "internal/marshal", "internal/msgpack"}},
		{"types", []string{"internal/typeinfo", "internal/base/ctxcall", "internal/table/layout", "internal/marshal", "internal/bridge", "store", "internal/ds/short", "internal/cachehost", "types/cache", "internal/command", "internal/command/arg", "internal/command/reply", "internal/engine", "internal/pubsub", "internal/msgpack"}},
		{"store/script", []string{"internal/bridge/scripterr", "internal/bridge/scriptrun", "store", "internal/server"}},
		{"internal/bridge/evictable", []string{"internal/bridge", "internal/command", "internal/engine", "store"}},
		{"types/lock", []string{"internal/base/overcommit", "internal/bridge/evictable", "internal/base/ctxcall", "internal/engine/runner", "internal/bridge", "internal/bridge/scripterr", "internal/command", "internal/engine", "internal/engine/protected", "types", "store", "internal/bridge/scriptrun", "internal/hashslot"}},
		{"types/limiter", []string{"internal/handles", "internal/base/ctxcall", "internal/hashslot", "internal/command", "internal/bridge", "internal/bridge/scripterr", "internal/engine", "internal/engine/runner", "types", "store", "internal/bridge/scriptrun"}},
		{"types/queue/internal/cron", nil},
		{"types/queue/internal/mask", []string{"internal/msgpack"}},
		{"types/queue", []string{"internal/base/glob", "internal/handles", "internal/base/overcommit", xxhash, "internal/command/arg", "internal/bridge/evictable", "types/queue/internal/cron", "types/queue/internal/mask", "internal/sharding", "internal/engine/runner", "internal/engine/protected", "internal/bridge", "internal/bridge/scripterr", "internal/marshal", "internal/msgpack", "types", "store", "internal/bridge/scriptrun", "internal/command", "internal/engine"}},
		{"internal/table/tuple", nil},
		{"internal/table/storage", []string{"internal/table/layout", "internal/table/tuple", "internal/command", "internal/command/arg", "internal/command/reply",
			"internal/ds/...", "internal/engine", "internal/engine/protected", "internal/engine/runner"}},
		{"internal/table/tagged", []string{"internal/marshal", "internal/base/timetext", "internal/msgpack", "internal/table/layout", "internal/table/tuple"}},
		{"internal/table/untyped", []string{"internal/handles", xxhash, "internal/table/layout", "internal/table/storage", "internal/table/tagged", "internal/table/tuple", "internal/bridge",
			"internal/command", "internal/engine", "internal/engine/protected"}},
		{"types/table", []string{"internal/typeinfo", "internal/handles", "internal/ds/short", "internal/table/layout", "internal/table/storage", "internal/table/tuple", "internal/bridge", "internal/marshal",
			"internal/bridge/evictable", "internal/bridge/scripterr", "internal/command", "internal/engine", "internal/msgpack",
			"internal/base/buildid", "internal/base/registry", "internal/sharding", "types", "store"}},
		{"store/debug", []string{"internal/handles", "internal/base/overcommit", xxhash, "internal/bridge/scripterr", "internal/repl/replica", "internal/msgpack", "internal/sharding", "internal/bridge", "store", "replicate/psync", "internal/server", "internal/engine", "internal/engine/protected",
			"internal/base/glob", "internal/ds/...", "internal/command", "internal/command/arg", "internal/table/tagged", "internal/table/untyped",
			"types", "types/queue"}},
		{"store/remote/internal/txn", []string{"internal/handles", "internal/ds/...", "internal/command", "internal/command/arg", "internal/command/reply", "internal/effect", "internal/engine", "internal/engine/event",
			"internal/command/replay", "internal/repl/propagate", "internal/engine/protected", "internal/engine/runner", "internal/wire"}},
		{"store/remote/internal/turn", []string{"internal/base/glob", "internal/hashslot", "internal/command", "internal/command/reply", "internal/engine", "internal/engine/protected"}},
		{"store/remote", []string{"internal/handles", "store/remote/internal/turn", "internal/bridge/scripterr", "internal/base/overcommit", "internal/engine/protected", "internal/persist/durable", "internal/sharding", "internal/bridge", "store/remote/internal/txn", "store", "store/resp", "internal/command", "internal/command/arg", "internal/command/reply", "internal/engine", "internal/engine/event", "internal/base/glob", "internal/pubsub",
			"internal/command/replay", "internal/repl/propagate", "internal/wire/bufconn", "internal/base/asynclog", "internal/engine/runner", "internal/hashslot", "internal/wire/transport", "internal/wire",
			"persist/...", "github.com/redis/rueidis"}}, // in its own module
		{"store/metrics/...", []string{"internal/sharding", "internal/base/ctxcall", "internal/bridge", "internal/command", "internal/command/arg",
			"types", "types/queue", "store", "replicate/psync", "*"}}, // in its own module
		{"internal/test/storetest", []string{"types", "types/table", "store", "store/script", "internal/test/testenv", "github.com/stretchr/testify/require"}},
		{"internal/test/growth", []string{"types", "store", "internal/bridge", "internal/engine", "internal/test/testenv"}},
		{"internal/test/history", []string{"types", "store", "store/script", "github.com/anishathalye/porcupine"}},
		{"replicate/replicatetest", []string{"types", "store", "replicate/...", "persist/..."}},
		{"persist/bucket/testdata/...", []string{"persist/bucket", "store", "types"}},
		{"internal/cli/...", []string{"internal/owner", "internal/persist/redisdata", "internal/marshal", "internal/handles", "internal/persist/...", "internal/persist/backup",
			"store/debug", "internal/bridge", "types", "store", "store/resp", "persist/...", "internal/server",
			"internal/base/redisconf", "internal/base/splitargs", "internal/persist/vfs/...", "internal/wire", "internal/wire/client",
			"internal/persist/durable", "internal/persist/durable/decompress", "internal/base/glob", "internal/engine", "internal/engine/protected", "internal/base/textfile", "github.com/klauspost/compress/...", "golang.org/x/term",
			"internal/command", "internal/command/reply", "internal/effect", "internal/pubsub", "internal/table/storage", "internal/table/tagged", "internal/table/untyped",
			"internal/table/layout", "internal/table/tuple", "internal/base/timetext", "github.com/urfave/cli/v3"}},
		{"persist/s3/cmd/reside-s3", []string{"internal/cli/...", "persist/..."}},
		{"store/cmd/reside", []string{"internal/cli/..."}},
		{"store/cluster/...", []string{xxhash, "internal/...", "persist/...", "replicate/...", "store", "store/debug", "store/remote", "store/resp",
			"go.etcd.io/raft/v3/...", "google.golang.org/protobuf/proto", "github.com/urfave/cli/v3"}}, // in its own module
		{"examples/...", []string{"types", "types/cache", "types/limiter", "types/queue", "types/table", "store", "store/resp", "store/redistest",
			"store/remote", "store/cluster/...", "store/debug", "persist/...", "replicate/...", "*"}},
		{"internal/test/interop/peer", []string{"types", "types/limiter", "types/lock", "types/queue", "store", "store/remote"}},
		{"internal/test/interop/...", []string{"types", "types/table", "store", "store/resp", "store/redistest", "store/remote", "internal/test/oracle", "*"}},
		{"internal/bench/...", []string{"types", "types/limiter", "types/table", "store", "store/resp", "store/redistest", "store/miniredis/...", "persist/...", "internal/...", "*"}}, // a separate module; imports the peers and the measured packages
	}
}

// TestLayersHaveNoCycle checks that each row names only earlier rows.
func TestLayersHaveNoCycle(t *testing.T) {
	known := []string{"*", "internal/..."}
	for _, r := range layers() {
		for _, name := range r.allowed {
			require.True(t, isExternal(name) || slices.Contains(known, name), "%s may import %s, which is not above it", r.pkg, name)
		}
		known = append(known, r.pkg)
	}
}

// isExternal reports whether an import path belongs to another module, that is, whether its first element contains
// a dot.
func isExternal(name string) bool {
	first, _, _ := strings.Cut(name, "/")
	return strings.Contains(first, ".") && first != "..."
}

// matches reports whether pkg matches a pattern of the import table.
func matches(pattern, pkg string) bool {
	if folder, ok := strings.CutSuffix(pattern, "/..."); ok {
		return pkg == folder || strings.HasPrefix(pkg, folder+"/")
	}
	return pattern == pkg || pattern == "*" && isExternal(pkg)
}

// rowOf returns the longest row that matches pkg, or the last of several equally long ones.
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
			findings = append(findings, f.at(1, "package %s has no row in the layers table: add one in imports_test.go", f.dir()))
			continue
		}
		for _, i := range f.ast.Imports {
			if pkg, ok := tableName(i.Path.Value); ok && !r.allows(pkg) {
				findings = append(findings, f.at(i.Pos(), "%s must not import %s", f.dir(), pkg))
			}
		}
	}
	return findings
}

// tableName converts a quoted import path to its name in the import table. The result ok is false for the standard
// library.
func tableName(quoted string) (pkg string, ok bool) {
	pkg, _ = strconv.Unquote(quoted)
	if own, ok := strings.CutPrefix(pkg, module+"/"); ok {
		return own, true
	}
	return path.Clean(pkg), isExternal(pkg)
}

func (r row) allows(pkg string) bool {
	universal := []string{"internal/base/invariants", "internal/base/asynclog", "internal/base/neterr", "internal/base/fpmath", "internal/base/prefetch",
		"internal/base/clocks", "internal/base/errs", "internal/base/redisver", "internal/base/tracing"}
	covers := func(name string) bool {
		if name == "internal/persist/..." {
			return rowOf(pkg).pkg == name
		}
		return matches(name, pkg)
	}
	return slices.Contains(universal, pkg) || covers(r.pkg) || slices.ContainsFunc(r.allowed, covers)
}
