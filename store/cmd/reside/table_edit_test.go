//go:build unix

package main

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// This file tests that the commands change only what the user has named.

type (
	payment struct {
		Amount json.Number
		Nanos  int64
		Raw    map[string]string
	}
	comment struct {
		Text    string
		Votes   int
		Replies []comment
	}
	product struct {
		Price      float64
		Attributes map[string]any
		At         time.Time
	}
)

// inTable calls use with a table in the directory "data".
func inTable[K, V any](sh *shell, name string, codec types.Codec[V], use func(*table.Table[K, V]), indexes ...table.Indexer[V]) {
	sh.inStore("data", store.Durability{}, func(s *store.Store) {
		use(must(table.OpenWith[K](sh.Context(), s, name, table.Options[V]{Codec: codec}, indexes...)))
	})
}

// setRecord stores v in such a table, with the key 1.
func setRecord[V any](sh *shell, name string, codec types.Codec[V], v V) {
	inTable(sh, name, codec, func(t *table.Table[int, V]) { require.NoError(sh, t.Set(sh.Context(), 1, v)) })
}

func requireRecord[V any](sh *shell, name string, codec types.Codec[V], want V) {
	inTable(sh, name, codec, func(t *table.Table[int, V]) {
		require.Equal(sh, []V{want}, must(t.Values(sh.Context(), t.ByKey().Equal(1))))
	})
}

func longThread() (c comment) {
	for range 101 {
		c = comment{Replies: []comment{c}}
	}
	return c
}

func TestTableImportsExportsOfTheRelease(t *testing.T) {
	sh := newShell(t)
	require.NoError(t, os.Mkdir(sh.path("data"), 0o700))
	for _, name := range []string{"payments", "comments", "products"} {
		sh.stdin = string(must(os.ReadFile("testdata/e8c63f24/" + name + ".jsonl")))
		sh.requireOutput(0, "table import data "+name+" -", "1 record written")
		sh.requireOutput(0, "table import data "+name+" -", "1 unchanged")
		sh.stdin = sh.ok("table export data " + name)
		sh.requireOutput(0, "table import data copy-of-"+name+" -", "the table copy-of-"+name+" is new")
	}
	require.Contains(t, sh.ok("table export data payments"), `"counter":{"$int":"1152921504606847076"}`)

	for _, prefix := range []string{"", "copy-of-"} {
		requireRecord(sh, prefix+"payments", types.JSON[payment]{},
			payment{"1.50", 1793000000123456789, map[string]string{"$json": "5"}})
		requireRecord(sh, prefix+"comments", nil, longThread())
		requireRecord(sh, prefix+"products", nil,
			product{1.2345678901234567e18, map[string]any{"price": 20.0, "n": int64(20)}, time.Unix(5, 0).UTC()})
	}

	// The program has now stored which of its strings is a number.
	sh.ok(`table set data payments 1 '{"Amount":2.50}'`)
	sh.requireOutput(2, `table set data payments 1 '{"Amount":"free"}'`, "the field Amount has the type json.Number")
	require.Contains(t, sh.ok("table get data payments 1"), `{"Amount":{"$json":"2.50"},"Nanos":{"$json":"1793000000123456789"}`)
}

func TestTableImportRefusesAnExportThatIsCutShort(t *testing.T) {
	sh := newCustomerShell(t, 3)
	export := strings.ReplaceAll(sh.ok("table export data customers"), "Main", "Side")
	lines := strings.SplitAfter(export, "\n")
	const command = "table import data customers - --allow-duplicates"
	for n := 1; n <= 4; n++ {
		for _, next := range []string{"", export} {
			sh.stdin = strings.Join(lines[:n], "") + next
			sh.requireOutput(3, command, "line 1: the export is cut short")
		}
	}
	require.Equal(t, lineOf(1), sh.ok("table get data customers 1"))

	sh.stdin = lines[0] + lines[1] + lines[4]
	sh.requireOutput(0, command, "1 record written")
	sh.stdin = lines[2] + lines[4] + lines[3]
	sh.requireOutput(0, command, "2 records written")
}

func TestTableImportRefusesOtherKeys(t *testing.T) {
	sh := newShell(t)
	type nameCity struct{ Name, City string }
	inTable(sh, "a", nil, func(a *table.Table[cityName, string]) {
		require.NoError(t, a.Set(t.Context(), cityName{"Bern", "Ada"}, "owner"))
	})
	inTable(sh, "b", nil, func(b *table.Table[nameCity, string]) {
		require.NoError(t, b.Set(t.Context(), nameCity{"Bo", "Oslo"}, "owner"))
	})
	sh.stdin = sh.ok("table export data a")
	sh.requireOutput(3, "table import data b -", "has keys of (City string, Name string), but this one has (Name string, City string)")
	sh.requireOutput(0, "table import data b - --allow-mismatch", "1 record written")

	sh.stdin = `{"key":{"$key":"/w=="},"value":"x"}`
	sh.requireOutput(3, "table import data b -", "the key is not one of (Name string, City string)")
}

func TestTableImportRefusesOtherInput(t *testing.T) {
	sh := newCustomerShell(t, 1)
	export := sh.ok("table export data customers")
	for input, want := range map[string]string{
		`{"key":null,"value":null}`: `a filter must keep or drop the lines that have "schema"`,
		"{\x00\"\x00":               "UTF-16 without a byte order mark",
		export[:len(export)-5]:      "line 3: the input is cut short",
		"name,price\nlamp,30\n":     "got what looks like CSV; import reads JSON Lines",
		strings.ReplaceAll(export, `"key":"int"`, `"key":"int\nx"`):       "its schema is malformed",
		strings.ReplaceAll(export, `"type":"string"`, `"type":"a\nb"`):    "its schema is malformed",
		strings.ReplaceAll(export, `["msgpack"]`, `["msgpack\nforged:"]`): "its schema is malformed",
	} {
		sh.stdin = input
		sh.requireOutput(3, "table import data customers - --allow-duplicates", want)
	}
}

func TestTableImportNeedsAFlagToClearWhatItLacks(t *testing.T) {
	sh := newCustomerShell(t, 2)
	sh.inStore("data", store.Durability{}, func(s *store.Store) { must(sh.customers(s).Expire(t.Context(), 2, time.Hour)) })
	const command = "table import data customers - --allow-duplicates"
	for line, want := range map[string]string{
		`{"key":1,"value":{"Name":"Ada"}}`: "the text lacks the field Email; to clear it, set it to null",
		lineOf(2):                          `the record has a TTL, but the line lacks "expires"`,
	} {
		sh.stdin = line
		sh.requireOutput(3, command, want)
		sh.requireOutput(0, command+" --replace", "1 record written")
	}
}

func TestTableKeepsAMismatchThatARecordHas(t *testing.T) {
	sh := newShell(t)
	setRecord(sh, "comments", nil, comment{Text: "first"})
	sh.ok(`table set data comments 1 '{"Fax":"1"}' --allow-mismatch`)
	line := sh.ok(`table set data comments 1 '{"Votes":3}'`)
	require.Equal(t, `{"key":1,"value":{"Text":"first","Votes":3,"Replies":null,"Fax":"1"},"mismatch":"Fax"}`+"\n", line)

	sh.ok("table remove data comments 1")
	sh.stdin = strings.Replace(line, "3", `"3"`, 1)
	sh.requireOutput(3, "table import data comments -", "the field Votes has the type int64")
	sh.stdin = line
	sh.requireOutput(0, "table import data comments -", "1 record written")
}

func TestTableSetLeavesAReadableRecord(t *testing.T) {
	type user struct {
		_msgpack    struct{} `msgpack:",as_array"` //nolint:unused // it holds the tag
		Name, Email string
	}
	type record struct {
		Thread comment
		IP     [4]byte
		Owner  user
		ByID   map[int]string
		At     time.Time
	}
	sh := newShell(t)
	want := record{Thread: comment{Replies: []comment{{Text: "a", Votes: 1}}}, ByID: map[int]string{1: "a"}}
	setRecord(sh, "items", nil, want)
	for patch, cause := range map[string]string{
		`{"Thread":{"Replies":[{"Text":"a","Votes":"3"}]}}`: "the field Thread.Votes of a nested value has the type int64",
		`{"Thread":{"Replies":[{"Votes":2}]}}`:              "the text lacks the field Thread.Replies[0].Text",
		`{"IP":[192,0,2,1]}`:                                "the field IP has the type bytes4",
		`{"IP":"abc"}`:                                      "(a string of length 3) does not fit",
		`{"Owner":{"Name":"Ada"}}`:                          "[Name, Email], a struct that is stored as an array",
		`{"Owner":["Ada",7]}`:                               "the field Owner.Email has the type string",
		`{"ByID":{"2":"b"}}`:                                `"ByID": the stored value has the tag "$map"`,
		`{"At":"2026-11-29 12:00:00"}`:                      "a time with its zone",
	} {
		sh.requireOutput(2, "table set data items 1 '"+patch+"'", cause)
	}

	sh.ok(`table set data items 1 '{"Owner":["Ada","ada@x"],"At":"2026-11-29 13:00:00+01:00"}'`)
	want.Owner = user{Name: "Ada", Email: "ada@x"}
	want.At = time.Date(2026, 11, 29, 12, 0, 0, 0, time.UTC)
	requireRecord(sh, "items", nil, want)
}

func TestTableFindDoesNotDenyAPendingRecord(t *testing.T) {
	sh := newCustomerShell(t, 3)
	sh.ok(`table set data customers 1 '{"Name":"Ada"}' --allow-duplicates`)
	const incomplete = `it omits 1 pending record, which only a program can add to the index`
	sh.requireOutput(3, "table find data customers --index email c1@x", incomplete+` "email"; keys: 1`)
	out, _ := sh.exits(3, "table find data customers --index city C1")
	require.Equal(t, lineOf(3), out)
	require.Equal(t, lineOf(2), sh.ok("table find data customers --index email c2@x"), "no other record has that value")
}

func TestTableFindTakesADateForItsWholeDay(t *testing.T) {
	sh := newShell(t)
	inTable(sh, "events", nil, func(events *table.Table[time.Time, customer]) {
		for i := range 4 { // from noon on the 2nd to midnight on the 4th
			require.NoError(t, events.Set(t.Context(), time.Date(2026, 12, 2, 12+12*i, 0, 0, 0, time.UTC), customer{}))
		}
	})
	for args, want := range map[string]int{
		"--to 2026-12-03": 3, "2026-12-03": 2, "--from 2026-12-03": 3, `--to "2026-12-03 00:00:00 UTC"`: 2,
	} {
		require.Equal(t, want, strings.Count(sh.ok("table find data events "+args), "\n"), args)
	}
}

func TestTableRefusesBothNamesOfAField(t *testing.T) {
	type after struct {
		FullName string `msgpack:",alias:Name"`
		Email    string
		Address  struct{ Street, City string }
	}
	sh := newShell(t)
	setRecord(sh, "users", nil, customer{Name: "Ada"})
	inTable(sh, "users", nil, func(users *table.Table[int, after]) {
		require.NoError(t, users.Set(t.Context(), 2, after{FullName: "Bo"}))
	})
	sh.requireOutput(2, `table set data users 1 '{"FullName":"New"}'`, "has both Name and FullName")
	sh.requireOutput(2, `table set data users 2 '{"Name":"New"}'`, "has both FullName and Name")
	sh.stdin = `{"key":1,"value":{"FullName":"New","Email":"","Address":{"Street":"","City":""}}}`
	sh.ok("table import data users -")
	requireRecord(sh, "users", nil, after{FullName: "New"})
}

func TestTableRefusesAnEditWithinATag(t *testing.T) {
	sh := newShell(t)
	likeTags := product{Attributes: map[string]any{"$json": "1", "$map": "2"}}
	for name, codec := range map[string]types.Codec[product]{"$map": nil, "$json": types.JSON[product]{}} {
		setRecord(sh, name, codec, likeTags)
		line := sh.ok("table get data " + name + " 1")
		sh.stdin = strings.Replace(line, `"Attributes":{`, `"Attributes":{"new":1,`, 1)
		sh.requireOutput(3, "table import data "+name+" -", `"Attributes": the tag "`+name+`" has other members beside it`)
		sh.stdin = line
		sh.requireOutput(0, "table import data "+name+" -", "1 unchanged")
	}
}

func TestTableFindRefusesOrFindsAmbiguousValues(t *testing.T) {
	type event struct {
		At    time.Time
		Kind  string
		Ratio float32
	}
	type kindAt struct {
		Kind string
		At   time.Time
	}
	sh := newShell(t)
	inTable(sh, "events", nil, func(events *table.Table[int, event]) {
		for i, ratio := range []float32{0.1, 0.3, 0.7} {
			require.NoError(t, events.Set(t.Context(), i, event{time.Unix(5, 0), "k", ratio}))
		}
	}, table.NewIndex("all", func(e event) event { return e }), table.NewIndex("ratio", func(e event) float32 { return e.Ratio }),
		table.NewIndex("kind", func(e event) kindAt { return kindAt{e.Kind, e.At} }))

	const find = "table find data events --index "
	for args, want := range map[string]int{
		"ratio 0.1": 1, "ratio 0.7": 1, "ratio --from 0.1 --to 0.3": 2, `ratio '{"$float32":"0.3"}'`: 1,
	} {
		require.Equal(t, want, strings.Count(sh.ok(find+args), "\n"), args)
	}
	sh.requireOutput(2, find+`all '["1970-01-01","k"]'`, "only the last field can be a date")
	sh.requireOutput(2, find+"kind k --from 1970-01-01", "it must begin with the fields of the value")
}

func TestTableImportDoesNotRevertLaterChanges(t *testing.T) {
	sh := newCustomerShell(t, 3)
	edited := strings.Replace(sh.ok("table export data customers"), `"N1"`, `"Ada"`, 1)
	sh.inStore("data", store.Durability{}, func(s *store.Store) {
		require.NoError(t, sh.customers(s).Set(t.Context(), 2, customer{Name: "later"}))
	})
	const command = "table import data customers - --allow-duplicates"
	sh.stdin = edited
	sh.requireOutput(3, command, "line 3: the record has changed since the export")
	require.Equal(t, lineOf(1), sh.ok("table get data customers 1"))

	sh.stdin = strings.SplitAfter(edited, "\n")[1]
	sh.requireOutput(0, command, "1 record written")
	require.Contains(t, sh.ok("table get data customers 2"), "later")

	sh.stdin = edited
	sh.requireOutput(0, command+" --replace", "1 record written, 2 unchanged")
	require.Equal(t, lineOf(2), sh.ok("table get data customers 2"))
}

func TestTableImportStopsAtARecordThatChangesMeanwhile(t *testing.T) {
	sh := newShell(t)
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	sh.addCustomers(s, 1)
	customers := sh.customers(s)

	// Only the step that writes the record has its new name among its arguments.
	hook := &writeHook{before: "Ada", change: sync.OnceFunc(func() {
		assert.NoError(t, customers.Set(t.Context(), 1, customer{Name: "later"}))
	})}
	srv := resp.NewServer(s, resp.Options{Hook: hook})
	defer func() { _ = srv.Close() }()
	l := must(resp.Listen("127.0.0.1:0"))
	go func() { _ = srv.Serve(l) }()

	sh.stdin = strings.Replace(sh.ok("table export "+l.Addr().String()+" customers"), `"N1"`, `"Ada"`, 1)
	sh.requireOutput(3, "table import "+l.Addr().String()+" customers - --allow-duplicates", "has changed since the export")
	require.Equal(t, []customer{{Name: "later"}}, must(customers.Values(t.Context(), customers.ByKey())))
}

// A writeHook calls change before each command that contains a text.
type writeHook struct {
	before string
	change func()
}

func (*writeHook) Connect(net.Addr) bool { return true }

func (h *writeHook) Command(c resp.Call) (v resp.Verdict) {
	if strings.Contains(fmt.Sprintf("%s", c.Args), h.before) {
		h.change()
	}
	return v
}
