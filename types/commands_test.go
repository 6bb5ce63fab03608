package types_test

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
)

var update = flag.Bool("update", false, "write the table of commands in doc.go anew")

// wireOnly lists the commands that have no method, with the alternative for a Go program.
var wireOnly = map[string]string{
	"object":                "see its subcommands",
	"object|help":           "this table",
	"object|refcount":       "no method: values are not reference-counted",
	"memory":                "see its subcommands",
	"pfdebug":               "no method: internal to Redis's tests",
	"pfselftest":            "no method: internal to Redis's tests",
	"xinfo":                 "see its subcommands",
	"xinfo|help":            "this table",
	"xinfo|stream":          "in part: Stream.Len",
	"xgroup":                "see its subcommands",
	"xgroup|help":           "this table",
	"xgroup|createconsumer": "no method: a consumer is created with its first message",
	"pubsub":                "see its subcommands",
	"pubsub|help":           "this table",
	"pubsub|channels":       "no method: for server administration",
	"pubsub|numpat":         "no method: for server administration",
	"pubsub|shardchannels":  "no method: for server administration",
	"pubsub|shardnumsub":    "no method: for server administration",
	"spublish":              "use Topic.Publish: a store has no shards",
	"xsetid":                "no method: used for replication",
	"xidmprecord":           "no method: used for replication",
	"xcfgset":               "no method: configures idempotent XADD, which is for clients that retry",
	"xdelex":                "use Stream.Delete, or Stream.TrimAcknowledged",
	"xackdel":               "use Message.Ack, and Stream.Delete or Stream.TrimAcknowledged",
	"xnack":                 "use Message.Release",
	"digest":                "no method: String.CompareAndSwap compares the value itself",
	"bf.insert":             "use BloomFilter.Reserve and BloomFilter.AddEach",
	"bf.info":               "in part: BloomFilter.Len",
	"bf.debug":              "no method: for debugging",
	"bf.scandump":           "use Store.DumpKey",
	"bf.loadchunk":          "use Store.RestoreKey",
	"json.forget":           "use Document.Delete",
	"json.mget":             "use Document.Get in a transaction",
	"json.mset":             "use Document.Set in a transaction",
	"json.clear":            "use Document.Set",
	"json.toggle":           "use Document.Get and Set in a transaction",
	"json.strappend":        "use Document.Get and Set in a transaction",
	"json.nummultby":        "use Document.Get and Set in a transaction",
	"json.numpowby":         "use Document.Get and Set in a transaction",
	"json.arrinsert":        "use Document.Get and Set in a transaction",
	"json.arrpop":           "use Document.Get and Delete in a transaction",
	"json.arrtrim":          "use Document.Delete with a slice in the path",
	"json.arrlen":           "use Document.Append with no elements",
	"json.arrindex":         "use Document.Get",
	"json.objkeys":          "use Document.Get",
	"json.objlen":           "use Document.Get",
	"json.strlen":           "use Document.Get",
	"json.resp":             "use Document.Get",
	"json.debug":            "see its subcommands",
	"json.debug|help":       "this table",
	"json.debug|memory":     "use Store.MemoryUsage",
	"increx":                "use Counter.Add and Expire in a transaction",
}

// TestCommandsTable checks that the command table in the package documentation matches the "Redis:" lines of the
// method comments, and that every command has a method or is listed in wireOnly.
func TestCommandsTable(t *testing.T) {
	table := command.NewTable(command.Defs())
	methods := map[string][]string{}
	for _, dir := range []string{".", "../store"} {
		for name, doc := range documented(t, dir) {
			for _, cmd := range commandsOf(table, doc) {
				methods[cmd] = append(methods[cmd], name)
			}
		}
	}
	for _, n := range table.All() {
		name := n.Meta().Name
		if wireOnly[name] != "" {
			methods[name] = []string{"(" + wireOnly[name] + ")"}
		}
		require.NotEmpty(t, methods[name], "no method's doc comment names the command %s", name)
	}
	have, err := os.ReadFile("doc.go")
	require.NoError(t, err)
	introduction, shown, ok := strings.Cut(string(have), tableHeading)
	require.True(t, ok)
	want := render(methods)
	if *update {
		require.NoError(t, os.WriteFile("doc.go", []byte(introduction+tableHeading+want), 0o644))
		return
	}
	require.Equal(t, want, shown, "doc.go is out of date; run go test ./types -run TestCommandsTable -update")
}

// tableHeading precedes the table in doc.go.
const tableHeading = "// # Redis commands\n"

// documented returns the doc comments of the exported functions and methods of the package in dir, by name.
func documented(t *testing.T, dir string) map[string]string {
	docs := map[string]string{}
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	require.NoError(t, err)
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
		require.NoError(t, err)
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Name.IsExported() {
				docs[nameOf(f.Name.Name, fn)] = fn.Doc.Text()
			}
		}
	}
	return docs
}

// embedded maps an unexported type to the prefix under which the table lists its promoted methods.
var embedded = map[string]string{"keyspace": "store.Store.", "handle": "any handle's "}

// connectionCommands lists the connection-level commands that have a Go equivalent.
var connectionCommands = strings.Fields("multi exec discard watch unwatch select info config time subscribe psubscribe")

func nameOf(pkg string, fn *ast.FuncDecl) string {
	prefix := ""
	if pkg != "types" {
		prefix = pkg + "."
	}
	if fn.Recv == nil {
		return prefix + fn.Name.Name
	}
	recv := fn.Recv.List[0].Type
	if p, ok := recv.(*ast.StarExpr); ok {
		recv = p.X
	}
	switch x := recv.(type) {
	case *ast.IndexExpr:
		recv = x.X
	case *ast.IndexListExpr:
		recv = x.X
	}
	name := recv.(*ast.Ident).Name
	if outer := embedded[name]; outer != "" {
		return outer + fn.Name.Name
	}
	return prefix + name + "." + fn.Name.Name
}

// commandsOf returns the commands named in the "Redis:" paragraph of doc.
func commandsOf(table *command.Table, doc string) (found []string) {
	_, line, ok := strings.Cut(doc, "Redis: ")
	if !ok {
		return nil
	}
	for group := range strings.SplitSeq(strings.ReplaceAll(line, "\n", " "), ";") {
		for _, cut := range []string{" with ", " after "} {
			group, _, _ = strings.Cut(group, cut)
		}
		for item := range strings.SplitSeq(group, ",") {
			words := strings.Fields(strings.ToLower(item))
			if len(words) == 0 {
				continue
			}
			n := table.Find(words[0])
			switch {
			case slices.Contains(connectionCommands, words[0]):
				found = append(found, words[0])
			case n == nil:
			case n.Subs != nil && len(words) > 1:
				found = append(found, words[0]+"|"+words[1])
			default:
				found = append(found, words[0])
			}
		}
	}
	return found
}

func render(methods map[string][]string) string {
	var b strings.Builder
	b.WriteString("//\n// This table lists the method for each Redis data command. Conversely, the documentation of each method names its\n" +
		"// commands after \"Redis:\".\n//\n")
	for _, cmd := range slices.Sorted(maps.Keys(methods)) {
		names := methods[cmd]
		slices.Sort(names)
		fmt.Fprintf(&b, "//\t%-20s %s\n", strings.ToUpper(strings.ReplaceAll(cmd, "|", " ")), strings.Join(slices.Compact(names), ", "))
	}
	b.WriteString("package types\n")
	return b.String()
}
