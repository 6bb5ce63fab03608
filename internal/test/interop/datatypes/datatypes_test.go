package datatypes

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/dump"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/storetest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/debug"
	"github.com/residedb/reside/store/miniredis"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/resp"
)

// TestEveryType takes each data type through each feature. It gets the types from the engine, so a new one fails
// until it has a sample and all features handle it.
func TestEveryType(t *testing.T) {
	features := []struct {
		name string
		test func(*testing.T, value)
		code string // where a new type needs code
	}{
		{"log and snapshot", testDirectory, "the type's file in internal/engine"},
		{"backup", testBackup, "the type's file in internal/engine"},
		{"follower", testFollower, "the type's file in internal/engine"},
		{"RDB file", testRDB, "internal/persist/rdbfile/types.go"},
		{"DUMP payload", testPayload, "internal/persist/rdbfile/types.go"},
		{"JSON file", testJSONFile, "valueOf and putValue in internal/cli/dump"},
		{"replica", testReplica, "the RDB test, then encoders.go and replace.go in internal/repl/propagate"},
		{"debug page", testDebugPage, "copyValue and length in store/debug"},
		{"fake", testFake, "store/redistest/dump.go"},
		{"miniredis", testMiniredis, "the RDB test, then store/miniredis/dump.go"},
		{"remote transaction", testRemoteTx, "describeLua, newPart and kindOf in store/remote/internal/txn"},
		{"wrong type", testWrongType, "internal/engine/errors.go and internal/command/key_error.go"},
		{"test helpers", testHelpers, "oracle.Contents and storetest.ValueOf in internal/test"},
	}
	for _, name := range engine.KindNames() {
		typ := store.Type(name)
		sample, ok := samples[typ]
		require.True(t, ok, "type %s needs a sample in samples_test.go", name)

		// Large values have other encodings, and remote transactions do not download them at once.
		for _, elements := range []int{3, 3000} {
			for _, feature := range features {
				t.Run(fmt.Sprintf("%s/%d/%s", name, elements, feature.name), func(t *testing.T) {
					t.Parallel()
					t.Log("see", feature.code)

					// A panic must not hide the failures of the other features.
					require.NotPanics(t, func() { feature.test(t, value{sample, typ, elements}) })
				})
			}
		}
	}
}

// A value describes the contents of key.
type value struct {
	sample
	typ      store.Type
	elements int
}

const elementPrefix = "sample-item-"

// put stores the value in s, with a TTL, and returns s.
func (v value) put(t *testing.T, s *store.Store) *store.Store {
	for i := range v.elements {
		require.NoError(t, v.add(t.Context(), s, elementPrefix+strconv.Itoa(i)))
	}
	require.Equal(t, v.typ, must(s.Type(t.Context(), key)))
	require.True(t, must(s.Expire(t.Context(), key, 24*time.Hour)))
	return s
}

func closeLater(t *testing.T, s *store.Store) *store.Store {
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func newStore(t *testing.T) *store.Store { return closeLater(t, store.New(store.Options{})) }

// newFake returns a fake whose clock stands still, so that TTLs and stream IDs are reproducible.
func newFake(t *testing.T) *redistest.Server {
	clock := redistest.NewClock(time.Unix(2e9, 0))
	return redistest.New(t, redistest.Options{Store: store.Options{Clock: clock}})
}

// serve starts a server for s and returns its address.
func serve(t *testing.T, s *store.Store) string {
	server := resp.NewServer(s, resp.Options{})
	listener := must(resp.Listen("127.0.0.1:0"))
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return listener.Addr().String()
}

func digest(t *testing.T, s *store.Store) string { return must(s.Digest(t.Context())) }

func payload(t *testing.T, s *store.Store) []byte {
	b, found, err := s.DumpKey(t.Context(), key)
	require.NoError(t, err)
	require.True(t, found)
	return b
}

func testDirectory(t *testing.T, v value) {
	for _, noLog := range []bool{false, true} {
		dir := t.TempDir()
		opts := store.Options{Durability: store.Durability{NoLog: noLog}}
		s := v.put(t, must(store.Open(dir, opts)))
		require.True(t, must(s.Copy(t.Context(), key, "copy")))
		want := digest(t, s)
		require.NoError(t, s.Close())

		s = closeLater(t, must(store.Open(dir, opts)))
		require.Equal(t, want, digest(t, s))
		require.Equal(t, noLog, s.Recovered().Log.Records == 0, "the data must come from the log if there is one")
	}
}

func testBackup(t *testing.T, v value) {
	src, dst := v.put(t, newStore(t)), newStore(t)
	var file bytes.Buffer
	must(src.Backup(t.Context(), &file))
	require.NoError(t, dst.Restore(t.Context(), &file))
	require.Equal(t, digest(t, src), digest(t, dst))
}

func testFollower(t *testing.T, v value) {
	src := v.put(t, newStore(t))
	dst := closeLater(t, store.New(store.Options{Follower: true}))
	ended := make(chan error, 1)
	go func() { ended <- src.Replicate(t.Context(), dst.Follower(), replicate.Options{}) }()
	compare := func() {
		settled := func() bool { return len(ended) > 0 || dst.Position() == src.Position() }
		require.Eventually(t, settled, testenv.HangTimeout, time.Millisecond)
		if len(ended) > 0 {
			t.Fatal("replication ended:", <-ended)
		}
		require.Equal(t, digest(t, src), digest(t, dst))
	}
	compare()
	v.change(t, src)
	compare()
}

// change records the effects that create a value, add to one and replace a whole one.
func (v value) change(t *testing.T, s *store.Store) {
	require.NoError(t, v.add(t.Context(), s.Select(1), "first"))
	require.NoError(t, v.add(t.Context(), s, "another"))
	require.True(t, must(s.Copy(t.Context(), key, "copy")))
}

func testRDB(t *testing.T, v value) {
	src, dst := v.put(t, newStore(t)), newStore(t)
	selection := store.Selection{Types: []store.Type{v.typ}}
	var file bytes.Buffer
	require.NoError(t, errorOf(src.Export(t.Context(), &file, store.ExportOptions{Selection: selection})))
	require.NoError(t, errorOf(dst.Import(t.Context(), &file, store.ImportOptions{Selection: selection})))
	require.Equal(t, digest(t, src), digest(t, dst))
}

func testPayload(t *testing.T, v value) {
	src, dst := v.put(t, newStore(t)), newStore(t)
	must(src.Persist(t.Context(), key)) // a payload has no TTL
	require.NoError(t, dst.RestoreKey(t.Context(), key, payload(t, src), store.RestoreOptions{}))
	require.Equal(t, digest(t, src), digest(t, dst))
}

func testJSONFile(t *testing.T, v value) {
	src, dst := v.put(t, newStore(t)), newStore(t)
	var backup bytes.Buffer
	must(src.Backup(t.Context(), &backup))
	path := filepath.Join(t.TempDir(), "data")
	require.NoError(t, os.WriteFile(path, backup.Bytes(), 0o600))

	tool := dump.Options{Console: &console.Console{Out: io.Discard, Err: io.Discard}, Type: string(v.typ)}
	require.NoError(t, tool.Check())
	require.NoError(t, tool.Convert(t.Context(), path, path+".jsonl"))
	require.NoError(t, tool.Read(t.Context(), dst, path+".jsonl"))
	require.Equal(t, digest(t, src), digest(t, dst))
}

func testReplica(t *testing.T, v value) {
	testRDB(t, v) // without RDB support, the replica would retry until the test times out

	src, dst := v.put(t, newStore(t)), newStore(t)
	addr := serve(t, src)
	primary, replica := oracle.NodeAt(t, addr), oracle.NodeAt(t, serve(t, dst))
	primary.Must("CONFIG SET repl-diskless-sync-delay 0")
	replica.Follow(addr)
	replica.CatchUp(primary)
	require.Equal(t, digest(t, src), digest(t, dst))

	v.change(t, src)
	replica.CatchUp(primary)
	require.Equal(t, digest(t, src), digest(t, dst))
	require.Equal(t, 1, primary.Number("sync_full"), "the changes must arrive as commands")
}

func testDebugPage(t *testing.T, v value) {
	handler := debug.NewHandler(v.put(t, newStore(t)), debug.Options{ShowKeys: true, ShowValues: true, Unprotected: true})
	defer func() { require.NoError(t, handler.Close()) }()
	get := func(query string) string {
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/?"+query, nil))
		require.Equal(t, http.StatusOK, response.Code, query)
		return response.Body.String()
	}
	id := "id=" + strconv.FormatUint(engine.HashString(key), 16)
	require.Contains(t, get("page=keys&type="+url.QueryEscape(string(v.typ))), id)
	v.requireShown(t, get("page=key&"+id))
}

func (v value) requireShown(t *testing.T, display string) {
	pattern := cmp.Or(v.shown, elementPrefix)
	require.True(t, must(regexp.MatchString(pattern, display)), "the display of the value must match %q", pattern)
}

func testFake(t *testing.T, v value) {
	src, dst := newFake(t), newFake(t)
	want := digest(t, v.put(t, src.Store()))
	dst.Load(t, redistest.Dump(src.Store()))
	require.Equal(t, want, digest(t, dst.Store()))

	fork := src.Fork(t).Store()
	require.Equal(t, want, digest(t, fork))
	require.NoError(t, v.add(t.Context(), fork, "another"))
	require.NotEqual(t, want, digest(t, fork))
	require.Equal(t, want, digest(t, src.Store()), "a fork must not change its parent")
}

func testMiniredis(t *testing.T, v value) {
	fake := miniredis.RunT(t)
	oracle.NodeAt(t, fake.Addr()).Must("RESTORE", key, "0", string(payload(t, v.put(t, newStore(t)))))
	v.requireShown(t, fake.Dump())
}

func testRemoteTx(t *testing.T, v value) {
	server := newFake(t)
	v.put(t, server.Store())
	client := closeLater(t, remote.New(remote.Options{Addresses: []string{server.Addr()}}))
	local := v.put(t, newFake(t).Store())

	// Each transaction reads its own write. The first is rolled back.
	for _, result := range []error{errors.New("roll back"), nil} {
		var sizes [2]int64
		for i, s := range []*store.Store{local, client} {
			err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				// The write makes a remote transaction answer from its own copy or placeholder.
				require.NoError(t, errorOf(tx.Persist(ctx, key)))
				require.Equal(t, v.typ, must(tx.Type(ctx, key)))
				require.NoError(t, v.add(ctx, tx, "another"))
				sizes[i] = must(v.size(ctx, tx))
				return result
			})
			require.ErrorIs(t, err, result)
		}
		require.Equal(t, sizes[0], sizes[1])
		require.Equal(t, digest(t, local), digest(t, server.Store()))
	}
}

func testWrongType(t *testing.T, v value) {
	s := newStore(t)
	client := closeLater(t, remote.New(remote.Options{Addresses: []string{serve(t, s)}}))
	other := samples[store.ListType]
	if v.typ == store.ListType {
		other = samples[store.SetType]
	}
	require.NoError(t, other.add(t.Context(), s, "first"))

	for _, db := range []*store.Store{s, client} {
		err := v.add(t.Context(), db, "another")
		require.ErrorIs(t, err, store.ErrWrongType)
		require.ErrorContains(t, err, v.noun)
	}
}

// testHelpers checks that the functions with which other tests compare stores notice a change of the value.
func testHelpers(t *testing.T, v value) {
	s := v.put(t, newStore(t))
	client := must(oracle.Dial(serve(t, s), 2))
	defer client.Close()
	contents := oracle.Contents(t, client)
	text := storetest.ValueOf(t.Context(), s, key)

	require.NoError(t, v.add(t.Context(), s, "another"))
	require.NotEqual(t, contents, oracle.Contents(t, client))
	require.NotEqual(t, text, storetest.ValueOf(t.Context(), s, key))
}
