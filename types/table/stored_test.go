package table_test

import (
	"bytes"
	"context"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// The contents of a table in the permanent format. Never change them.
var (
	storedFields = map[string]string{
		"\x00schema": `{"version":1,"key":"int","indexes":[{"name":"text","type":"string","unique":true,"section":4},` +
			`{"name":"length","type":"int","section":5}],"next":6}`,
		"\x00id":       "1",
		"\x03\x81\x01": "\x00\x02ab" + "\x04\x04ab\x00" + "\x03\x05\x81\x02",
		"\x03\x81\x07": "\xe8\xdf\xbe\xd6\xc6\x1b\x01c" + "\x02\x01\x05" + "\x03\x04c\x00",
	}
	storedMembers = []string{
		"\x00",
		"\x01\x05\x81\x07\x00\x02",
		"\x02\x85\xdc\x6a\xcf\xaf\xe8\x81\x07\x00\x02",
		"\x03\x81\x01\x00\x02",
		"\x03\x81\x07\x00\x02",
		"\x04ab\x00\x81\x01\x00\x02",
		"\x04c\x00\x81\x07\x00\x02",
		"\x05\x81\x02\x81\x01\x00\x02",
	}

	byText   = table.NewIndex("text", func(s string) string { return s }).Unique()
	byLength = table.NewIndex("length", func(s string) int64 { return int64(len(s)) })
)

const (
	recordsKey = "reside:table:{t}:records"
	orderKey   = "reside:table:{t}:order"

	// storedTypes is an optional part of the schema. If a fingerprint changed, Open would refuse a rollback.
	storedTypes = `"types":{"codecs":["plain"],"fields":{"":"string"},"checked":["5abcf0f3"]}`
)

func TestStoredFormat(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) { // its time starts in 2000
		both, err := table.Open[int64](t.Context(), s, "t", byText, byLength)
		require.NoError(t, err)
		require.NoError(t, errorOf(both.Add(t.Context(), func(int64) string { return "ab" })))
		one, err := table.Open[int64](t.Context(), s, "t", byText)
		require.NoError(t, err)
		require.NoError(t, one.SetFor(t.Context(), 7, "c", time.Second))

		fields := map[string]string{}
		for pair, err := range types.NewHash[string, string](s, recordsKey).All(t.Context()) {
			require.NoError(t, err)
			fields[pair.Key] = pair.Value
		}
		want := maps.Clone(storedFields)
		want["\x00schema"] = strings.TrimSuffix(want["\x00schema"], "}") + "," + storedTypes + "}"
		require.Equal(t, want, fields)
		members, err := types.NewZSet[string](s, orderKey).Range(t.Context(), types.ByRank(0, -1))
		require.NoError(t, err)
		require.Len(t, members, len(storedMembers))
		for i, m := range members {
			require.Equal(t, types.Scored[string]{Member: storedMembers[i]}, m)
		}
	})
}

// load stores the given contents of the table "t".
func load(t *testing.T, s *store.Store, fields map[string]string, members []string) {
	for name, value := range fields {
		require.NoError(t, errorOf(types.NewHash[string, string](s, recordsKey).Set(t.Context(), name, value)))
	}
	for _, member := range members {
		require.NoError(t, errorOf(types.NewZSet[string](s, orderKey).Add(t.Context(), member, 0)))
	}
}

// FuzzStoredTable checks that calls return on a table with one arbitrary field and member.
func FuzzStoredTable(f *testing.F) {
	for name, value := range storedFields {
		f.Add(name, value[:len(value)-1], "\x04")
	}
	for _, member := range storedMembers {
		f.Add("\x03\x81\x02", "\x01\x00\x00", member+"\x00")
	}
	f.Fuzz(func(t *testing.T, field, value, member string) {
		s := newStore(t, store.Options{})
		fields := maps.Clone(storedFields)
		fields[field] = value
		load(t, s, fields, append([]string{member}, storedMembers...))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		texts, err := table.Open[int64](ctx, s, "t", byText)
		if err == nil {
			for _, q := range []table.Query{texts.ByKey(), byText, byText.Equal("ab").Reverse()} {
				_, _, _ = texts.First(ctx, q)
				_, _, _ = texts.Page(ctx, q)
				_, _ = texts.Count(ctx, q)
			}
			_ = texts.Set(ctx, 2, "ab")
			_, _ = texts.Add(ctx, func(int64) string { return "d" })
			_, _ = texts.Expire(ctx, 1, time.Hour)
			_, _ = texts.DropIndex(ctx, "length")
			_, _ = texts.RemoveRange(ctx, byText)
		}
		require.NoError(t, ctx.Err())
		require.NoError(t, errorOf(s.Len(ctx)), "the store must still be open")
	})
}

func TestLaterFormatIsRejected(t *testing.T) {
	s := newStore(t, store.Options{})
	load(t, s, map[string]string{"\x00schema": `{"version":2,"key":7}`}, []string{"\x00"})
	require.ErrorIs(t, errorOf(table.Open[int64, string](t.Context(), s, "t")), table.ErrSchema)
}

func TestOtherDataIsLeftAlone(t *testing.T) {
	s := newStore(t, store.Options{})
	texts, err := table.Open[int64, string](t.Context(), s, "t")
	require.NoError(t, err)
	load(t, s, map[string]string{"name": "value"}, nil)
	require.ErrorIs(t, texts.Set(t.Context(), 1, "a"), table.ErrCorrupt)
	require.NoError(t, types.NewString[string](s, orderKey).Set(t.Context(), "value"))
	require.ErrorIs(t, texts.Drop(t.Context()), store.ErrWrongType)
}

func TestLostRecordsAreAnError(t *testing.T) {
	s := newStore(t, store.Options{})
	u := open(t, s, byEmail)
	fill(t, u, 3)
	require.NoError(t, errorOf(types.NewHash[string, string](s, u.Keys()[0]).Remove(t.Context(), "\x03\x81\x02")))
	require.ErrorIs(t, errorOf2(u.Page(t.Context(), byEmail)), table.ErrCorrupt)
	require.ErrorIs(t, errorOf2(u.First(t.Context(), byEmail.Equal(user(2).Email))), table.ErrCorrupt)

	require.NoError(t, errorOf(s.Delete(t.Context(), u.Keys()[0])))
	require.ErrorIs(t, errorOf2(u.Get(t.Context(), 1)), table.ErrCorrupt)
	require.ErrorIs(t, errorOf(u.Len(t.Context())), table.ErrCorrupt)
	require.ErrorIs(t, u.Set(t.Context(), 1, user(1)), table.ErrCorrupt)
	require.NoError(t, u.Drop(t.Context()))
	require.NoError(t, u.Set(t.Context(), 1, user(1)))
}

func TestTableThatCannotBeOpenedCanBeDeleted(t *testing.T) {
	s := newStore(t, store.Options{})
	load(t, s, nil, storedMembers)
	_, err := table.Open[int64, string](t.Context(), s, "t")
	require.ErrorIs(t, err, table.ErrCorrupt)
	require.ErrorContains(t, err, orderKey, "the error must name the key to delete")
	require.NoError(t, errorOf(s.Delete(t.Context(), orderKey)))
	require.NoError(t, errorOf(table.Open[int64, string](t.Context(), s, "t")))
}

func TestOpenRebuildsLostIndexes(t *testing.T) {
	s := newStore(t, store.Options{})
	u := open(t, s, byEmail, byTeam)
	fill(t, u, 600)
	require.NoError(t, errorOf(u.Add(t.Context(), user)))
	require.NoError(t, errorOf(u.Expire(t.Context(), 1, time.Hour)))
	before := digest(t, s)

	require.NoError(t, errorOf(s.Delete(t.Context(), u.Keys()[1])))
	require.ErrorIs(t, errorOf2(u.First(t.Context(), byEmail)), table.ErrCorrupt)
	require.ErrorIs(t, u.Set(t.Context(), 1, user(1)), table.ErrCorrupt)
	require.NoError(t, errorOf2(u.Get(t.Context(), 1)))
	open(t, s)
	require.Equal(t, before, digest(t, s))
}

func TestOpenTableSurvivesFlushAndRestore(t *testing.T) {
	s := newStore(t, store.Options{})
	fill(t, open(t, s), 300)
	var backup bytes.Buffer
	require.NoError(t, errorOf(s.Backup(t.Context(), &backup)))
	u := open(t, s, byTeam, byEmail)

	require.NoError(t, s.Flush(t.Context()))
	require.Empty(t, keys(t, u, byEmail))
	fill(t, u, 2)
	require.Equal(t, []int64{1, 2}, keys(t, u, byEmail))

	require.NoError(t, s.Restore(t.Context(), &backup))
	requireDuplicate(t, u.Set(t.Context(), 301, user(300)), "email", 300)
	require.Len(t, keys(t, u, byTeam), 300)
}

func TestReadOnlyCopyOfADirectory(t *testing.T) {
	dir := t.TempDir()
	s, err := store.Open(dir, store.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	fill(t, open(t, s, byEmail), 3)

	copied, err := store.OpenReadOnly(t.Context(), dir, store.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = copied.Close() })
	u := open(t, copied, byEmail, byTeam)
	require.Equal(t, []int64{1, 2, 3}, keys(t, u, byEmail))
	require.ErrorIs(t, errorOf(u.Count(t.Context(), byTeam)), table.ErrIndexNotReady)
	require.ErrorIs(t, u.Set(t.Context(), 4, user(4)), store.ErrReadOnly)
}
