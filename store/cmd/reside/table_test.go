//go:build unix

package main

import (
	"encoding/json"
	"fmt"
	"math"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

type customer struct {
	Name, Email string
	Address     struct{ Street, City string }
}

type cityName struct{ City, Name string }

var (
	byEmail = table.NewIndex("email", func(c customer) string { return c.Email }).Unique()
	byCity  = table.NewIndex("city", func(c customer) cityName { return cityName{c.Address.City, c.Name} })
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// lineOf returns the line of a customer that addCustomers has added.
func lineOf(id int) string {
	const format = `{"key":%d,"value":{"Name":"N%[1]d","Email":"c%[1]d@x","Address":{"Street":"Main","City":"C%d"}}}` + "\n"
	return fmt.Sprintf(format, id, id%2)
}

// inStore calls use with the store in dir, and closes it.
func (sh *shell) inStore(dir string, d store.Durability, use func(*store.Store)) {
	s := must(store.Open(sh.path(dir), store.Options{Durability: d}))
	defer func() { require.NoError(sh, s.Close()) }()
	use(s)
}

func (sh *shell) customers(s *store.Store) *table.Table[int, customer] {
	return must(table.Open[int, customer](sh.Context(), s, "customers", byEmail, byCity))
}

func (sh *shell) addCustomers(s *store.Store, n int) {
	customers := sh.customers(s)
	for range n {
		must(customers.Add(sh.Context(), func(id int) (c customer) {
			c.Name = fmt.Sprint("N", id)
			c.Email = fmt.Sprintf("c%d@x", id)
			c.Address.Street = "Main"
			c.Address.City = fmt.Sprint("C", id%2)
			return c
		}))
	}
}

// newCustomerShell returns a shell whose directory "data" has n customers.
func newCustomerShell(t *testing.T, n int) *shell {
	sh := newShell(t)
	sh.inStore("data", store.Durability{}, func(s *store.Store) { sh.addCustomers(s, n) })
	return sh
}

func TestTableReadsADirectoryInUse(t *testing.T) {
	sh := newShell(t)
	sh.inStore("data", store.Durability{}, func(s *store.Store) {
		sh.addCustomers(s, 12)
		other := must(table.OpenWith[cityName](sh.Context(), s.Select(2), "a}b", table.Options[string]{Prefix: "shop:"}))
		require.NoError(t, other.Set(sh.Context(), cityName{"Bern", "x"}, "5"))

		require.Regexp(t, `^customers: 12 records, [\d.]+ kB, key \(int\), codec msgpack
  unique index email \(string\): 12 values
  index city \(string, string\): 12 values
a}b --prefix "shop:" --db 2: 1 record, [\d.]+ kB, key \(City string, Name string\), codec plain
$`, sh.ok("table list data"))
		sh.requireOutput(0, "--json table list data", `{"name":"email","type":"string","unique":true,"building":false,"entries":12,"pending":0}`)
		require.Equal(t, `{"key":["Bern","x"],"value":"5"}`+"\n", sh.ok(`table get data a}b '["Bern","x"]' --prefix shop: --db 2`))

		for line, want := range map[string]string{
			"get data customers 7":                                         lineOf(7),
			"find data customers c7@x --index email":                       lineOf(7),
			"find data customers --index email --starts-with c1 --limit 2": lineOf(10) + lineOf(11),
			"find data customers --from 2 --to 3 --reverse":                lineOf(3) + lineOf(2),
			`find data customers --index city C1 --from '["C1","N7"]'`:     lineOf(7) + lineOf(9),
		} {
			require.Equal(t, want, sh.ok("table "+line), line)
		}
		sh.requireOutput(1, "table get data customers 13", "the record does not exist")
		sh.requireOutput(1, "table get data a}b 1", "does not exist; see reside table list")
		sh.requireOutput(1, "table get data customers 1 --db 99", "does not exist")
		sh.requireOutput(1, `table find data customers "" --index email`, "no record was found")
		sh.requireOutput(2, "table find data customers c7@x", "want an integer; to search an index, use --index")
		sh.requireOutput(2, "table find data customers --index mail", `its indexes are ["email" "city"]`)
		sh.requireOutput(3, "table remove data customers 1", "data is in use")
	})
}

func TestTableWritesThroughTheOwner(t *testing.T) {
	sh := newShell(t)
	dir := strings.Repeat("d", 110) // too long for the path of a socket
	sh.inStore(dir, store.Durability{}, func(s *store.Store) { sh.addCustomers(s.Select(2), 3) })
	db := must(resp.Open(sh.path(dir), store.Options{}, resp.Options{Password: "s3cret"}))
	defer func() { _ = db.Close() }()

	sh.requireOutput(3, "table remove "+dir+" customers 1", "needs a password; set RESIDE_AUTH")
	sh.env = []string{"RESIDE_AUTH=s3cret"}
	sh.ok("table remove " + dir + " customers 1 --db 2")
	require.NoError(t, db.Close())
	sh.ok("table remove " + dir + " customers 2 --db 2")
	require.Equal(t, lineOf(3), sh.ok("table find "+dir+" customers --from 1 --db 2"))
}

type everything struct {
	Text    string
	Bytes   []byte
	UUID    [16]byte
	Big     uint64
	Floats  []float64
	Small   float32
	At      time.Time
	Addr    netip.Addr
	ByID    map[int]*everything
	Any     map[string]any
	Empty   []int
	Missing []int
}

type reversed struct{}

func (reversed) Append(dst []byte, v string) ([]byte, error) { return append(dst, "\xff"+v...), nil }
func (reversed) Decode(b []byte) (string, error)             { return string(b[1:]), nil }

func TestTableImportOfAnExportGivesEqualValues(t *testing.T) {
	sh := newShell(t)
	ctx := t.Context()
	rich := everything{
		Text: "\x1b\u202e\xff", Bytes: []byte{0}, UUID: [16]byte{1}, Big: math.MaxUint64, Floats: []float64{2, math.Inf(1)},
		Small: 0.1, At: time.Unix(1, 2).UTC(), Addr: netip.MustParseAddr("::1"), ByID: map[int]*everything{-1: {Text: "in"}},
		Any: map[string]any{"$": map[string]any{"$int": 1.0}, "n": int64(1), "b": []byte("x")}, Empty: []int{},
	}
	byText := table.NewIndex("text", func(e everything) string { return e.Text })
	open := func(s *store.Store) (*table.Table[int, everything], *table.Table[time.Time, customer], *table.Table[string, string]) {
		return must(table.Open[int, everything](ctx, s, "rich", byText)),
			must(table.OpenWith[time.Time](ctx, s, "json", table.Options[customer]{Codec: types.JSON[customer]{}})),
			must(table.OpenWith[string](ctx, s, "custom", table.Options[string]{Codec: reversed{}}))
	}
	sh.inStore("data", store.Durability{}, func(s *store.Store) {
		riches, inJSON, custom := open(s)
		require.NoError(t, riches.SetFor(ctx, -5, rich, time.Hour))
		require.NoError(t, riches.ReserveIDs(ctx, 100))
		require.NoError(t, inJSON.Set(ctx, time.Unix(5, 6), customer{Name: "<Ada>"}))
		require.NoError(t, custom.Set(ctx, "\x00\xff", "v"))
	})
	require.NoError(t, os.Mkdir(sh.path("copy"), 0o700))
	sh.ok("backup data data.backup")
	for _, name := range []string{"rich", "json", "custom"} {
		sh.ok("table export data.backup " + name + " " + name + ".jsonl.gz")
		sh.requireOutput(0, "table import copy "+name+" "+name+".jsonl.gz", "1 record written")
		require.Equal(t, sh.ok("table export data "+name), sh.ok("table export copy "+name), "also the TTL and the counter")
	}
	require.NotRegexp(t, "[\x1b\u202e]", sh.ok("table export copy rich"))
	sh.requireOutput(0, "table import data rich rich.jsonl.gz", "0 records written, 1 unchanged")
	sh.requireOutput(0, "verify copy", "table rich: 1 record, 1 pending; records and indexes agree")
	sh.requireOutput(3, "table find copy rich --index text", "it omits 1 pending record")

	sh.inStore("copy", store.Durability{}, func(s *store.Store) {
		riches, inJSON, custom := open(s)
		require.Equal(t, []everything{rich}, must(riches.Values(ctx, byText.Equal(rich.Text))))
		ttl, _, _ := riches.TTL(ctx, -5)
		require.InDelta(t, time.Hour, ttl, float64(10*time.Minute))
		require.EqualValues(t, 101, must(riches.Add(ctx, func(int) everything { return everything{} })))
		require.Equal(t, []customer{{Name: "<Ada>"}}, must(inJSON.Values(ctx, inJSON.ByKey().Equal(time.Unix(5, 6)))))
		require.Equal(t, []string{"v"}, must(custom.Values(ctx, custom.ByKey().Equal("\x00\xff"))))
	})
}

// The schemas of this release have no types.
func TestTableOfAnEarlierRelease(t *testing.T) {
	sh := newShell(t)
	sh.write("old.backup", string(must(os.ReadFile("../../../internal/test/compat/testdata/f0640083/tables.backup"))))
	sh.requireOutput(0, "verify old.backup", " 1 pending; records and indexes agree")
	require.NoError(t, os.Mkdir(sh.path("copy"), 0o700))
	for line := range strings.Lines(sh.ok("--json table list old.backup")) {
		var listed struct{ Table, Prefix string }
		require.NoError(t, json.Unmarshal([]byte(line), &listed))
		name := fmt.Sprintf("%q --prefix %q", listed.Table, listed.Prefix)
		sh.stdin = sh.ok("table export old.backup " + name)
		require.NotContains(t, sh.stdin, "$key")
		sh.ok("table import copy " + name + " - --allow-duplicates")
		require.Equal(t, sh.stdin, sh.ok("table export copy "+name))
	}
	require.Contains(t, sh.ok("log copy"), `"value":{"Email":"ada","Tags":["admin","core"],`)
}

func TestTableImportAcceptsWhatEditorsSave(t *testing.T) {
	sh := newCustomerShell(t, 2)
	export := sh.ok("table export data customers")
	array := "[" + strings.ReplaceAll(strings.TrimSpace(export), "\n", ",") + "]"
	inUTF16 := []byte("\xff\xfe")
	for _, unit := range utf16.Encode([]rune(export)) {
		inUTF16 = append(inUTF16, byte(unit), byte(unit>>8))
	}
	for name, text := range map[string]string{
		"Windows":     "\ufeff" + strings.ReplaceAll(export, "\n", "\r\n\r\n"),
		"UTF-16":      string(inUTF16),
		"indented":    string(must(json.MarshalIndent(json.RawMessage(array), "", "\t"))),
		"no header":   strings.TrimSpace(lineOf(2) + lineOf(1)),
		"filtered":    strings.Replace(export, `{"table"`, `{"value":{"Name":"set by jq"},"table"`, 1),
		"null expiry": strings.ReplaceAll(export, `{"key"`, `{"expires":null,"key"`),
	} {
		sh.stdin = text
		require.Equal(t, "0 records written, 2 unchanged, 0 expired\n", sh.ok("table import data customers -"), name)
	}
	sh.stdin = `{"key":1,"value":{},"expires":"2020-01-01 00:00 UTC"}`
	sh.requireOutput(0, "table import data customers -", "0 records written, 0 unchanged, 1 expired")
}

func TestTableImportNamesABadLineAndChangesNothing(t *testing.T) {
	sh := newCustomerShell(t, 1)
	before := sh.ok("table export data customers")
	for line, want := range map[string]string{
		`{"key":3,"value":{"Name":"x"}`:                    "line 2: the record is invalid: line 3:",
		`{"key":3,"value":{"Name":x}}`:                     "line 2: invalid character 'x'",
		`7`:                                                "line 2: expected a JSON object, got number",
		`{"key":3}`:                                        `line 2: a line needs "key" and "value"`,
		`{"key":"x","value":{}}`:                           `line 2: "key": want an integer`,
		`{"key":2,"value":{}}`:                             "line 2: line 1 has the same key",
		`{"key":3,"value":{},"ttl":5}`:                     `line 2: "ttl": a line has only`,
		`{"key":3,"value":{},"expires":5}`:                 `line 2: "expires": invalid time`,
		`{"key":3,"value":{"Nick":"x"}}`:                   `line 2: the record has no field "Nick"; it has Address, Email, Name`,
		`{"key":3,"value":"x","codec":"raw"}`:              "line 2: the record has the type struct",
		`{"key":3,"value":"x","codec":"gob"}`:              `line 2: "value": the codec must be`,
		"{\"key\":3,\"value\":{\"Name\":\"caf\xe9\"}}":     "line 2: invalid UTF-8; save the file as UTF-8",
		`{"schema":{"version":1,"key":"string","next":4}}`: "line 2: the exported table has keys of (string), but this one has (int)",
		`{"schema":{"version":2}}`:                         "line 2: the exported table: it has the format version 2",
	} {
		sh.stdin = lineOf(2) + line + "\n" + lineOf(4)
		sh.requireOutput(3, "table import data customers - --allow-duplicates", "standard input: "+want)
	}
	sh.stdin = ""
	sh.requireOutput(3, "table import data customers -", "standard input: it is empty")
	sh.stdin = lineOf(2)
	sh.requireOutput(3, "table import data other -", "line 1: the table does not exist")
	sh.stdin = before
	sh.requireOutput(2, "table import data other -", "--allow-duplicates")
	require.Equal(t, before, sh.ok("table export data customers"))
	require.NotContains(t, sh.ok("table list data"), "other")
}

func TestTableImportNeedsAFlagForOver256PendingRecords(t *testing.T) {
	sh := newCustomerShell(t, 1)
	for id := range 256 {
		sh.stdin += lineOf(id + 2)
	}
	sh.requireOutput(0, "table import data customers - --allow-duplicates", "256 records written")
	sh.ok(`table set data customers 2 '{"Name":"again"}' --allow-duplicates`)
	sh.requireOutput(2, `table set data customers 1 {} --allow-duplicates`, "257 records would be pending")
	sh.ok(`table set data customers 1 {} --allow-duplicates --allow-pending`)
}

func TestTableSetAndRemove(t *testing.T) {
	sh := newCustomerShell(t, 2)
	const set = "table set data customers "
	sh.requireOutput(2, set+`1 '{"Name":"Ada"}'`, `the unique index "email" cannot be checked`)
	sh.requireOutput(2, set+`1 '{"Name":5}'`, "the field Name has the type string")
	sh.requireOutput(2, set+`1 Ada`, "the value is not JSON")
	sh.requireOutput(2, set+`1 null --allow-duplicates`, "to replace the whole record, use --replace")
	sh.requireOutput(1, set+`3 {}`, "to create it, use --replace")
	require.Equal(t, lineOf(1), sh.ok("table get data customers 1"))

	require.Equal(t, strings.Replace(lineOf(1), "C1", "Bern", 1), sh.ok(set+`1 '{"Address":{"City":"Bern"}}' --allow-duplicates`))
	sh.ok(set + `3 '{"Email":"c1@x","Later":0}' --replace --allow-duplicates --allow-mismatch`)
	require.Equal(t, lineOf(2), sh.ok("table remove data customers 2"))
	sh.requireOutput(1, "table remove data customers 2", "the record does not exist")
	sh.inStore("data", store.Durability{}, func(s *store.Store) {
		found := must(sh.customers(s).Values(t.Context(), byCity.Prefix("Bern")))
		require.Len(t, found, 1)
		require.Equal(t, "Main", found[0].Address.Street)
	})
	sh.requireOutput(0, "verify data", `warning: record 3: it has the same value in the unique index "email" as the record 1`)

	sh.ok("backup data data.backup")
	sh.requireOutput(2, "table remove data.backup customers 1", "neither a server nor the directory of a store")
	sh.requireOutput(3, "table remove missing customers 1", "no such file")
	require.NoDirExists(t, sh.path("missing"))
}

func TestTableDoesNotWriteToTheDirectoryOfAnotherUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can change the owner of a file")
	}
	sh := newCustomerShell(t, 1)
	require.NoError(t, os.Chown(sh.path(sh.find("data/*.rlog")), 1234, -1))
	sh.requireOutput(3, "table remove data customers 1", "belongs to the user with ID 1234")
	require.Equal(t, lineOf(1), sh.ok("table get data customers 1"))
}

func TestTableWritesKeepTheHistoryOfADirectory(t *testing.T) {
	sh := newShell(t)
	// A log of this size would get a rewrite, or a snapshot at Close.
	sh.inStore("data", store.Durability{GrowthPercent: -1}, func(s *store.Store) {
		for range 65 {
			require.NoError(t, types.NewString[string](s, "filler").Set(t.Context(), strings.Repeat("\x00", 1<<20)))
		}
		sh.addCustomers(s, 2)
	})
	position := strings.Fields(sh.ok("backup data before.backup"))[3]
	sh.ok("table remove data customers 2")
	require.NotContains(t, sh.ok("inspect data"), ".rsnap")

	sh.requireOutput(0, "past data past.backup --time 2020-01-01T00:00:00Z", "the result is empty")
	sh.ok("past data past.backup --position " + position)
	sh.stdin = sh.ok("table get past.backup customers 2")
	sh.requireOutput(0, "table import data customers - --allow-duplicates", "1 record written")
	require.Equal(t, lineOf(2), sh.ok("table get data customers 2"))

	sh.inStore("nolog", store.Durability{NoLog: true}, func(s *store.Store) { sh.addCustomers(s, 2) })
	snapshot := sh.find("nolog/*.rsnap")
	sh.ok("table remove nolog customers 1")
	require.Equal(t, lineOf(2), sh.ok("table find nolog customers"))
	require.FileExists(t, sh.path(snapshot))
	require.NotContains(t, sh.ok("inspect nolog"), ".rlog")
}

func TestOtherCommandsShowRecords(t *testing.T) {
	sh := newCustomerShell(t, 3)
	sh.ok("backup data before.backup")
	converted := sh.ok("convert data - --as jsonl")
	require.Contains(t, converted, `{"base64":"A4EB`)
	require.NotContains(t, converted, "c1@x\"")

	records := sh.ok("get --decode data reside:table:{customers}:records")
	require.True(t, json.Valid([]byte(records)))
	require.Contains(t, records, "[\n{\"counter\":3},\n{\"schema\":{\"version\":1,")
	require.Contains(t, records, strings.TrimSpace(lineOf(3))+"\n]")
	sh.requireOutput(0, "--json get --decode data reside:table:{customers}:order", `{"key":2,"index":"city","value":["C0","N2"]}`)

	// After a rewrite, only the snapshot has the schema.
	sh.inStore("data", store.Durability{}, func(s *store.Store) { require.NoError(t, s.Save(t.Context())) })
	sh.ok("table remove data customers 1")
	sh.stdin = strings.Replace(lineOf(2), "Main", "Side", 1) + lineOf(4)
	sh.ok("table import data customers - --allow-duplicates")
	log := sh.ok("log data")
	require.Contains(t, log, `HashDelete db0 "reside:table:{customers}:records" {"key":1}`)
	require.Contains(t, log, `ZSetRemove db0 "reside:table:{customers}:order" {"key":1,"index":"city","value":["C1","N1"]}`)
	require.Contains(t, log, `{"key":4,"pending":"email"}`)
	require.Contains(t, log, `HashPut db0 "reside:table:{customers}:records" `+lineOf(4))

	sh.requireOutput(1, "diff before.backup data", `~ 0 "reside:table:{customers}:records": another value`+
		"\n  - "+lineOf(1)+"  - "+lineOf(2)+"  + "+strings.Replace(lineOf(2), "Main", "Side", 1)+"  + "+lineOf(4))
	sh.requireOutput(1, "--json diff data before.backup", `{"db":0,"table":"customers","second":`+strings.TrimSpace(lineOf(1))+"}")
}

func TestVerifyFindsLostRecords(t *testing.T) {
	sh := newCustomerShell(t, 3)
	s := sh.serve("--dir data")
	s.do(`HDEL reside:table:{customers}:records "\x03\x81\x02"`)
	sh.ok("backup data bad.backup")
	sh.stdin = sh.read("bad.backup")
	for _, line := range []string{"verify data", "verify bad.backup", "verify -", "table verify " + s.addr} {
		out, _ := sh.exits(1, line)
		require.Contains(t, out, "table customers: corrupt\n  record 2: the record was deleted by other means", line)
		require.Contains(t, out, `delete the key "reside:table:{customers}:order"`, line)
		require.NotContains(t, out, "all is well", line)
	}
	sh.requireOutput(1, "--json verify data", `{"ok":false,`)
	out, log := sh.exits(3, "table find data customers")
	require.Equal(t, lineOf(1)+lineOf(3), out)
	require.Contains(t, log, "the output lacks 1 corrupt record")

	s.do("DEL reside:table:{customers}:records", "SAVE")
	sh.requireOutput(1, "verify data", "the key with its records was evicted or deleted")
	sh.requireOutput(0, "table list data", "customers: corrupt: the key with its records")
}

// checkTableCommands runs each command of table on the server at addr, which has no table yet.
func checkTableCommands(sh *shell, addr string) {
	const n = 300 // more than one batch
	sh.inStore("data", store.Durability{}, func(s *store.Store) { sh.addCustomers(s, n) })
	sh.stdin = sh.ok("table export data customers")
	for _, name := range []string{"a", "b", "customers"} { // in several shards
		sh.requireOutput(0, "table import "+addr+" "+name+" - --allow-duplicates --allow-pending", "300 records written")
	}
	require.Equal(sh, sh.stdin, sh.ok("table export "+addr+" customers"))
	require.Len(sh, strings.Split(sh.ok("table list "+addr), ": 300 records, "), 4)
	sh.requireOutput(0, "table set "+addr+` customers 1 '{"Name":"Ada"}' --allow-duplicates --allow-pending`, `"Ada","Email":"c1@x"`)
	require.Equal(sh, lineOf(2), sh.ok("table remove "+addr+" customers 2"))
	sh.requireOutput(0, "table verify "+addr, ": 299 records, 299 pending; records and indexes agree")
}

func TestTableOnReside(t *testing.T) {
	sh := newShell(t)
	s := sh.serve(`--dir served --appendonly yes --requirepass s3cret`)
	sh.requireOutput(3, "table list "+s.addr, "needs a password; set RESIDE_AUTH")
	sh.env = []string{"RESIDE_AUTH=s3cret"}
	checkTableCommands(sh, "redis://"+s.addr+"/3")

	s.do("AUTH s3cret", "CONFIG SET maxmemory 1")
	sh.requireOutput(3, "table import "+s.addr+" new - --allow-duplicates --allow-pending", "stopped after 0 of 300 records")
	sh.ok("table remove " + s.addr + " customers 3 --db 3")
	s.stop(syscall.SIGTERM)
	sh.inStore("served", store.Durability{}, func(s *store.Store) {
		row, _, err := sh.customers(s.Select(3)).First(t.Context(), byEmail.Equal("c1@x"))
		require.NoError(t, err)
		require.Equal(t, "Ada", row.Value.Name)
	})
}

// A step of verify whose reads depended on each other would be repeated for as long as the table changes.
func TestTableVerifyOfABusyTable(t *testing.T) {
	sh := newShell(t)
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	sh.addCustomers(s, 300)
	customers := sh.customers(s)
	hook := &changingHook{change: func(n int) {
		for _, id := range []int{1, 300} {
			assert.NoError(t, customers.SetFor(t.Context(), id, customer{Email: fmt.Sprint(id, "-", n)}, time.Hour))
		}
	}}
	srv := resp.NewServer(s, resp.Options{Hook: hook})
	defer func() { _ = srv.Close() }()
	l := must(resp.Listen("127.0.0.1:0"))
	go func() { _ = srv.Serve(l) }()
	sh.requireOutput(0, "table verify "+l.Addr().String(), "300 records; records and indexes agree")
	require.Less(t, hook.calls.Load(), int64(40))
}

// A changingHook calls change before each command.
type changingHook struct {
	change func(calls int)
	calls  atomic.Int64
}

func (*changingHook) Connect(net.Addr) bool { return true }

func (h *changingHook) Command(resp.Call) (v resp.Verdict) {
	h.change(int(h.calls.Add(1)))
	return v
}

func TestTableOnRedis(t *testing.T) {
	sh := newShell(t)
	addr := oracle.StartRedis(t)
	checkTableCommands(sh, addr)
	sh.dial(addr).do("CONFIG SET requirepass s3cret")
	sh.requireOutput(3, "table get "+addr+" customers 1", "needs a password; set RESIDE_AUTH")
}

func TestTableOnRedisCluster(t *testing.T) {
	testenv.Slow(t)
	sh := newShell(t)
	checkTableCommands(sh, oracle.StartCluster(t, "", 3, 0).Addrs[0])
}

func TestTableShowsAnUnfinishedMigration(t *testing.T) {
	sh := newCustomerShell(t, 300)
	sh.ok("table export data customers customers.jsonl")
	sh.inStore("data", store.Durability{}, func(s *store.Store) {
		from := sh.customers(s)
		must(from.Expire(sh.Context(), 1, time.Hour))
		to := must(table.Open[int, customer](sh.Context(), s, "copy"))
		require.Error(t, table.Migrate(sh.Context(), to, from, func(id int, c customer) (int, customer, error) {
			return id % 299, c, nil
		}))
	})

	const unfinished = "a migration into the table has not finished"
	sh.requireOutput(0, "table list data", "copy: "+unfinished)
	sh.requireOutput(0, "--json table list data", `"migrating":true`)
	sh.requireOutput(0, "table verify data", "warning: "+unfinished)
	sh.requireOutput(0, "verify data", "warning: "+unfinished)
	for _, line := range []string{
		"get data copy 299", "find data copy --from 299", "export data copy", "import data copy customers.jsonl",
	} {
		sh.requireOutput(3, "table "+line, unfinished)
	}
}
