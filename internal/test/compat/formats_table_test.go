package compat

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/types/table"
)

// A member is a record of the stored table. Its fields and indexes are never changed to fit a later version.
type member struct {
	Email string
	Tags  []string
	Left  time.Time
}

var (
	byEmail = table.NewIndex("email", func(m member) string { return m.Email }).Unique()
	byTag   = table.NewMultiIndex("tag", func(m member) []string { return m.Tags })
	byLeft  = table.NewOptionalIndex("left", func(m member) (time.Time, bool) { return m.Left, !m.Left.IsZero() })
)

// A compositeKey has a field with each encoding of keys.
type compositeKey struct {
	Text     string
	Bytes    []byte
	Array    [2]byte
	Signed   int64
	Unsigned uint64
	Float    float64
	Flag     bool
	Time     time.Time
}

// compositeKeys are in ascending order.
var compositeKeys = []compositeKey{
	{"", []byte{0}, [2]byte{}, math.MinInt64, 0, math.Inf(-1), false, time.Unix(-1, 1).UTC()},
	{"a\x00\x01", []byte{1, 0}, [2]byte{0, 1}, -70000, 255, -0.1, true, sampleTime},
	{"grüße", []byte{0xff}, [2]byte{0xff, 2}, 70000, math.MaxUint64, 0.1, true, sampleTime.Add(999)},
}

// TestStoredTables continues to use the tables of each released version.
func TestStoredTables(t *testing.T) {
	useSamples(t, samples(t, "tables.backup", tablesSample), map[string]func(formats, *testing.T){
		"keys":       formats.useKeys,
		"indexes":    formats.useIndexes,
		"TTL":        formats.useRecordTTL,
		"ID counter": formats.useIDCounter,
	})
}

// tablesSample returns a backup of two tables. Member 2 has a TTL, member 3 is pending in all indexes, and member 4 has
// been removed.
func tablesSample(t *testing.T) []byte {
	f := newFormats(t)
	ctx := t.Context()
	members := f.openMembers(t, byEmail, byTag, byLeft)
	addMember(t, members, member{Email: "ada", Tags: []string{"admin", "core"}})
	addMember(t, members, member{Email: "cy", Tags: []string{"core"}, Left: sampleTime})
	_, err := members.Expire(ctx, 2, time.Hour)
	require.NoError(t, err)

	withoutIndexes := f.openMembers(t)
	addMember(t, withoutIndexes, member{Email: "bob", Tags: []string{"admin"}})
	addMember(t, withoutIndexes, member{Email: "removed"})
	_, err = withoutIndexes.Remove(ctx, 4)
	require.NoError(t, err)

	composite := f.openComposite(t)
	for i, key := range compositeKeys {
		require.NoError(t, composite.Insert(ctx, key, i))
	}
	return f.backup(t)
}

func (f formats) openMembers(t *testing.T, indexes ...table.Indexer[member]) *table.Table[int64, member] {
	members, err := table.Open[int64](t.Context(), f.store, "members{100%}", indexes...)
	require.NoError(t, err)
	return members
}

func (f formats) openComposite(t *testing.T) *table.Table[compositeKey, int] {
	composite, err := table.OpenWith[compositeKey](t.Context(), f.store, "", table.Options[int]{Prefix: "shop:"})
	require.NoError(t, err)
	return composite
}

func addMember(t *testing.T, members *table.Table[int64, member], m member) int64 {
	id, err := members.Add(t.Context(), func(int64) member { return m })
	require.NoError(t, err)
	return id
}

// selectKeys returns the keys of the records that q selects.
func selectKeys[K, V any](t *testing.T, from *table.Table[K, V], q table.Query) []K {
	var keys []K
	for row, err := range from.Range(t.Context(), q) {
		require.NoError(t, err)
		keys = append(keys, row.Key)
	}
	return keys
}

func (f formats) useKeys(t *testing.T) {
	composite := f.openComposite(t)
	require.Equal(t, compositeKeys, selectKeys(t, composite, composite.ByKey()))
	for i, key := range compositeKeys {
		record, found, err := composite.Get(t.Context(), key)
		require.NoError(t, err)
		require.True(t, found)
		require.Equal(t, i, record)
	}
}

func (f formats) useIndexes(t *testing.T) {
	members := f.openMembers(t, byEmail, byTag, byLeft)
	ada, _, err := members.First(t.Context(), byEmail.Equal("ada"))
	require.NoError(t, err)
	require.Equal(t, []string{"admin", "core"}, ada.Value.Tags)
	require.Equal(t, []int64{1, 3, 2}, selectKeys(t, members, byEmail))
	require.Equal(t, []int64{1, 3}, selectKeys(t, members, byTag.Equal("admin")))
	require.Equal(t, []int64{2}, selectKeys(t, members, byLeft.To(sampleTime)))
	require.ErrorIs(t, members.Insert(t.Context(), 9, member{Email: "ada"}), table.ErrDuplicate)

	// A write finds the entries to remove in the stored record.
	require.NoError(t, members.Set(t.Context(), 1, member{Email: "zoe"}))
	require.Equal(t, []int64{3, 2, 1}, selectKeys(t, members, byEmail))
	require.Equal(t, []int64{3, 2}, selectKeys(t, members, byTag))
}

func (f formats) useRecordTTL(t *testing.T) {
	members := f.openMembers(t, byEmail, byTag, byLeft)
	ttl, _, err := members.TTL(t.Context(), 2)
	require.NoError(t, err)
	require.Equal(t, time.Hour, ttl)

	f.clock.Advance(time.Hour + time.Millisecond)
	n, err := members.Len(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 2, n)
	require.Equal(t, []int64{1, 3}, selectKeys(t, members, byEmail))
}

func (f formats) useIDCounter(t *testing.T) {
	require.EqualValues(t, 5, addMember(t, f.openMembers(t), member{}), "expected the removed ID not to be reused")
}
