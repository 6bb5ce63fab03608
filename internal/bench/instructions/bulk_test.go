package instructions

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/lock"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

// A bulkCall is a call on many elements, or on a large one. Unless its name says otherwise, it reads or writes 100.
type bulkCall struct {
	name    string
	ceiling int // as in call
	run     func() error
}

// An event is an entry of a stream, a job or a document.
type event struct {
	User   int64
	Action string
	Path   string
	At     time.Time
	Amount float64
}

// bulkData has the handles of the bulk calls.
type bulkData struct {
	names      []string
	pairs      []types.Pair[string, string]
	events     []event
	hash, long types.Hash[string, string]
	list       types.List[string]
	set, other types.Set[string]
	zset       types.ZSet[string]
	stream     types.Stream[event]
	document   types.Document[[]event]
}

func newBulkData(ctx context.Context, s *store.Store) (*bulkData, error) {
	d := &bulkData{
		hash:     types.NewHash[string, string](s, "hash"),
		long:     types.NewHash[string, string](s, "long"),
		list:     types.NewList[string](s, "list"),
		set:      types.NewSet[string](s, "set"),
		other:    types.NewSet[string](s, "other"),
		zset:     types.NewZSet[string](s, "zset"),
		stream:   types.NewStream[event](s, "stream"),
		document: types.NewDocument[[]event](s, "document"),
	}
	const value = "a value of 24 characters"
	name := func(i int) string { return fmt.Sprintf("member:%08x", uint32(i)*2654435761) }
	var err error
	for i := range 100 {
		e := event{int64(i), "checkout", "/shop/cart/12345", time.Unix(1.8e9, 123456).UTC(), 19.99}
		d.names = append(d.names, name(i))
		d.pairs = append(d.pairs, types.Pair[string, string]{Key: name(i), Value: value})
		d.events = append(d.events, e)
		err = errors.Join(err,
			errorOf(d.hash.Set(ctx, name(i), value)),
			errorOf(d.list.PushBack(ctx, value)),
			errorOf(d.set.Add(ctx, name(i))),
			errorOf(d.other.Add(ctx, name(i+50))),
			errorOf(d.zset.Add(ctx, name(i), 1.5*float64(i))),
			errorOf(d.stream.Add(ctx, e)))
	}
	for i := range 1000 {
		err = errors.Join(err, errorOf(d.long.Set(ctx, name(i), value)))
	}
	return d, errors.Join(err,
		types.SetMany(ctx, s, d.pairs...),
		types.NewString[string](s, "large").Set(ctx, strings.Repeat("x", 10_000)),
		d.document.Set(ctx, d.events[:3]))
}

func errorOf[T any](_ T, err error) error { return err }

func drain[T any](all iter.Seq2[T, error]) error {
	for _, err := range all {
		if err != nil {
			return err
		}
	}
	return nil
}

// oldSnapshot returns a table of 3,000 records as it was before 3,000 further insertions.
func oldSnapshot(ctx context.Context, s *store.Store) (*table.Table[int, account], error) {
	const n = 3000
	accounts, err := table.Open[int, account](ctx, s, "accounts")
	if err != nil {
		return nil, err
	}
	var snapshot *table.Snapshot
	for key := range 2 * n {
		if key == n {
			if snapshot, err = table.NewSnapshot(ctx, accounts); err != nil {
				return nil, err
			}
		}
		if err := accounts.Insert(ctx, key, account{"ada@example.com", key}); err != nil {
			return nil, err
		}
	}
	return accounts.At(snapshot), nil
}

// pushCapped pushes each value, and trims the list to as many elements as there are values.
func pushCapped(ctx context.Context, l types.List[string], values []string) error {
	for _, v := range values {
		if _, err := l.PushBack(ctx, v); err != nil {
			return err
		}
		if err := l.Trim(ctx, -int64(len(values)), -1); err != nil {
			return err
		}
	}
	return nil
}

// passMessages adds the events to a stream, and lets a consumer receive and acknowledge them.
func passMessages(ctx context.Context, stream types.Stream[event], events []event) error {
	for _, e := range events {
		if _, err := stream.Add(ctx, e); err != nil {
			return err
		}
	}
	left := len(events)
	for m, err := range stream.Group("group").Retry(time.Minute, 5).Messages(ctx, "consumer") {
		if err == nil {
			_, err = m.Ack(ctx)
		}
		left--
		if err != nil || left == 0 {
			return err
		}
	}
	return nil
}

// lockEach acquires and releases a lock for each name.
func lockEach(ctx context.Context, s *store.Store, names []string) error {
	for _, name := range names {
		err := lock.New(s, "lock:"+name, lock.Options{}).Do(ctx, func(context.Context, int64) error { return nil })
		if err != nil {
			return err
		}
	}
	return nil
}

// pipeline returns a function that sends 16 copies of a command to srv, and reads the replies.
func pipeline(ctx context.Context, srv *resp.Server, command string) func() error {
	words := strings.Fields(command)
	request := fmt.Appendf(nil, "*%d\r\n", len(words))
	for _, word := range words {
		request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(word), word)
	}
	request = append(bytes.Repeat(request, 16), "*1\r\n$4\r\nPING\r\n"...)
	replies := make([]byte, 512<<10)
	conn, dialErr := srv.Dial(ctx, "", "")

	return func() error {
		if dialErr != nil {
			return dialErr
		}
		if _, err := conn.Write(request); err != nil {
			return err
		}
		for size := 0; !bytes.HasSuffix(replies[:size], []byte("+PONG\r\n")); {
			n, err := conn.Read(replies[size:])
			if err != nil {
				return err
			}
			size += n
		}
		if replies[0] == '-' {
			return fmt.Errorf("%s has failed: %.100q", words[0], replies)
		}
		return nil
	}
}

func bulkCalls(ctx context.Context, s *store.Store, srv *resp.Server) ([]bulkCall, error) {
	d, err := newBulkData(ctx, s)
	if err != nil {
		return nil, err
	}
	old, err := oldSnapshot(ctx, s)
	if err != nil {
		return nil, err
	}
	jobs := queue.New[event](s, "jobs", queue.Options{})
	messages := types.NewStream[event](s, "messages")
	if _, err := messages.Group("group").Create(ctx, types.EntryID{}); err != nil {
		return nil, err
	}

	return []bulkCall{
		{"get many", 60_600, func() error { return errorOf(types.GetMany[string](ctx, s, d.names...)) }},
		{"set many", 153_000, func() error { return types.SetMany(ctx, s, d.pairs...) }},
		{"hash entries", 49_600, func() error { return errorOf(d.hash.Entries(ctx)) }},
		{"hash all of 1,000", 971_000, func() error { return drain(d.long.All(ctx)) }},
		{"list range", 12_100, func() error { return errorOf(d.list.Range(ctx, 0, -1)) }},
		{"set union", 65_500, func() error { return errorOf(d.set.Union(ctx, d.other)) }},
		{"set inter", 42_800, func() error { return errorOf(d.set.Inter(ctx, d.other)) }},
		{"stream range", 444_000, func() error { return errorOf(d.stream.Range(ctx, types.EntryID{}, types.LastID, 100)) }},
		{"document get, 3 structs", 42_500, func() error {
			_, _, err := d.document.Get(ctx)
			return err
		}},
		{"document set, 3 structs", 56_100, func() error { return d.document.Set(ctx, d.events[:3]) }},
		{"queue add many", 691_000, func() error { return errorOf(jobs.AddMany(ctx, d.events, nil)) }},
		{"list push and trim", 220_000, func() error { return pushCapped(ctx, d.list, d.names) }},
		{"stream add, read and acknowledge", 2_850_000, func() error { return passMessages(ctx, messages, d.events) }},
		{"lock and release", 2_880_000, func() error { return lockEach(ctx, s, d.names) }},
		{"table values of 3,000 in a snapshot", 10_400_000, func() error { return errorOf(old.Values(ctx, old.ByKey())) }},
		{"table count of 20 in a snapshot", 23_600, func() error { return errorOf(old.Count(ctx, old.ByKey().Below(20))) }},
		{"16 LRANGE", 336_000, pipeline(ctx, srv, "LRANGE list 0 -1")},
		{"16 HGETALL", 782_000, pipeline(ctx, srv, "HGETALL hash")},
		{"16 ZRANGE", 1_280_000, pipeline(ctx, srv, "ZRANGE zset 0 -1 WITHSCORES")},
		{"16 XRANGE", 4_950_000, pipeline(ctx, srv, "XRANGE stream - +")},
		{"16 MGET", 1_940_000, pipeline(ctx, srv, "MGET "+strings.Join(d.names, " "))},
		{"16 GET of 10 KB", 133_000, pipeline(ctx, srv, "GET large")},
	}, nil
}

// runBulkCall fills a store, and then makes the named call n times, after a first call that fills pools and indexes.
func runBulkCall(name string, n int) error {
	s := store.New(store.Options{})
	all, err := bulkCalls(context.Background(), s, resp.NewServer(s, resp.Options{}))
	if err != nil {
		return err
	}
	selected := all[slices.IndexFunc(all, func(c bulkCall) bool { return c.name == name })]
	for range 1 + n {
		if err := selected.run(); err != nil {
			return err
		}
	}
	return nil
}

func TestInstructionsPerBulkCall(t *testing.T) {
	if *valgrind == "" || runtime.GOARCH != "amd64" {
		t.Skip("needs -valgrind, on amd64")
	}
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	srv := resp.NewServer(s, resp.Options{})
	defer func() { _ = srv.Close() }()
	all, err := bulkCalls(t.Context(), s, srv)
	require.NoError(t, err)

	for _, c := range all {
		t.Run(c.name, func(t *testing.T) {
			n := 200_000_000 / c.ceiling // so that the variation of the setup does not matter
			checkCeiling(t, "-bulk="+c.name, n, count(t, "-bulk="+c.name, 0), c.ceiling)
		})
	}
}
