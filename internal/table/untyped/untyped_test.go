package untyped

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/internal/table/tagged"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

type user struct {
	Email string
	Team  string
}

type teamEmail struct{ Team, Email string }

var (
	byEmail = table.NewIndex("email", func(u user) string { return u.Email }).Unique()
	byTeam  = table.NewIndex("team", func(u user) teamEmail { return teamEmail{u.Team, u.Email} })
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// A fixture is a table of the users 1 to n, whose teams are "t0" to "t2".
type fixture struct {
	testing.TB
	ctx   context.Context
	store *store.Store
	clock *redistest.Clock
	typed *table.Table[int, user]
}

func newFixture(t testing.TB, n int) *fixture {
	f := &fixture{TB: t, ctx: t.Context(), clock: redistest.NewClock(time.Unix(1_700_000_000, 0))}
	f.store = store.New(store.Options{Clock: f.clock})
	t.Cleanup(func() { _ = f.store.Close() })
	f.typed = must(table.Open[int, user](f.ctx, f.store, "users", byEmail, byTeam))
	for id := 1; id <= n; id++ {
		if err := f.typed.Set(f.ctx, id, user{fmt.Sprintf("u%d@x", id), fmt.Sprint("t", id%3)}); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

func (f *fixture) open() *Table { return must(Open(f.ctx, f.store, handles.TableName{Name: "users"})) }

func keyOf(id int) []byte { return must(tagged.ParseKey("int", fmt.Sprint(id))) }

func recordOf(id int, text string) Record {
	return Record{Key: keyOf(id), Record: storage.Record{Value: must(tagged.Msgpack.Encode([]byte(text)))}}
}

// keys returns the keys of records as text.
func keys(t *Table, records []Record) string {
	var all []string
	for _, r := range records {
		all = append(all, string(t.AppendKey(nil, r.Key)))
	}
	return strings.Join(all, " ")
}

func (f *fixture) collect(t *Table, q Query) (all []Record) {
	for r, err := range t.Range(f.ctx, q) {
		require.NoError(f, err)
		all = append(all, r)
	}
	return all
}

func (f *fixture) findings() (all []string) {
	t := f.open()
	require.NoError(f, t.Verify(f.ctx, func(found Finding) {
		text := found.Text
		if found.Key != nil {
			text = fmt.Sprintf("%s: %s", t.AppendKey(nil, found.Key), text)
		}
		all = append(all, text)
	}, func(int) {}))
	return all
}

func TestQueries(t *testing.T) {
	f := newFixture(t, 12)
	require.NoError(t, f.typed.Set(f.ctx, 255, user{"\xff", ""}))
	u := f.open()
	for _, c := range []struct {
		index  string
		narrow func(q *Query) error
		want   string
	}{
		{"", func(q *Query) error { return q.Equal("1") }, "1"},
		{"", func(q *Query) error { return q.Equal("255") }, "255"},
		{"", func(q *Query) error { return q.From("11") }, "11 12 255"},
		{"", func(q *Query) error { q.Reverse = true; return q.To("3") }, "3 2 1"},
		{"email", func(q *Query) error { return q.Equal("u1") }, ""},
		{"email", func(q *Query) error { return q.StartsWith("u1") }, "10 11 12 1"},
		{"email", func(q *Query) error { return q.StartsWith("\xff") }, "255"},
		{"team", func(q *Query) error { return q.Equal("t0") }, "12 3 6 9"},
		{"team", func(q *Query) error { return q.Equal(`["t0","u3@x"]`) }, "3"},
		{"team", func(q *Query) error { return q.StartsWith(`["t1","u1"]`) }, "10 1"},
		{"team", func(q *Query) error { return q.To("t0") }, "255 12 3 6 9"},
	} {
		q := u.ByKey()
		if c.index != "" {
			q = must(u.Index(c.index)).All()
		}
		require.NoError(t, c.narrow(&q))
		require.Equal(t, c.want, keys(u, f.collect(u, q)))
	}

	q := u.ByKey()
	require.ErrorContains(t, q.StartsWith("1"), "only a string")
}

func TestPagesAndRangesHaveEachLiveRecordOnce(t *testing.T) {
	const n = 2*BatchSize + 1
	f := newFixture(t, n)
	var fork store.Options // without the typed table, which would reclaim
	bridge.OptionsOf(&fork).Engine = bridge.Engine(f.store).Fork(clocks.Adapt(f.clock))
	f.store = store.New(fork)
	defer func() { _ = f.store.Close() }()
	u := f.open()
	expiring := recordOf(3, `{}`)
	expiring.Deadline = f.clock.Now().UnixMilli() + 1
	large := recordOf(5, `"`+strings.Repeat("x", storage.MaxPrefetch)+`"`)
	require.NoError(t, u.Put(f.ctx, []Record{expiring, large}, 0))
	f.clock.Advance(time.Millisecond)
	require.EqualValues(t, n-1, f.open().Len)
	require.False(t, must(u.Get(f.ctx, keyOf(3)))[0].Exists())

	for _, reverse := range []bool{false, true} {
		q := u.ByKey()
		q.Reverse = reverse
		want := f.collect(u, q)
		require.Len(t, want, n-1)
		var paged []Record
		for offset := int64(0); len(paged) == 0 || offset > 0; {
			p := must(u.Page(f.ctx, q, offset, 27)) // which divides n
			require.NotEmpty(t, p.Records)
			paged = append(paged, p.Records...)
			offset = p.Next
		}
		require.Equal(t, keys(u, want), keys(u, paged))
		require.Empty(t, must(u.Page(f.ctx, q, n, 10)).Records)
	}
}

func TestWrittenRecordsArePendingUntilTheProgramIndexesThem(t *testing.T) {
	f := newFixture(t, 3)
	require.NoError(t, f.typed.SetFor(f.ctx, 1, user{"old@x", "t"}, time.Hour))
	u := f.open()
	require.NoError(t, u.Put(f.ctx, []Record{recordOf(9, `{"Email":"nine@x"}`)}, 20))
	require.NoError(t, u.Update(f.ctx, keyOf(1), func(Record) ([]byte, error) {
		return recordOf(1, `{"Email":"new@x"}`).Value, nil
	}))
	must(u.Remove(f.ctx, keyOf(2)))
	require.Empty(t, f.findings())
	for _, x := range f.open().Indexes {
		require.Equal(t, [2]int64{1, 2}, [2]int64{x.Entries, x.Pending})
	}

	require.Equal(t, []user{{"new@x", ""}, {"nine@x", ""}, {"u3@x", "t0"}}, must(f.typed.Values(f.ctx, byEmail.Prefix(""))))
	ttl, _, err := f.typed.TTL(f.ctx, 1)
	require.NoError(t, err)
	require.Equal(t, time.Hour, ttl)
	require.NoError(t, u.Put(f.ctx, nil, 10), "the counter must not fall")
	require.Equal(t, 21, must(f.typed.Add(f.ctx, func(int) user { return user{} })))
}

func TestMigrations(t *testing.T) {
	f := newFixture(t, 2)
	to := must(table.Open[int, user](f.ctx, f.store, "copy"))
	stop := errors.New("stop")
	migrate := func(err error) error {
		return table.Migrate(f.ctx, to, f.typed, func(id int, u user) (int, user, error) { return id, u, err })
	}
	require.ErrorIs(t, migrate(stop), stop)
	copied := must(Open(f.ctx, f.store, handles.TableName{Name: "copy"}))
	require.Empty(t, copied.Indexes)
	require.ErrorContains(t, copied.Put(f.ctx, []Record{recordOf(1, `{}`)}, 0), "a migration into the table has not finished")
	require.Equal(t, ErrMigrating, copied.Problem)
	_, err := copied.Get(f.ctx, keyOf(1))
	require.Equal(t, ErrMigrating, err)
	_, err = copied.Count(f.ctx, copied.ByKey())
	require.Equal(t, ErrMigrating, err)
	_, err = copied.Page(f.ctx, copied.ByKey(), 0, 1)
	require.Equal(t, ErrMigrating, err)

	require.NoError(t, migrate(nil))
	require.NoError(t, copied.Put(f.ctx, []Record{recordOf(1, `{}`)}, 0))
	require.Empty(t, must(copied.Get(f.ctx, keyOf(1)))[0].Entries, "the state of a migration is no index")
	require.False(t, f.open().Schema.Copy.Outdated)
	must(f.open().Remove(f.ctx, keyOf(1)))
	require.True(t, f.open().Schema.Copy.Outdated)
	require.ErrorContains(t, migrate(nil), "the new table may have changes of its own")
}

func TestVerify(t *testing.T) {
	field := func(id int) string { return "\x03" + string(keyOf(id)) }
	member := func(entry string, id int) string { return string(storage.AppendMember(nil, []byte(entry), keyOf(id))) }
	type hash = types.Hash[string, string]
	type zset = types.ZSet[string]
	for name, c := range map[string]struct {
		corrupt func(context.Context, hash, zset)
		want    []string
	}{
		"record deleted": {
			func(ctx context.Context, h hash, _ zset) { must(h.Remove(ctx, field(2))) },
			[]string{
				"2: the record was deleted by other means", `2: the index "email" refers to a record that does not exist`,
				`2: the index "team" refers to a record that does not exist`,
			},
		},
		"record malformed": {
			func(ctx context.Context, h hash, _ zset) { must(h.Set(ctx, field(2), "\x00\x7f")) },
			[]string{"2: the record is malformed"},
		},
		"entry deleted": {
			func(ctx context.Context, _ hash, z zset) { must(z.Remove(ctx, member("\x04u2@x\x00", 2))) },
			[]string{`2: the index "email" lacks an entry of the record`},
		},
		"key deleted": {
			func(ctx context.Context, _ hash, z zset) { must(z.Remove(ctx, member("\x03", 2))) },
			[]string{"records that are missing from the order of the keys: 1"},
		},
		"entries added": {
			func(ctx context.Context, _ hash, z zset) {
				must(z.Add(ctx, member("\x04other\x00", 2), 0))
				must(z.Add(ctx, member("\x02\x81\x01", 3), 0))
				must(z.Add(ctx, "\x05", 0))
			},
			[]string{
				"3: the list of TTLs has an entry that the record lacks", `2: the index "email" has an entry that the record lacks`,
				"an index entry is malformed",
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, 3)
			names := f.typed.Keys()
			c.corrupt(f.ctx, types.NewHash[string, string](f.store, names[0]), types.NewZSet[string](f.store, names[1]))
			require.Equal(t, c.want, f.findings())
		})
	}
}

func TestVerifyAcceptsADroppedIndexAndNamesDuplicates(t *testing.T) {
	f := newFixture(t, BatchSize)
	require.NoError(t, f.typed.SetFor(f.ctx, 1, user{"u1@x", ""}, time.Hour))
	require.NoError(t, f.open().Put(f.ctx, []Record{recordOf(1000, `{"Email":"u7@x"}`)}, 0))
	withoutTeam := must(table.Open[int, user](f.ctx, f.store, "users", byEmail))
	require.True(t, must(withoutTeam.DropIndex(f.ctx, "team")))
	require.Equal(t, []string{`1000: it has the same value in the unique index "email" as the record 7`}, f.findings())
}

func TestLostKeys(t *testing.T) {
	f := newFixture(t, 1)
	must(f.store.Delete(f.ctx, f.typed.Keys()[1]))
	u := f.open()
	require.Equal(t, errOrderLost, u.Problem)
	require.True(t, must(u.Get(f.ctx, keyOf(1)))[0].Exists())
	require.Equal(t, errOrderLost, u.Put(f.ctx, []Record{recordOf(2, `{}`)}, 0))

	f = newFixture(t, 1)
	u = f.open()
	must(f.store.Delete(f.ctx, f.typed.Keys()[0]))
	_, err := Open(f.ctx, f.store, u.Name)
	require.Equal(t, errRecordsLost, err)
	must(f.store.Delete(f.ctx, f.typed.Keys()[1]))
	require.Equal(t, ErrNoTable, u.Put(f.ctx, []Record{recordOf(2, `{}`)}, 0), "a dropped table must not return")
}

func TestCheckTypeAgreesWithDecoding(t *testing.T) {
	type node struct{ Next *node }
	type record struct {
		Small int8
		Count uint16
		Score float32
		OK    bool
		Name  string
		At    time.Time
		Inner struct{ A int }
		List  []int
		Map   map[string]bool
		Any   any
		Chain node
		ByID  map[int]bool
		Pair  [2]int
		Bytes []byte
		Addr  netip.Addr
		New   int `msgpack:"New,alias:Old"`
	}
	accepted := []string{
		`{}`, `{"Small":-128,"Count":65535}`, `{"Small":127}`, `{"Score":1,"OK":true,"Name":null}`,
		`{"At":"2026-11-29T12:00:00Z"}`, `{"List":[1],"Map":{"x":true}}`, `{"Any":{"x":[1]}}`,
		`{"Chain":{"Next":{"Next":{"Next":null}}}}`, `{"Pair":[1,2],"Bytes":"AAE="}`,
	}
	rejected := map[string]string{
		`{"Small":128}`:       "the field Small has the type int8",
		`{"Small":-129}`:      "the field Small has the type int8",
		`{"Count":-1}`:        "the field Count has the type uint16",
		`{"Count":65536}`:     "the field Count has the type uint16",
		`{"Count":1.5}`:       "the field Count has the type uint16",
		`{"Score":"1"}`:       "the field Score has the type float32",
		`{"OK":1}`:            "the field OK has the type bool",
		`{"Name":1}`:          "the field Name has the type string",
		`{"At":"noon"}`:       "the field At has the type time",
		`{"List":["a"]}`:      "the field List[] has the type int64",
		`{"List":{}}`:         "the field List has the type list",
		`{"Map":{"x":1}}`:     "the field Map[] has the type bool",
		`"text"`:              "the record has the type struct",
		`{"Inner":{"B":1}}`:   `the field Inner has no field "B"; it has A`,
		`{"Score":1e300}`:     "the field Score has the type float32",
		`{"ByID":{"x":true}}`: "the field ByID[key] has the type int64",
		`{"Addr":5}`:          "the field Addr has the type",
	}

	f := newFixture(t, 0)
	for name, codec := range map[tagged.Codec]types.Codec[record]{tagged.Msgpack: nil, tagged.JSON: types.JSON[record]{}} {
		typed := must(table.OpenWith[int](f.ctx, f.store, string(name), table.Options[record]{Codec: codec}))
		require.NoError(t, typed.Set(f.ctx, 1, record{}))
		u := must(Open(f.ctx, f.store, handles.TableName{Name: string(name)}))
		try := func(text string) (checked, decoded error) {
			value := must(name.Encode([]byte(text)))
			require.NoError(t, u.Put(f.ctx, []Record{{Key: keyOf(1), Record: storage.Record{Value: value}}}, 0))
			_, _, decoded = typed.Get(f.ctx, 1)
			return u.Check(Record{}, Record{Key: keyOf(1), Value: value}, nil), decoded
		}
		for _, text := range accepted {
			checked, decoded := try(text)
			require.NoError(t, checked, "%s: %s", name, text)
			require.NoError(t, decoded, "%s: %s", name, text)
		}
		for text, want := range rejected {
			checked, decoded := try(text)
			require.ErrorContains(t, checked, want, "%s: %s", name, text)
			isIgnored := name == tagged.JSON && strings.Contains(want, "no field")
			require.Equal(t, isIgnored, decoded == nil, "%s: %s", name, text)
		}
		for text, isValid := range map[string]bool{`{"ByID":{"5":true}}`: name == tagged.JSON, `{"Bytes":"!!"}`: name != tagged.JSON} {
			checked, decoded := try(text)
			require.Equal(t, [2]bool{isValid, isValid}, [2]bool{checked == nil, decoded == nil}, "%s: %s", name, text)
		}
		checked, _ := try(`{"Pair":[1,2,3]}`)
		require.ErrorContains(t, checked, "the field Pair has the type array2, which the given value (an array of 3)")
		checked, _ = try(`{"Old":1}`)
		require.Equal(t, name == tagged.Msgpack, checked == nil, "only MessagePack has aliases")
		checked, _ = try(`null`)
		require.ErrorContains(t, checked, "the record is null")
		require.ErrorContains(t, u.Check(Record{}, Record{Key: keyOf(1)}, nil), "the record is not in the table's codec")
	}
}

func TestCheckTypeOfPlainNumbers(t *testing.T) {
	f := newFixture(t, 0)
	require.NoError(t, must(table.Open[int, int8](f.ctx, f.store, "counts")).Set(f.ctx, 1, 1))
	u := must(Open(f.ctx, f.store, handles.TableName{Name: "counts"}))
	require.NoError(t, u.Check(Record{}, Record{Key: keyOf(1), Value: []byte("-128")}, nil))
	for _, text := range []string{"128", "1.5", "nan", "x", ""} {
		require.ErrorContains(t, u.Check(Record{}, Record{Key: keyOf(1), Value: []byte(text)}, nil), "the record has the type int8", text)
	}
}

// BenchmarkPage reads the last page of an index, whose cost must hardly grow with the table.
func BenchmarkPage(b *testing.B) {
	for _, n := range []int{1000, 1_000_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			f := newFixture(b, n)
			for b.Loop() {
				u := f.open()
				for _, r := range must(u.Page(f.ctx, u.Indexes[0].All(), int64(n-50), 50)).Records {
					u.AppendRecord(nil, r)
				}
			}
		})
	}
}

func TestMemberWithoutARecordIsShownRaw(t *testing.T) {
	for _, member := range []string{"\ud7ffdigest\x00\x00", "\U00010000[]\x00\x00"} {
		require.Contains(t, string(Decoder{}.AppendMember(nil, []byte(member))), `{"member":`)
	}
}

func TestReadsDoNotWaitForUpdate(t *testing.T) {
	f := newFixture(t, 3)
	var cancel context.CancelFunc
	f.ctx, cancel = context.WithTimeout(f.ctx, testenv.HangTimeout)
	defer cancel()
	require.NoError(t, f.store.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		must(f.typed.In(tx).Remove(ctx, 1))
		u := f.open()
		require.EqualValues(t, 3, u.Len)
		require.Equal(t, "1 2 3", keys(u, must(u.Page(f.ctx, u.ByKey(), 0, 10)).Records))
		return nil
	}))
}
