package types_test

import (
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
)

var update = flag.Bool("update", false, "write the table of commands in doc.go anew")

// wireOnly lists the commands that have no method, with the alternative for a Go program.
//
// An alternative refers to a method by the command that the method runs, as in {xdel}, because a method's name is
// easily mistaken for another's. If that command has several methods, one is selected as in {xack Group.Ack}.
var wireOnly = map[string]string{
	"object":                "see its subcommands",
	"object|help":           "this table",
	"object|refcount":       "no method: values are not reference-counted",
	"memory":                "see its subcommands",
	"pfdebug":               "no method: internal to Redis's tests",
	"pfselftest":            "no method: internal to Redis's tests",
	"xinfo":                 "see its subcommands",
	"xinfo|help":            "this table",
	"xinfo|stream":          "in part: {xlen}",
	"xgroup":                "see its subcommands",
	"xgroup|help":           "this table",
	"xgroup|createconsumer": "no method: a consumer is created with its first message",
	"pubsub":                "see its subcommands",
	"pubsub|help":           "this table",
	"pubsub|channels":       "no method: for server administration",
	"pubsub|numpat":         "no method: for server administration",
	"pubsub|shardchannels":  "no method: for server administration",
	"pubsub|shardnumsub":    "no method: for server administration",
	"spublish":              "use {publish}: a store has no shards",
	"xsetid":                "no method: used for replication",
	"xidmprecord":           "no method: used for replication",
	"xcfgset":               "no method: configures idempotent XADD, which is for clients that retry",
	"xdelex":                "use {xdel}, which acts as KEEPREF does",
	"xackdel":               "use {xack Group.Ack} and {xdel}, which act as KEEPREF does",
	"xnack":                 "use {xclaim Message.Release}",
	"digest":                "no method: {set String.CompareAndSwap} compares the value itself",
	"bf.insert":             "use {bf.reserve} and {bf.madd}",
	"bf.info":               "in part: {bf.card}",
	"bf.debug":              "no method: for debugging",
	"bf.scandump":           "use {dump}",
	"bf.loadchunk":          "use {restore} with the result of {dump}",
	"json.forget":           "use {json.del}",
	"json.mget":             "use {json.get Document.Get} in a transaction",
	"json.mset":             "use {json.set} in a transaction",
	"json.clear":            "use {json.set} with an empty value",
	"json.toggle":           "use {json.get Document.Get} and {json.set} in a transaction",
	"json.strappend":        "use {json.get Document.Get} and {json.set} in a transaction",
	"json.nummultby":        "use {json.get Document.Get} and {json.set} in a transaction",
	"json.numpowby":         "use {json.get Document.Get} and {json.set} in a transaction",
	"json.arrinsert":        "use {json.get Document.Get} and {json.set} in a transaction",
	"json.arrpop":           "use {json.get Document.Get} and {json.del} with the element's path, in a transaction",
	"json.arrtrim":          "use {json.del} with paths that select the elements outside the range",
	"json.arrlen":           "use {json.arrappend} with no elements",
	"json.arrindex":         "use {json.get Document.Get}",
	"json.objkeys":          "use {json.get Document.Get}",
	"json.objlen":           "use {json.get Document.Get}",
	"json.strlen":           "use {json.get Document.Get}",
	"json.resp":             "use {json.get Document.Get}",
	"json.debug":            "see its subcommands",
	"json.debug|help":       "this table",
	"json.debug|memory":     "use {memory|usage}",
	"increx":                "in part: {incrby Counter.AddFor}",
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
	rows := maps.Clone(methods)
	for name, alternative := range wireOnly {
		require.NotNil(t, table.Find(name), "wireOnly must list only existing commands, but has %s", name)
		require.Empty(t, methods[name], "%s has a method; remove it from wireOnly", name)
		text, err := expand(alternative, methods)
		require.NoError(t, err, name)
		rows[name] = []string{"(" + text + ")"}
	}
	for _, n := range table.All() {
		name := n.Meta().Name
		require.NotEmpty(t, rows[name], "no method's doc comment names the command %s", name)
	}
	have, err := os.ReadFile("doc.go")
	require.NoError(t, err)
	introduction, shown, ok := strings.Cut(string(have), tableHeading)
	require.True(t, ok)
	want := render(rows)
	if *update {
		require.NoError(t, os.WriteFile("doc.go", []byte(introduction+tableHeading+want), 0o644))
		return
	}
	require.Equal(t, want, shown, "doc.go is out of date; run go test ./types -run TestCommandsTable -update")
}

var (
	methodReference = regexp.MustCompile(`\{[^}]*\}`)
	methodName      = regexp.MustCompile(`\w\.[A-Z]\w*`)
)

// expand replaces the references in an alternative of wireOnly by the names of methods. The parameter methods has the
// methods of each command.
func expand(alternative string, methods map[string][]string) (string, error) {
	if methodName.MatchString(methodReference.ReplaceAllString(alternative, "")) {
		return "", fmt.Errorf("%q names a method without its command", alternative)
	}
	var errs []error
	text := methodReference.ReplaceAllStringFunc(alternative, func(reference string) string {
		cmd, selected, _ := strings.Cut(strings.Trim(reference, "{}"), " ")
		candidates := methods[cmd]
		if selected == "" && len(candidates) == 1 {
			return candidates[0]
		}
		if !slices.Contains(candidates, selected) {
			errs = append(errs, fmt.Errorf("%s must select one of %q", reference, candidates))
		}
		return selected
	})
	return text, errors.Join(errs...)
}

func TestAlternativesNameOnlyMethodsOfTheirCommands(t *testing.T) {
	methods := map[string][]string{"xdel": {"Stream.Remove"}, "xack": {"Group.Ack", "Message.Ack"}}
	text, err := expand("use {xack Group.Ack} and {xdel}", methods)
	require.NoError(t, err)
	require.Equal(t, "use Group.Ack and Stream.Remove", text)
	for _, wrong := range []string{"use Stream.Delete", "use {xdel Stream.Delete}", "use {xack}", "use {xdelex}"} {
		_, err := expand(wrong, methods)
		require.Error(t, err, wrong)
	}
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
