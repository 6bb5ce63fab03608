package compat

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/limiter"
)

// TestStoredValues uses the members, documents, structs and buckets of each released version.
func TestStoredValues(t *testing.T) {
	tests := map[string]func(formats, *testing.T){
		"client's members": formats.useClientMembers, "document": formats.useDocument, "struct": formats.useStruct,
		"buckets": formats.useBuckets,
	}
	for _, m := range memberSamples {
		tests[m.name] = m.use
	}
	useSamples(t, samples(t, "values.backup", valuesSample), tests)
}

func valuesSample(t *testing.T) []byte {
	f := newFormats(t)
	for _, m := range memberSamples {
		m.write(f, t)
	}
	f.writeClientMembers(t)
	require.NoError(t, types.NewDocument[order](f.store, "document").Set(t.Context(), sampleOrder))
	require.NoError(t, types.NewStruct[player](f.store, "struct").Set(t.Context(), samplePlayer))
	f.writeBuckets(t)
	return f.backup(t)
}

type slot struct {
	Room  string
	Start time.Time
}

type link struct {
	URL    string
	Weight float64
}

var (
	// The times are different instants. The last has a zone of its own although its offset is 0.
	sampleTimes = []time.Time{
		sampleTime,
		sampleTime.Add(time.Hour + 123456789),
		sampleTime.Add(2 * time.Hour).In(time.FixedZone("IST", 5*3600+1800)),
		sampleTime.Add(3*time.Hour + time.Millisecond).In(time.FixedZone("PST", -8*3600)),
		sampleTime.Add(4 * time.Hour).In(time.FixedZone("GMT", 0)),
	}
	sampleSlots  = []slot{{"a", sampleTimes[1]}, {"b", sampleTimes[2]}}
	sampleTexts  = []string{"plain", "a&b", "<b>", "line\u2028break", "invalid \xff"}
	sampleFloats = []float64{0.5, 1e-7, 999999, 1e6, 1234567.5, 1e20, 1e21}
	sampleLinks  = []link{{"/?a=1&b=2", 1}, {"<none>", 1e6}, {"/\xff", 2.5e21}}
)

var memberSamples = []memberSample{
	membersOf("times", nil, sampleTimes),
	membersOf("slots", nil, sampleSlots),
	membersOf("floats", nil, sampleFloats),
	membersOf("text-times", types.Text[time.Time]{}, sampleTimes),
	membersOf("text-floats", types.Text[float64]{}, sampleFloats),
	membersOf("json-times", types.JSON[time.Time]{}, sampleTimes),
	membersOf("json-slots", types.JSON[slot]{}, sampleSlots),
	membersOf("json-texts", types.JSON[string]{}, sampleTexts),
	membersOf("json-floats", types.JSON[float64]{}, sampleFloats),
	membersOf("json-links", types.JSON[link]{}, sampleLinks),
}

// A memberSample is a set, a sorted set, a hash and a list with the same members.
type memberSample struct {
	name       string
	write, use func(formats, *testing.T)
}

// membersOf returns the sample of members in the given codec, or in the default encoding if that is nil. The score and
// the value of a member are its index.
func membersOf[T any](name string, codec types.Codec[T], members []T) memberSample {
	handles := func(s *store.Store) (types.Set[T], types.ZSet[T], types.Hash[T, int], types.List[T]) {
		if codec == nil {
			return types.NewSet[T](s, name+":set"), types.NewZSet[T](s, name+":zset"),
				types.NewHash[T, int](s, name+":hash"), types.NewList[T](s, name+":list")
		}
		return types.NewSetCodec(s, name+":set", codec), types.NewZSetCodec(s, name+":zset", codec),
			types.NewHashCodec(s, name+":hash", codec, types.Text[int]{}), types.NewListCodec(s, name+":list", codec)
	}

	write := func(f formats, t *testing.T) {
		set, zset, hash, list := handles(f.store)
		for i, member := range members {
			_, err := set.Add(t.Context(), member)
			require.NoError(t, err)
			_, err = zset.Add(t.Context(), member, float64(i))
			require.NoError(t, err)
			_, err = hash.Set(t.Context(), member, i)
			require.NoError(t, err)
			_, err = list.PushBack(t.Context(), member)
			require.NoError(t, err)
		}
	}

	use := func(f formats, t *testing.T) {
		ctx := t.Context()
		set, zset, hash, list := handles(f.store)
		for i, member := range members {
			added, err := set.Add(ctx, member)
			require.NoError(t, err)
			require.Zero(t, added, "expected member %d to exist", i)
			score, ok, err := zset.Score(ctx, member)
			require.NoError(t, err)
			require.True(t, ok, "expected member %d to have a score", i)
			require.EqualValues(t, i, score)
			value, ok, err := hash.Get(ctx, member)
			require.NoError(t, err)
			require.True(t, ok, "expected field %d to exist", i)
			require.Equal(t, i, value)
			index, ok, err := list.IndexOf(ctx, member)
			require.NoError(t, err)
			require.True(t, ok, "expected element %d to exist", i)
			require.EqualValues(t, i, index)
		}

		// A member that has been read must be found too.
		read, err := list.Range(ctx, 0, -1)
		require.NoError(t, err)
		require.Len(t, read, len(members))
		for i, member := range read {
			if want, ok := any(members[i]).(time.Time); ok {
				require.Equal(t, want.Format(time.RFC3339Nano), any(member).(time.Time).Format(time.RFC3339Nano))
			}
			removed, err := set.Remove(ctx, member)
			require.NoError(t, err)
			require.EqualValues(t, 1, removed, "expected member %d to be removed as it was read", i)
		}
	}
	return memberSample{name, write, use}
}

// writeClientMembers stores members as a client does that calls json.Marshal, which escapes more than the codec.
func (f formats) writeClientMembers(t *testing.T) {
	for _, l := range sampleLinks[:2] {
		text, err := json.Marshal(l)
		require.NoError(t, err)
		_, err = types.NewSet[[]byte](f.store, "client:set").Add(t.Context(), text)
		require.NoError(t, err)
	}
}

func (f formats) useClientMembers(t *testing.T) {
	got, err := types.NewSetCodec(f.store, "client:set", types.JSON[link]{}).Members(t.Context())
	require.NoError(t, err)
	require.ElementsMatch(t, sampleLinks[:2], got)
}

type order struct {
	ID     uint64         `json:"id"`
	Placed time.Time      `json:"placed"`
	Note   string         `json:"note,omitempty"`
	Coupon *string        `json:"coupon"`
	Links  []link         `json:"links"`
	Extra  map[string]any `json:"extra"`
	Raw    []byte         `json:"raw"`
	Count  int
	Cached int `json:"-"`
}

var sampleOrder = order{
	ID: 1<<63 - 1, Placed: sampleTimes[1], Links: sampleLinks[:2], Extra: map[string]any{"gift": true, "rate": 0.25},
	Raw: []byte{0, 0xff}, Count: 3,
}

func (f formats) useDocument(t *testing.T) {
	sum, err := types.NewDocumentPath[int](f.store, "document", "$.Count").Add(t.Context(), 2)
	require.NoError(t, err)
	require.EqualValues(t, 5, sum)

	want := sampleOrder
	want.Count = 5
	got, _, err := types.NewDocument[order](f.store, "document").Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, want, got)
}

type player struct {
	Name    string        `redis:"name"`
	Email   string        `redis:"email,omitempty"`
	Admin   bool          `redis:"admin"`
	Gold    int64         `redis:"gold"`
	Balance float64       `redis:"balance"`
	Timeout time.Duration `redis:"timeout"`
	Joined  time.Time     `redis:"joined"`
	Avatar  []byte        `redis:"avatar"`
	Age     *int          `redis:"age"`
	Parent  *string       `redis:"parent"`
}

var samplePlayer = player{
	Name: "a&b \xff", Admin: true, Gold: -7, Balance: 1234567.5, Timeout: time.Minute, Joined: sampleTimes[1],
	Avatar: []byte{0, 0xff}, Age: new(0),
}

func (f formats) useStruct(t *testing.T) {
	s := types.NewStruct[player](f.store, "struct")
	_, err := s.Add(t.Context(), "gold", 10)
	require.NoError(t, err)

	want := samplePlayer
	want.Gold = 3
	got, _, err := s.Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, want, got)
}

var (
	perMinute = limiter.Limit{Rate: 5, Per: time.Minute}
	perDay    = limiter.Limit{Rate: 20, Per: 24 * time.Hour, Burst: 10}
)

// take takes n tokens from the bucket of key in a new limiter, and returns the number that remain.
func (f formats) take(t *testing.T, limit limiter.Limit, key string, n int) int {
	l, err := limiter.New(f.store, "login:", limit)
	require.NoError(t, err)
	r, err := l.AllowN(t.Context(), key, n)
	require.NoError(t, err)
	require.True(t, r.Allowed)
	return r.Remaining
}

func (f formats) writeBuckets(t *testing.T) {
	f.take(t, perMinute, "empty", 5)
	f.take(t, perDay, "used", 4)
	f.take(t, perMinute, "to change", 2)
	f.take(t, perMinute, "changed", 2)
	f.take(t, perDay, "changed", 1)
}

func (f formats) useBuckets(t *testing.T) {
	require.Equal(t, 0, f.take(t, perMinute, "empty", 0))
	require.Equal(t, 5, f.take(t, perDay, "used", 1))
	require.Equal(t, 7, f.take(t, perDay, "to change", 1), "expected a changed limit to apply at once")
	require.Equal(t, 6, f.take(t, perDay, "changed", 1))

	f.clock.Advance(24 * time.Second)
	require.Equal(t, 1, f.take(t, perMinute, "empty", 1))
}
