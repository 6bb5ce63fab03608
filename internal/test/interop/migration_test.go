package interop

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/redistest"
)

// page is the path of the migration guide for miniredis users.
const page = "../../../store/redistest/MIGRATION.md"

func readPage(t *testing.T) string {
	t.Helper()
	b, err := os.ReadFile(page)
	require.NoError(t, err)
	return string(b)
}

// code matches a Markdown code span.
var code = regexp.MustCompile("`([^`]+)`")

// rows parses the guide's tables. It maps each code span in the first column to the code spans in the second.
func rows(t *testing.T) (here map[string][]string) {
	t.Helper()
	here = map[string][]string{}
	for line := range strings.Lines(readPage(t)) {
		cells := strings.Split(line, " | ")
		if len(cells) < 2 || !strings.HasPrefix(line, "| `") {
			continue
		}
		for _, name := range code.FindAllStringSubmatch(cells[0], -1) {
			require.NotContains(t, here, name[1], "a name must not appear in two rows")
			here[name[1]] = []string{}
			for _, c := range code.FindAllStringSubmatch(cells[1], -1) {
				here[name[1]] = append(here[name[1]], c[1])
			}
		}
	}
	return here
}

// TestMigrationPageHasEveryMethod checks that the guide lists only methods of miniredis, and all that are not named
// after a Redis command.
func TestMigrationPageHasEveryMethod(t *testing.T) {
	var real []string
	for of, v := range map[string]any{"": &miniredis.Miniredis{}, "RedisDB.": &miniredis.RedisDB{}, "Subscriber.": &miniredis.Subscriber{}} {
		methods := reflect.TypeOf(v)
		for method := range methods.Methods() {
			if name := method.Name; of != "RedisDB." || !has[*miniredis.Miniredis](name) {
				real = append(real, of+name)
			}
		}
	}
	real = append(real, "NewMiniRedis", "Run", "RunT", "RunTLS") // the functions, which reflection does not list
	listed := slices.Collect(maps.Keys(rows(t)))
	require.Subset(t, real, listed)

	commands := commandsOfReside(t)
	require.Subset(t, listed, slices.DeleteFunc(real, func(name string) bool { return commands[strings.ToUpper(name)] }))
}

// has reports whether type T has the named method.
func has[T any](name string) bool {
	_, ok := reflect.TypeFor[T]().MethodByName(name)
	return ok
}

// TestMigrationPageCompiles compiles every Go snippet in the second column of the guide's tables.
func TestMigrationPageCompiles(t *testing.T) {
	testenv.SkipShort(t, "runs the go command, which builds in the usual way")
	var b strings.Builder
	b.WriteString(`package interop

import (
	"context"
	"crypto/tls"
	"net"
	"testing"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

func migrated(t *testing.T, ctx context.Context, fake *redistest.Server, clock *redistest.Clock, st *store.Store, config *tls.Config, hook resp.Hook,
	k, dst, v, addr, password string, db int, d time.Duration, at time.Time) {
`)
	n := 0
	for _, name := range slices.Sorted(maps.Keys(rows(t))) {
		for _, c := range rows(t)[name] {
			fmt.Fprintf(&b, "%s // %s\n", c, name)
			n++
		}
	}
	b.WriteString("}\n")
	require.Greater(t, n, 20)
	build(t, b.String())
}

// build compiles source as if it were a file of this package.
func build(t *testing.T, source string) {
	t.Helper()
	here, err := os.Getwd()
	require.NoError(t, err)
	dir := t.TempDir()
	file, overlay := filepath.Join(dir, "page.go"), filepath.Join(dir, "overlay.json")
	require.NoError(t, os.WriteFile(file, []byte(source), 0o600))
	require.NoError(t, os.WriteFile(overlay, fmt.Appendf(nil, `{"Replace": {%q: %q}}`, filepath.Join(here, "page.go"), file), 0o600))
	out, err := exec.CommandContext(t.Context(), "go", testenv.GoArgs("build", "-overlay", overlay, ".")...).CombinedOutput()
	require.NoError(t, err, "%s\n%s", out, source)
}

func TestFakeHasEveryCommandOfMiniredis(t *testing.T) {
	require.Subset(t, commandsOfReside(t), commandsOfMiniredis(t))
}

func commandsOfReside(t *testing.T) map[string]bool {
	c, err := oracle.Dial(redistest.New(t, redistest.Options{}).Addr(), 2)
	require.NoError(t, err)
	defer c.Close()
	v, err := c.Do("COMMAND", "LIST")
	require.NoError(t, err)
	names := map[string]bool{}
	for _, k := range v.Elems {
		if name, _, sub := strings.Cut(k.Text, "|"); !sub {
			names[strings.ToUpper(name)] = true
		}
	}
	return names
}

// commandsOfMiniredis reads miniredis's command table by reflection, because its COMMAND reply is copied from a
// real server.
func commandsOfMiniredis(t *testing.T) map[string]bool {
	names := map[string]bool{}
	for _, k := range reflect.ValueOf(miniredis.RunT(t).Server()).Elem().FieldByName("cmds").MapKeys() {
		names[strings.ToUpper(k.String())] = true
	}
	return names
}
