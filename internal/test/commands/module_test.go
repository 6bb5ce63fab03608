package commands

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/ds/jsondoc"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/internal/wire"
)

func TestModuleCommandsRollBack(t *testing.T) {
	l := commandGen{Rand: rand.New(rand.NewPCG(testenv.Seed(t), 3))}
	rows := weightedDefs(func(m *command.Info) bool { return inModule(m) && m.Flags.Has(command.Write) })
	e := engine.New(engine.Options{Clock: frozenClock{newLeapClock()}})
	defer e.Close()
	c := caller{eng: e}
	for range testenv.Short(300, 60) {
		l.change(t, e, rows)
		before, lines := digestOf(t, e), []string(nil)
		tx := e.Begin(engine.Plan{AllKeys: true, Undo: true})
		for range 1 + l.IntN(20) {
			row := pick(&l, rows)
			line := l.make(row)
			if p, ok := c.prepare(row, line); ok {
				lines = append(lines, quoted(line))
				_ = p.call.Run(tx, &wire.Writer{Proto: 3})
			}
		}
		tx.Rollback()
		require.Equal(t, before, digestOf(t, e), strings.Join(lines, "\n"))
		counted, accounted := e.Recount()
		require.Equal(t, counted, accounted, "the accounted memory must match a recount")
	}
}

func TestModuleKeysNeedFeatureLevel(t *testing.T) {
	src, s := oracle.NodeAt(t, newSubject(t).addr), newSubject(t)
	src.Must("JSON.SET k $ 1")
	n := oracle.NodeAt(t, s.addr)
	require.True(t, s.eng.LimitFeatureLevel(2))
	for _, line := range [][]string{{"JSON.SET k $ 1"}, {"JSON.MERGE k $ 1"}, {"JSON.MSET k $ 1"}, {"BF.ADD k a"},
		{"BF.RESERVE k 0.1 1"}, {"RESTORE k 0", src.Must("DUMP k")}} {
		require.Equal(t, "-"+command.ErrorText(engine.ErrFeatureLevel), n.Ask(line[0], line[1:]...), line[0])
	}
	require.Equal(t, "0", n.Must("DBSIZE"))
	require.True(t, s.eng.LimitFeatureLevel(effect.MaxLevel))
	n.Must("BF.ADD k a")
	require.Equal(t, 3, s.eng.FeatureLevel())
}

func TestJSONEditLogsOnlyTheChange(t *testing.T) {
	logged := func(members int) (size int) {
		s := newSubject(t)
		n, text := oracle.NodeAt(t, s.addr), []byte(`{"n":1,"list":[],"s":""`)
		for i := range members {
			text = fmt.Appendf(text, `,"member%d":"value"`, i)
		}
		n.Must("JSON.SET k $", string(text)+"}")
		for _, line := range []string{"JSON.SET k $.n 2", "JSON.NUMINCRBY k $.n 1", "JSON.ARRAPPEND k $.list 1", "JSON.ARRPOP k $.list",
			`JSON.MERGE k $ {"n":5}`, `JSON.STRAPPEND k $.s "x"`, "JSON.DEL k $.member1"} {
			n.Must(line)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		require.Len(t, s.records, 8)
		for _, r := range s.records[1:] {
			size += len(r.Effects)
		}
		return size
	}
	require.Equal(t, logged(50), logged(50_000))
}

func TestJSONLimits(t *testing.T) {
	nested := func(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }
	n := oracle.NodeAt(t, newSubject(t).addr)
	n.Must("JSON.SET deep $", nested(jsondoc.MaxDepth))
	n.Must("JSON.SET wide $", "["+strings.Repeat("0,", 9999)+"0]")
	before := n.Must("DEBUG DIGEST")
	for _, c := range []struct{ line, last, want string }{
		{"JSON.SET k $", nested(jsondoc.MaxDepth + 1), "recursion limit exceeded"},
		{"JSON.ARRAPPEND deep $..*", "[]", "recursion limit exceeded"},
		{"JSON.SET wide $[*]", `"` + strings.Repeat("x", 1<<16) + `"`, "size limit"},
		{"JSON.GET deep", "$" + strings.Repeat("..*", 10), "work limit"},
		{"JSON.DEL wide", "$[?count($[*]) > 0]", "work limit"},
		{"JSON.GET wide INDENT", strings.Repeat(" ", 1<<17), "size limit"},
	} {
		require.Contains(t, n.Ask(c.line, c.last), c.want, c.line)
	}
	require.Equal(t, before, n.Must("DEBUG DIGEST"))
}

func TestModuleEvents(t *testing.T) {
	addr := newSubject(t).addr
	n, sub := oracle.NodeAt(t, addr), oracle.NodeAt(t, addr)
	n.Must("CONFIG SET notify-keyspace-events Kd")
	sub.Ask("PSUBSCRIBE *")
	for _, line := range []string{"SET other 1", "JSON.SET k $ [1,2,[]]", "JSON.SET k $ 1 NX", "JSON.NUMINCRBY k $[*] 1", "JSON.ARRPOP k $[2]",
		"JSON.ARRTRIM k $ 1 1", "JSON.DEL k", "BF.ADD k a", "BF.ADD k a", "BF.ADD k b", "PUBLISH news end"} {
		n.Must(line)
	}
	for want := range strings.FieldsSeq("json.set json.numincrby json.arrtrim json.del bloom.reserve bloom.add bloom.add end") {
		v, err := sub.Receive()
		require.NoError(t, err)
		require.Equal(t, want, v.Elems[3].Text)
	}
}
