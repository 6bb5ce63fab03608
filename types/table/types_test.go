package table_test

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// A logBuffer collects the log of a store.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// newLoggedStore returns a store, and a function that closes it and returns its warnings.
func newLoggedStore(t *testing.T) (_ *store.Store, warnings func() string) {
	log := new(logBuffer)
	handler := slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})
	s := newStore(t, store.Options{Logger: slog.New(handler)})
	return s, func() string {
		require.NoError(t, s.Close())
		return log.text.String()
	}
}

// release opens the table "t" as one release of a program would.
func release[V any](t *testing.T, s *store.Store, o table.Options[V]) *table.Table[int64, V] {
	t.Helper()
	opened, err := table.OpenWith[int64](t.Context(), s, "t", o)
	require.NoError(t, err)
	return opened
}

// put stores record under the key 1 of the table "t", with the default options.
func put[V any](t *testing.T, s *store.Store, record V) {
	t.Helper()
	require.NoError(t, release(t, s, table.Options[V]{}).Set(t.Context(), 1, record))
}

// get returns the record with the key 1.
func get[V any](t *testing.T, from *table.Table[int64, V]) V {
	t.Helper()
	record, ok, err := from.Get(t.Context(), 1)
	require.NoError(t, err)
	require.True(t, ok)
	return record
}

// openError returns the error of opening the table "t".
func openError[V any](t *testing.T, s *store.Store, accept string) error {
	return errorOf(table.OpenWith[int64](t.Context(), s, "t", table.Options[V]{Accept: accept}))
}

// forgetTypes rewrites the schema of the table with the given keys as an older version of the package does.
func forgetTypes(t *testing.T, s *store.Store, keys []string) {
	t.Helper()
	hash := types.NewHash[string, string](s, keys[0])
	raw, _, err := hash.Get(t.Context(), "\x00schema")
	require.NoError(t, err)
	var schema struct {
		Version int             `json:"version"`
		Key     string          `json:"key"`
		Indexes json.RawMessage `json:"indexes,omitempty"`
		Next    int             `json:"next"`
	}
	require.NoError(t, json.Unmarshal([]byte(raw), &schema))
	older, err := json.Marshal(schema)
	require.NoError(t, err)
	require.NoError(t, errorOf(hash.Set(t.Context(), "\x00schema", string(older))))
}

// Each pair of a key type and a record type adds a third of a second to the compilation. The tests therefore use int64
// for integers, and share User, contact, account and these types where they can.
type (
	nameOnly   struct{ Name string }
	nameAndFax struct{ Name, Fax string }

	// A numericName cannot read the name of another type, and no other type can read its name.
	numericName struct {
		Name    float64
		Padding string
	}
)

// A newProfile is an oldProfile whose fields have all been renamed.
type (
	oldProfile struct {
		Mail   string
		Visits int
		Place  struct{ Zip string }
	}
	newProfile struct {
		Email string   `msgpack:",alias:Mail"`
		Count int      `msgpack:",alias:Visits"`
		Home  postcode `msgpack:",alias:Place"`
	}
	postcode struct {
		Code string `msgpack:",alias:Zip"`
	}
)

// A newTraveler is an oldTraveler with an additional field in each struct.
type (
	oldTraveler struct {
		Name   string
		Home   *oldPlace
		Trips  []oldPlace
		ByName map[string]oldPlace
		Office oldPlace `json:",omitzero"`
	}
	newTraveler struct {
		Name, Token string
		Home        *place
		Trips       []place
		ByName      map[string]place
		Office      place
	}
	oldPlace struct{ City string }
	place    struct{ City, Zip string }
)

// A status is an enum that has gained text methods.
type status int

func (s status) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "status %d", int(s)), nil }

func (s *status) UnmarshalText(b []byte) error {
	_, err := fmt.Sscanf(string(b), "status %d", (*int)(s))
	return err
}

func TestChangedFieldIsNamed(t *testing.T) {
	type after struct {
		ID, EMail, Owner, Name string
		Created                int32
	}
	s, warnings := newLoggedStore(t)
	put(t, s, account{Email: "ada@example.com", Created: 1234567})

	err := openError[after](t, s, "")
	require.ErrorIs(t, err, table.ErrSchema)
	require.ErrorContains(t, err, `the field Email is stored, but table_test.after lacks it`)
	require.ErrorContains(t, err, `msgpack:"Email"`)
	require.ErrorContains(t, err, `the field Created is stored as int64, but is now int32`)
	require.ErrorContains(t, openError[after](t, s, "Email"), `add "Created=int32" to Options.Accept`)

	require.ErrorContains(t, openError[after](t, s, "Created=int32"), "Email")
	require.NoError(t, openError[after](t, s, "Email Created=int32"))
	require.NotContains(t, err.Error(), "1234567")
	require.Empty(t, warnings())
}

func TestCompatibleChangesAreSilent(t *testing.T) {
	type before struct {
		Name   string
		Age    int32
		State  int
		Secret string
	}
	type after struct {
		FullName string `msgpack:",alias:Name"`
		Age      *int64
		State    status
		Secret   string `msgpack:"-"`
		Added    []time.Time
		mu       sync.Mutex //nolint:unused // a lock has no state to store
	}
	s, warnings := newLoggedStore(t)
	put(t, s, before{"ada", 36, 2, "secret"})
	age := int64(36)
	require.Equal(t, &after{FullName: "ada", Age: &age, State: 2}, get(t, release(t, s, table.Options[*after]{})))
	require.Empty(t, warnings())
}

// A severity has the texts of a slog.Level, except for that of errors.
type severity slog.Level

func (s severity) MarshalText() ([]byte, error) { return slog.Level(s).MarshalText() }

func (s *severity) UnmarshalText(b []byte) error {
	if string(b) == "ERROR" {
		return errors.New("unknown severity")
	}
	return (*slog.Level)(s).UnmarshalText(b)
}

func TestRenamedGoTypeMustReadTheRecords(t *testing.T) {
	type before struct{ Level slog.Level }
	type after struct{ Level severity }
	s := newStore(t, store.Options{})
	put(t, s, before{slog.LevelWarn})
	require.Equal(t, after{severity(slog.LevelWarn)}, get(t, release(t, s, table.Options[after]{})))

	s = newStore(t, store.Options{})
	put(t, s, before{slog.LevelWarn})
	require.NoError(t, release(t, s, table.Options[before]{}).Set(t.Context(), 2, before{slog.LevelError}))
	require.ErrorContains(t, openError[after](t, s, ""), "is stored as text:Level, but is now text:severity")
}

func TestTypeOfAnEmptyTableCanChange(t *testing.T) {
	s, warnings := newLoggedStore(t)
	put(t, s, nameAndFax{"ada", "1815"})
	require.NoError(t, errorOf(release(t, s, table.Options[nameAndFax]{}).Remove(t.Context(), 1)))
	put(t, s, nameOnly{"ada"})
	require.NoError(t, openError[contact](t, s, ""))
	require.Empty(t, warnings())
}

func TestRollbackOpens(t *testing.T) {
	type first = nameOnly
	type second = contact
	type third = User
	s, warnings := newLoggedStore(t)
	put(t, s, first{"ada"})
	require.NoError(t, openError[second](t, s, "")) // it never writes
	put(t, s, third{Name: "ada", Email: "ada@example.com", Team: "core"})

	require.NoError(t, openError[first](t, s, ""))
	require.NoError(t, openError[second](t, s, ""))
	require.ErrorContains(t, openError[nameAndFax](t, s, ""), "the field Email")
	require.Empty(t, warnings())
}

func TestRollbackOpensBesideUnreadableRecords(t *testing.T) {
	type first = nameOnly
	type second = numericName
	s, warnings := newLoggedStore(t)
	put(t, s, first{"one"})
	require.NoError(t, openAccepting(t, s, "t", table.Options[second]{}).Set(t.Context(), 1, second{Name: 1}))
	requireBadRecords(t, errorOf2(release(t, s, table.Options[first]{}).Get(t.Context(), 1)), 1)
	require.Contains(t, warnings(), "the field Name has been stored both as float64 and as string")
}

func TestReplacedFieldNeedsOneWord(t *testing.T) {
	type first = nameAndFax
	type second = contact
	ctx := t.Context()
	s, warnings := newLoggedStore(t)
	put(t, s, first{"ada", "1815"})
	require.NotContains(t, openError[second](t, s, "").Error(), "unreadable")
	later := openAccepting(t, s, "t", table.Options[second]{}, byName)
	require.Equal(t, []int64{1}, keys(t, later, byName))
	require.ErrorContains(t, openError[second](t, s, ""), `add "Fax" to`, "expected the word to stay necessary")
	require.NoError(t, later.Update(ctx, 1, func(r *second) error {
		r.Email = "ada@example.com"
		return nil
	}))
	require.NoError(t, later.Set(ctx, 2, second{"alan", "alan@example.com"}))

	// After a rollback, only the record that could have a renamed field is refused.
	earlier := release(t, s, table.Options[first]{})
	require.Equal(t, first{"ada", "1815"}, get(t, earlier))
	requireBadRecords(t, errorOf2(earlier.Get(ctx, 2)), 2)
	unchanged := func(*first) error { return nil }
	requireBadRecords(t, earlier.Update(ctx, 2, unchanged), 2)
	require.NoError(t, earlier.Update(ctx, 1, unchanged))
	records, err := later.Values(ctx, byName)
	require.NoError(t, err)
	require.Equal(t, []second{{"ada", "ada@example.com"}, {"alan", "alan@example.com"}}, records)
	require.Empty(t, warnings())
}

func TestRunningReleaseIndexesRenamedFields(t *testing.T) {
	type first = contact
	type second struct {
		Name string
		Mail string `msgpack:",alias:Email"`
	}
	ctx := t.Context()
	byMail := table.NewIndex("mail", func(r first) string { return r.Email }).Unique()
	for name, read := range map[string]func(*table.Table[int64, first]) (first, bool, error){
		"Get": func(from *table.Table[int64, first]) (first, bool, error) { return from.Get(ctx, 2) },
		"First": func(from *table.Table[int64, first]) (first, bool, error) {
			row, ok, err := from.First(ctx, byMail.Equal("alan"))
			return row.Value, ok, err
		},
	} {
		s := newStore(t, store.Options{})
		running, err := table.Open[int64](ctx, s, "t", byMail)
		require.NoError(t, err)
		require.NoError(t, running.Set(ctx, 1, first{Email: "ada"}))
		require.NoError(t, release(t, s, table.Options[second]{}).Set(ctx, 2, second{Mail: "alan"}))

		record, _, err := read(running)
		require.NoError(t, err, name)
		require.Equal(t, first{Email: "alan"}, record, name)
		requireDuplicate(t, running.Set(ctx, 3, first{Email: "alan"}), "mail", 2)
		require.NoError(t, errorOf(table.Open[int64](ctx, s, "t", byMail)))
	}
}

func TestDroppedAliasIsNoRollback(t *testing.T) {
	old := oldProfile{Mail: "ada@example.com"}
	old.Place.Zip = "W1"
	for _, writes := range []bool{false, true} {
		s := newStore(t, store.Options{})
		put(t, s, old)
		aliased := release(t, s, table.Options[newProfile]{})
		if writes {
			require.NoError(t, aliased.Set(t.Context(), 2, newProfile{}))
		}
		want := newProfile{Email: "ada@example.com", Home: postcode{"W1"}}
		require.Equal(t, want, get(t, release(t, s, table.Options[newProfile]{})))

		// These types have the name of the one with all aliases, because the name is part of the fingerprint.
		{
			type newProfile struct {
				Email string
				Count int      `msgpack:",alias:Visits"`
				Home  postcode `msgpack:",alias:Place"`
			}
			require.ErrorContains(t, openError[newProfile](t, s, ""), `give the field Email its tag msgpack:",alias:Mail" again`)
			require.NoError(t, openError[newProfile](t, s, "Mail"))
		}
		{
			type newProfile struct {
				Email string                `msgpack:",alias:Mail"`
				Count int                   `msgpack:",alias:Visits"`
				Home  struct{ Code string } `msgpack:",alias:Place"`
			}
			require.ErrorContains(t, openError[newProfile](t, s, ""), `add "Place.Zip" to Options.Accept`)
		}
		require.Equal(t, old, get(t, release(t, s, table.Options[oldProfile]{})))
	}
}

func TestFieldThatWasNeverWrittenCanBeRemoved(t *testing.T) {
	s := newStore(t, store.Options{})
	put(t, s, nameOnly{"ada"})
	require.NoError(t, openError[nameAndFax](t, s, ""))
	require.NoError(t, openError[contact](t, s, ""))
}

func TestWriterAddsItsTypeToATableThatAnotherHasCreated(t *testing.T) {
	s := newStore(t, store.Options{Logger: discardLogger})
	wide := release(t, s, table.Options[contact]{})
	narrow := release(t, s, table.Options[nameOnly]{})
	for key := range int64(100) {
		require.NoError(t, narrow.Set(t.Context(), key, nameOnly{}))
	}
	require.NoError(t, wide.Set(t.Context(), 50, contact{})) // outside the sample
	require.ErrorContains(t, openError[nameAndFax](t, s, ""), "the field Email")
}

func TestSampleStandsInForMissingTypes(t *testing.T) {
	type before = newTraveler
	s := newStore(t, store.Options{Logger: discardLogger})
	put(t, s, before{Name: "ada", Trips: []place{{"Turin", "10100"}}})
	keys := []string{recordsKey}

	forgetTypes(t, s, keys)
	require.ErrorContains(t, openError[oldTraveler](t, s, ""), "the field Trips[].Zip")
	err := openError[numericName](t, s, "")
	require.ErrorContains(t, err, "1 of 1 sampled records cannot be read")
	requireBadRecords(t, err, 1)

	// Only the stored types can tell that this one might not read a record.
	type narrower struct {
		Name, Token string
		Home        *place
		Trips       [1]place
		ByName      map[string]place
		Office      place
	}
	require.NoError(t, openError[before](t, s, ""))
	require.ErrorContains(t, openError[narrower](t, s, ""), "is stored as list")

	running := release(t, s, table.Options[before]{})
	forgetTypes(t, s, keys)
	require.NoError(t, running.Set(t.Context(), 2, before{}))
	require.ErrorContains(t, openError[narrower](t, s, ""), "is stored as list")
}

func TestReorderedKeyIsRejected(t *testing.T) {
	type before = TeamName
	type renamed struct{ Team, Member string }
	type reordered struct{ Name, Team string }
	s := newStore(t, store.Options{})
	openEarly, err := table.Open[reordered, string](t.Context(), s, "t")
	require.NoError(t, err)
	roles, err := table.Open[before, string](t.Context(), s, "t")
	require.NoError(t, err)
	require.NoError(t, roles.Set(t.Context(), before{"core", "ada"}, "owner"))

	require.ErrorIs(t, openEarly.Set(t.Context(), reordered{"core", "ada"}, "guest"), table.ErrSchema)
	require.NoError(t, errorOf(table.Open[renamed, string](t.Context(), s, "t")))
	err = errorOf(table.Open[reordered, string](t.Context(), s, "t"))
	require.ErrorIs(t, err, table.ErrSchema)
	require.ErrorContains(t, err, `add "key=Name+Team" to Options.Accept`)

	require.NoError(t, errorOf(table.OpenWith[reordered](t.Context(), s, "t", table.Options[string]{Accept: "key=Name+Team"})))
	require.NoError(t, roles.Set(t.Context(), before{"core", "alan"}, "owner"), "the earlier release must keep working")
}

func TestNarrowedKeyIsNamed(t *testing.T) {
	s := newStore(t, store.Options{})
	numbers := release(t, s, table.Options[User]{})
	require.NoError(t, numbers.InsertMany(t.Context(), row{Key: 1}, row{Key: 1 << 40}))
	narrow, err := table.Open[uint8, User](t.Context(), s, "t")
	require.NoError(t, err)
	require.ErrorContains(t, errorOf2(narrow.Page(t.Context(), narrow.ByKey())), "a stored key does not fit the type uint8")
}

// A gobCodec is a codec that package table does not know.
type gobCodec[V any] struct{}

func (gobCodec[V]) Append(dst []byte, v V) ([]byte, error) {
	b := bytes.NewBuffer(dst)
	err := gob.NewEncoder(b).Encode(v)
	return b.Bytes(), err
}

func (gobCodec[V]) Decode(b []byte) (v V, err error) {
	err = gob.NewDecoder(bytes.NewReader(b)).Decode(&v)
	return v, err
}

func TestChangedCodecIsNamed(t *testing.T) {
	s := newStore(t, store.Options{})
	put(t, s, User{Name: "ada"})
	openWith := func(codec types.Codec[User]) error {
		return errorOf(table.OpenWith[int64](t.Context(), s, "t", table.Options[User]{Codec: codec}))
	}
	require.NoError(t, openWith(types.Strict[User]{}))
	require.ErrorContains(t, openWith(&types.JSON[User]{}), "stored with the codec msgpack, but this type uses json")
	require.ErrorContains(t, openWith(gobCodec[User]{}), "this type uses table_test.gobCodec")

	// The text "5" is valid MessagePack for 53.
	s = newStore(t, store.Options{})
	put(t, s, int64(5))
	require.ErrorContains(t, openError[*int64](t, s, ""), "stored with the codec plain")
}

func TestFieldsOfAnUnknownCodecAreCompared(t *testing.T) {
	type before = nameAndFax
	type after = nameOnly
	s := newStore(t, store.Options{})
	require.NoError(t, release(t, s, table.Options[before]{Codec: gobCodec[before]{}}).Set(t.Context(), 1, before{"ada", "1815"}))
	_, err := table.OpenWith[int64](t.Context(), s, "t", table.Options[after]{Codec: gobCodec[after]{}})
	require.ErrorContains(t, err, "the field Fax is stored")
}

// A label encodes values that it cannot decode.
type label string

func (l label) MarshalText() ([]byte, error)  { return []byte(l), nil }
func (l *label) UnmarshalText(b []byte) error { return new(netip.Addr).UnmarshalText(b) }

type unknownExtension struct{}

func (unknownExtension) MarshalMsgpack() ([]byte, error) { return []byte("\xd4\x63\x00"), nil }

// A reversed stores its fields in the opposite order.
type reversed struct{ A, B byte }

func (r reversed) MarshalMsgpack() ([]byte, error) { return []byte{0x92, r.B, r.A}, nil }

func (r *reversed) UnmarshalMsgpack(b []byte) error {
	r.B, r.A = b[1], b[2]
	return nil
}

func TestRecordIsDecodedAsItIsEncoded(t *testing.T) {
	type interned struct {
		A string `msgpack:"a,intern"`
		B string `msgpack:"b,intern"`
	}
	requireReadBack(t, reversed{1, 2})
	requireReadBack(t, &reversed{1, 2})
	requireReadBack(t, interned{"hello", "hello"})
}

func requireReadBack[V any](t *testing.T, v V) {
	records := release(t, newStore(t, store.Options{}), table.Options[V]{})
	require.NoError(t, records.Set(t.Context(), 1, v))
	got, _, err := records.Get(t.Context(), 1)
	require.NoError(t, err)
	require.Equal(t, v, got)
}

func TestRecordThatCannotBeReadBackIsRejected(t *testing.T) {
	type host struct{ Label label }
	for _, codec := range []types.Codec[host]{nil, types.JSON[host]{}} {
		hosts := release(t, newStore(t, store.Options{}), table.Options[host]{Codec: codec})
		require.ErrorIs(t, hosts.Set(t.Context(), 1, host{"not an address"}), types.ErrEncode)
		require.Empty(t, keys(t, hosts, hosts.ByKey()))
	}
	values := release(t, newStore(t, store.Options{}), table.Options[[]any]{})
	require.ErrorIs(t, values.Set(t.Context(), 1, []any{unknownExtension{}}), types.ErrEncode)
}

func TestUpdateKeepsNestedFieldsOfALaterRelease(t *testing.T) {
	type older = oldTraveler
	type newer = newTraveler
	for name, codecs := range map[string]struct {
		older types.Codec[older]
		newer types.Codec[newer]
	}{
		"default": {},
		"strict":  {types.Strict[older]{}, types.Strict[newer]{}},
		"JSON":    {types.JSON[older]{}, types.JSON[newer]{}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t, store.Options{Logger: discardLogger})
			earlier := release(t, s, table.Options[older]{Codec: codecs.older})
			later := release(t, s, table.Options[newer]{Codec: codecs.newer})
			require.NoError(t, later.Set(t.Context(), 1, newer{
				"ada", `a "secret"`, &place{"London", "W1"}, []place{{"Turin", "10100"}, {"Paris", "75000"}},
				map[string]place{"work": {"Oxford", "OX1"}, "gone": {"Bath", "BA1"}}, place{},
			}))
			require.NoError(t, earlier.Update(t.Context(), 1, func(o *older) error {
				o.Name = "Ada"
				o.Home.City = "Soho"
				o.Trips = []oldPlace{{"Rome"}, o.Trips[0]}
				delete(o.ByName, "gone")
				return nil
			}))
			require.Equal(t, newer{
				"Ada", `a "secret"`, &place{"Soho", "W1"}, []place{{"Rome", ""}, {"Turin", "10100"}},
				map[string]place{"work": {"Oxford", "OX1"}}, place{},
			}, get(t, later))
		})
	}
}

func TestUpdateKeepsAStructThatSeemsEmpty(t *testing.T) {
	type older = oldTraveler
	type newer = newTraveler
	s := newStore(t, store.Options{Logger: discardLogger})
	later := release(t, s, table.Options[newer]{Codec: types.JSON[newer]{}})
	require.NoError(t, later.Set(t.Context(), 1, newer{Office: place{Zip: "W1"}}))
	earlier := openAccepting(t, s, "t", table.Options[older]{Codec: types.JSON[older]{}})
	require.NoError(t, earlier.Update(t.Context(), 1, func(*older) error { return nil }))
	require.Equal(t, newer{Office: place{Zip: "W1"}}, get(t, later))
}

func TestUpdateErasesAnExcludedField(t *testing.T) {
	type public struct {
		Name  string
		Email string `msgpack:"-" json:"-"`
	}
	for _, isJSON := range []bool{false, true} {
		var before table.Options[User]
		after := table.Options[public]{Accept: "Team Tags"}
		if isJSON {
			before.Codec = types.JSON[User]{}
			after.Codec = types.JSON[public]{}
			after.Accept += " Email"
		}
		s := newStore(t, store.Options{Logger: discardLogger})
		u := release(t, s, before)
		require.NoError(t, u.Set(t.Context(), 1, User{Name: "ada", Email: "secret", Team: "kept"}))
		require.NoError(t, release(t, s, after).Update(t.Context(), 1, func(*public) error { return nil }))
		require.Equal(t, User{Name: "ada", Team: "kept"}, get(t, u))
	}
}

func TestRollbackReadsRenamedFields(t *testing.T) {
	type first = oldProfile
	type second = newProfile
	s, warnings := newLoggedStore(t)
	running := release(t, s, table.Options[first]{})
	require.NoError(t, running.Set(t.Context(), 1, first{Visits: 1}))
	watching := release(t, s, table.Options[first]{})
	later := release(t, s, table.Options[second]{})
	update := func(*table.Table[int64, first]) error {
		return later.Update(t.Context(), 1, func(r *second) error {
			r.Count++
			r.Home.Code = "W1"
			return nil
		})
	}

	want := first{Visits: 2}
	want.Place.Zip = "W1"
	for changes, err := range watching.Changes(t.Context(), update) {
		require.NoError(t, err)
		require.Equal(t, want, *changes[0].New)
		break
	}
	require.Equal(t, want, get(t, running), "a running release must notice the alias")
	require.Equal(t, want, get(t, release(t, s, table.Options[first]{})))
	require.NoError(t, running.Update(t.Context(), 1, func(r *first) error {
		r.Visits -= 2
		return nil
	}))
	require.Zero(t, get(t, later).Count)
	require.Equal(t, "W1", get(t, later).Home.Code)
	require.Empty(t, warnings())
}

func TestOpenOfTheSameTypeWritesNothing(t *testing.T) {
	s := newStore(t, store.Options{})
	fill(t, open(t, s, byEmail), 3)
	before := digest(t, s)
	open(t, s, byEmail)
	require.Equal(t, before, digest(t, s))
}
