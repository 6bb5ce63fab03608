package handles

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/limiter"
	"github.com/residedb/reside/types/lock"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

// exempt lists, by reason, the calls that are not checked.
var exempt = map[string]string{
	"only reads": `types.GetMany types.GetManyWith types.LCS types.Topic.Subscribers types.Topic.Subscribe
		types.Topics.Subscribe cache.Cache.Events cache.Cache.Save table.NewSnapshot table.Table.Changes
		store.Store.View store.Store.Watch store.Store.Events store.Store.EventsWith store.Events.Next
		store.Store.Frequency store.Verify`,
	"changes no data": `store.WithSync store.Store.Backup store.Store.Export store.Store.Save store.Store.Sync
		store.Store.SyncBackup store.Store.WaitDurable store.Store.Replicate store.Store.Promote`,
	"returns a new store": `store.OpenBackend store.OpenBackup store.OpenContext store.OpenPast
		store.OpenReadOnly`,
	"its load is shared, and outlasts the context":    `cache.Cache.GetOrLoad cache.Cache.GetManyOrLoad cache.Cache.Refresh`,
	"the end of its context is how it is stopped":     `queue.Queue.Repeat queue.Queue.Run`,
	"runs in a transaction, as in store.Store.Update": `queue.Tx.AddAfter queue.Tx.AddWith`,
}

// listedCalls returns the calls that reflection cannot derive. Each title begins with the name of the call. A title that
// is only that name replaces the derived call.
func listedCalls() map[string]prepareFunc {
	calls := map[string]prepareFunc{}
	for _, group := range []map[string]prepareFunc{
		typesCalls(), blockedCalls(), transactionCalls(), bulkCalls(), tableCalls(), queueCalls(), lockCalls(),
	} {
		maps.Copy(calls, group)
	}
	return calls
}

// results converts the results of a call that has three.
func results[A, B any](a A, b B, err error) (any, error) { return []any{a, b}, err }

// onKeys returns an atomic call on a store with the list "list", the sorted set "zset" and the JSON number "json".
func onKeys(run func(ctx context.Context, s *store.Store) (any, error)) prepareFunc {
	return func(t *testing.T, s *store.Store) call {
		must(list(s).PushBack(t.Context(), "a", "b"))
		must(zset(s).Add(t.Context(), "a", 1))
		require.NoError(t, types.NewDocument[int](s, "json").Set(t.Context(), 1))
		return call{run: func(ctx context.Context) (any, error) { return run(ctx, s) }}
	}
}

func list(db store.DB) types.List[string] { return types.NewList[string](db, "list") }
func zset(db store.DB) types.ZSet[string] { return types.NewZSet[string](db, "zset") }

func typesCalls() map[string]prepareFunc {
	pairs := []types.Pair[string, int]{{Key: "a", Value: 1}, {Key: "b", Value: 2}}
	return map[string]prepareFunc{
		"types.PopFirst": onKeys(func(ctx context.Context, s *store.Store) (any, error) {
			return results(types.PopFirst(ctx, types.Front, 2, types.NewList[string](s, "missing"), list(s)))
		}),
		"types.PopFirstScored": onKeys(func(ctx context.Context, s *store.Store) (any, error) {
			return results(types.PopFirstScored(ctx, types.Lowest, 2, types.NewZSet[string](s, "missing"), zset(s)))
		}),
		"types.SetMany": onKeys(func(ctx context.Context, s *store.Store) (any, error) {
			return nil, types.SetMany(ctx, s, pairs...)
		}),
		"types.SetManyIfAbsent": onKeys(func(ctx context.Context, s *store.Store) (any, error) {
			return types.SetManyIfAbsent(ctx, s, pairs...)
		}),
		"types.SetManyWith": onKeys(func(ctx context.Context, s *store.Store) (any, error) {
			return nil, types.SetManyWith(ctx, s, types.JSON[int]{}, types.After(time.Hour), pairs...)
		}),
		"types.Document.Add": onKeys(func(ctx context.Context, s *store.Store) (any, error) {
			return types.NewDocument[int](s, "json").Add(ctx, 2)
		}),
		"types.Hash.AddFloat": onKeys(func(ctx context.Context, s *store.Store) (any, error) {
			return types.NewHash[string, float64](s, "hash").AddFloat(ctx, "a", 0.5)
		}),
		"types.Struct.AddFloat": onKeys(func(ctx context.Context, s *store.Store) (any, error) {
			type account struct {
				Balance float64 `redis:"balance"`
			}
			return types.NewStruct[account](s, "hash").AddFloat(ctx, "balance", 0.5)
		}),
		"types.Stream.AddAs": onKeys(func(ctx context.Context, s *store.Store) (any, error) {
			return nil, types.NewStream[string](s, "stream").AddAs(ctx, types.EntryID{Seq: 1}, "a")
		}),
		"types.ConvertMembers": func(t *testing.T, s *store.Store) call {
			must(types.NewSet[struct{ Name string }](s, "set").Add(t.Context(), struct{ Name string }{"a"}))
			return call{run: func(ctx context.Context) (any, error) { return types.ConvertMembers[record](ctx, s, "set") }}
		},
		"types.ConvertMembersCodec": func(t *testing.T, s *store.Store) call {
			must(types.NewSet[string](s, "set").Add(t.Context(), "007"))
			return call{run: func(ctx context.Context) (any, error) {
				return types.ConvertMembersCodec(ctx, s, "set", types.Text[counted]{})
			}}
		},
		"types.List.Remove with two encodings": func(t *testing.T, s *store.Store) call {
			must(types.NewList[struct{ Name string }](s, "list").PushBack(t.Context(), struct{ Name string }{"a"}))
			records := types.NewList[record](s, "list")
			must(records.PushBack(t.Context(), record{Name: "a"}))
			return call{run: func(ctx context.Context) (any, error) { return records.Remove(ctx, 0, record{Name: "a"}) }}
		},
		"types.Set.Remove with a sample": afterMiss(func(ctx context.Context, s *store.Store) (any, error) {
			return types.NewSet[record](s, "set").Remove(ctx, partlyStored...)
		}),
		"types.Hash.Remove with a sample": afterMiss(func(ctx context.Context, s *store.Store) (any, error) {
			return types.NewHash[record, int64](s, "hash").Remove(ctx, partlyStored...)
		}),
		"types.Hash.ExpireFields with a sample": afterMiss(func(ctx context.Context, s *store.Store) (any, error) {
			return types.NewHash[record, int64](s, "hash").ExpireFields(ctx, time.Hour, 0, partlyStored...)
		}),
		"types.Hash.PersistFields with a sample": afterMiss(func(ctx context.Context, s *store.Store) (any, error) {
			return types.NewHash[record, int64](s, "hash").PersistFields(ctx, partlyStored...)
		}),
		"types.Topic.Publish": func(t *testing.T, s *store.Store) call {
			run := func(ctx context.Context) (any, error) { return types.NewTopic[string](s, "topic").Publish(ctx, "a") }
			return call{run: run, data: countMessages(t, s)}
		},
		"cache.Cache.Restore": func(t *testing.T, s *store.Store) call {
			c := must(types.NewCache(s, types.CacheOptions[string, int64]{}))
			var file bytes.Buffer
			require.NoError(t, c.Set(t.Context(), "a", 1, 0))
			must(c.Save(t.Context(), &file))
			c = must(types.NewCache(s, types.CacheOptions[string, int64]{}))
			run := func(ctx context.Context) (any, error) { return c.Restore(ctx, &file, time.Hour) }
			return call{run: run, data: func() any { return len(must(c.GetMany(t.Context(), "a"))) }, kind: batched}
		},
	}
}

var partlyStored = []record{record1, {Name: "missing"}}

// afterMiss returns a call that finds one of partlyStored in the set "set" or the hash "hash". Another type has written
// them, so the call checks a sample of the collection after its command.
func afterMiss(run func(ctx context.Context, s *store.Store) (any, error)) prepareFunc {
	type other record
	return func(t *testing.T, s *store.Store) call {
		hash := types.NewHash[other, int](s, "hash")
		for _, r := range []other{other(record1), other(record2)} {
			must(types.NewSet[other](s, "set").Add(t.Context(), r))
			must(hash.Set(t.Context(), r, 1))
			must(hash.ExpireFields(t.Context(), 24*time.Hour, 0, r))
		}
		return call{run: func(ctx context.Context) (any, error) { return run(ctx, s) }}
	}
}

// countMessages subscribes to the topic "topic", and returns a function that counts its messages.
func countMessages(t *testing.T, s *store.Store) func() any {
	received := make(chan string, 10)
	messages := types.NewTopic[string](s, "topic").Subscribe(t.Context())
	go func() {
		for m, err := range messages {
			if err == nil {
				received <- m
			}
		}
	}()
	return func() any { return len(received) }
}

// blockedCalls returns calls that can block. Most are served by the commit of another goroutine.
func blockedCalls() map[string]prepareFunc {
	served := func(run func(ctx context.Context, s *store.Store) (any, error)) prepareFunc {
		return func(t *testing.T, s *store.Store) call {
			time.AfterFunc(time.Millisecond, func() {
				// The result does not matter, because the write commits with any fault.
				_ = s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
					must(list(tx).PushBack(ctx, "a"))
					return errorOf(zset(tx).Add(ctx, "a", 1))
				})
			})
			return call{run: func(ctx context.Context) (any, error) { return run(ctx, s) }}
		}
	}
	messages := func(retry time.Duration) prepareFunc {
		return func(t *testing.T, s *store.Store) call {
			stream := types.NewStream[string](s, "stream")
			group := stream.Group("group").Retry(retry, 0)
			must(group.Create(t.Context(), types.EntryID{}))
			time.AfterFunc(time.Millisecond, func() { _, _ = stream.Add(t.Context(), "a") })
			return receive(t, group, "a")
		}
	}
	return map[string]prepareFunc{
		"types.List.WaitPopFront blocked": served(func(ctx context.Context, s *store.Store) (any, error) {
			return list(s).WaitPopFront(ctx)
		}),
		"types.List.WaitMove blocked": served(func(ctx context.Context, s *store.Store) (any, error) {
			return list(s).WaitMove(ctx, types.NewList[string](s, "other"), types.Front, types.Back)
		}),
		"types.ZSet.WaitPopMin blocked": served(func(ctx context.Context, s *store.Store) (any, error) {
			return zset(s).WaitPopMin(ctx)
		}),
		"types.WaitPopFirst": served(func(ctx context.Context, s *store.Store) (any, error) {
			return results(types.WaitPopFirst(ctx, types.Front, 2, types.NewList[string](s, "missing"), list(s)))
		}),
		"types.WaitPopFirstScored": served(func(ctx context.Context, s *store.Store) (any, error) {
			return results(types.WaitPopFirstScored(ctx, types.Lowest, 2, types.NewZSet[string](s, "missing"), zset(s)))
		}),
		"types.Group.Messages": func(t *testing.T, s *store.Store) call {
			streamFixture(t, s)
			return receive(t, types.NewStream[string](s, "key").Group("group"), "b")
		},
		"types.Group.Messages that claims": func(t *testing.T, s *store.Store) call {
			streamFixture(t, s)
			time.Sleep(time.Second)
			return receive(t, types.NewStream[string](s, "key").Group("group").Retry(time.Second, 0), "b")
		},
		"types.Group.Messages blocked":            messages(0),
		"types.Group.Messages blocked with Retry": messages(time.Hour),
	}
}

// receive returns a call that takes one message. Its data omit the consumers, because the loop first creates its own.
func receive(t *testing.T, group types.Group[string], consumer string) call {
	run := func(ctx context.Context) (any, error) {
		for m, err := range group.Messages(ctx, consumer) {
			return m.Entry, err
		}
		return nil, io.EOF
	}
	data := func() any {
		var owners []string
		for _, p := range must(group.Pending(t.Context(), types.EntryID{}, types.LastID, 10)) {
			owners = append(owners, p.Consumer)
		}
		return owners
	}
	return call{run: run, data: data}
}

var (
	popScript     = script.New[string](`return redis.call("LPOP", KEYS[1])`)
	publishScript = script.New[int](`return redis.call("PUBLISH", "topic", redis.call("LLEN", KEYS[1]))`)
)

// publishing returns a call that reads the list and publishes a message. It waits for the disk only because it has read
// the write of another call.
func publishing(publish func(context.Context, *store.Store) error) prepareFunc {
	return func(t *testing.T, s *store.Store) call {
		run := func(ctx context.Context) (any, error) {
			go func() { _, _ = list(s).PushBack(t.Context(), "a") }()
			synctest.Wait()
			return nil, publish(ctx, s)
		}
		return call{run: run, data: countMessages(t, s)}
	}
}

func transactionCalls() map[string]prepareFunc {
	move := func(ctx context.Context, tx *store.Tx) error {
		v, _, err := list(tx).PopFront(ctx)
		if err != nil {
			return err
		}
		return errorOf(zset(tx).Add(ctx, v, 2))
	}
	return map[string]prepareFunc{
		"store.Store.Update": onKeys(func(ctx context.Context, s *store.Store) (any, error) {
			return nil, s.Update(ctx, move)
		}),
		"store.Store.Update with WithSync": onKeys(func(ctx context.Context, s *store.Store) (any, error) {
			if bridge.Engine(s).Logging() {
				ctx = store.WithSync(ctx)
			}
			return nil, s.Update(ctx, move)
		}),
		"store.Store.Update that only publishes": publishing(func(ctx context.Context, s *store.Store) error {
			return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
				if _, err := list(tx).Len(ctx); err != nil {
					return err
				}
				return errorOf(types.NewTopic[string](tx, "topic").Publish(ctx, "a"))
			})
		}),
		"script.Script.Run that only publishes": publishing(func(ctx context.Context, s *store.Store) error {
			return errorOf(publishScript.Run(ctx, s, []string{"list"}))
		}),
		"store.Watch.Update": onKeys(func(ctx context.Context, s *store.Store) (any, error) {
			w, err := s.Watch(ctx, "list")
			if err != nil {
				return nil, err
			}
			return nil, w.Update(ctx, move)
		}),
		"script.Script.Run": onKeys(func(ctx context.Context, s *store.Store) (any, error) {
			return popScript.Run(ctx, s, []string{"list"})
		}),
	}
}

// fill stores n keys, and returns a function that counts the keys of s.
func fill(t *testing.T, s *store.Store, n int) (count func() int64) {
	pairs := make([]types.Pair[string, int], n)
	for i := range pairs {
		pairs[i].Key = fmt.Sprint("key", i)
	}
	require.NoError(t, types.SetMany(t.Context(), s, pairs...))
	return func() int64 { return must(s.Len(t.Context())) }
}

// bulkCalls returns the calls on many keys.
func bulkCalls() map[string]prepareFunc {
	// load returns a call that reads a file with eight keys, which export has written. The store has one other key.
	load := func(
		k kind, export func(context.Context, *store.Store, io.Writer) error,
		run func(context.Context, *store.Store, io.Reader) (any, error),
	) prepareFunc {
		return func(t *testing.T, s *store.Store) call {
			count := fill(t, s, 8)
			var file bytes.Buffer
			require.NoError(t, export(t.Context(), s, &file))
			require.NoError(t, s.Flush(t.Context()))
			must(list(s).PushBack(t.Context(), "a"))
			return call{
				run:   func(ctx context.Context) (any, error) { return run(ctx, s, &file) },
				data:  func() any { return count() - 1 },
				kind:  k,
				saves: k == atomicCall,
			}
		}
	}
	backup := func(ctx context.Context, s *store.Store, w io.Writer) error { return errorOf(s.Backup(ctx, w)) }
	export := func(ctx context.Context, s *store.Store, w io.Writer) error {
		return errorOf(s.Export(ctx, w, store.ExportOptions{}))
	}
	importWith := func(o store.ImportOptions) func(context.Context, *store.Store, io.Reader) (any, error) {
		return func(ctx context.Context, s *store.Store, r io.Reader) (any, error) {
			report, err := s.Import(ctx, r, o)
			return report.Added, err
		}
	}
	return map[string]prepareFunc{
		"store.Store.Restore": load(atomicCall, backup, func(ctx context.Context, s *store.Store, r io.Reader) (any, error) {
			return nil, s.Restore(ctx, r)
		}),
		"store.Store.Import":              load(batched, export, importWith(store.ImportOptions{})),
		"store.Store.Import with Replace": load(atomicCall, export, importWith(store.ImportOptions{Replace: true})),
		"store.Store.ImportAOF": func(t *testing.T, s *store.Store) call {
			count := fill(t, s, 1)
			var commands strings.Builder
			for i := range 8 {
				fmt.Fprintf(&commands, "*2\r\n$4\r\nINCR\r\n$1\r\n%d\r\n", i)
			}
			path := filepath.Join(t.TempDir(), "appendonly.aof")
			require.NoError(t, os.WriteFile(path, []byte(commands.String()), 0o600))
			run := func(ctx context.Context) (any, error) {
				report, err := s.ImportAOF(ctx, path, store.AOFOptions{})
				return report.Added, err
			}
			return call{run: run, data: func() any { return count() - 1 }, kind: batched}
		},
		"store.Store.DeletePrefix": func(t *testing.T, s *store.Store) call {
			const keys = 520 // two batches
			count := fill(t, s, keys)
			run := func(ctx context.Context) (any, error) { return s.DeletePrefix(ctx, "key") }
			return call{run: run, data: func() any { return keys - count() }, kind: batched}
		},
		"store.Store.DeleteMatching": func(t *testing.T, s *store.Store) call {
			const keys = 520 // two batches
			count := fill(t, s, keys)
			run := func(ctx context.Context) (any, error) { return s.DeleteMatching(ctx, "key*") }
			return call{run: run, data: func() any { return keys - count() }, kind: batched}
		},
	}
}

func tableCalls() map[string]prepareFunc {
	// open returns a table with n records.
	open := func(t *testing.T, s *store.Store, n int64, indexes ...table.Indexer[record]) *table.Table[int64, record] {
		records := must(table.Open[int64](t.Context(), s, "records", indexes...))
		var rows []types.Pair[int64, record]
		for i := range n {
			rows = append(rows, types.Pair[int64, record]{Key: i, Value: record{fmt.Sprint(i), i}})
		}
		require.NoError(t, records.InsertMany(t.Context(), rows...))
		return records
	}
	entries := func(t *testing.T, s *store.Store) func() any {
		return func() any {
			var n int64
			for _, key := range must(s.Keys(t.Context(), "*")) {
				size, _ := types.NewZSet[string](s, key).Len(t.Context()) // 0 for a hash
				n += size
			}
			return n
		}
	}
	addIndex := func(t *testing.T, s *store.Store) call {
		open(t, s, 3)
		run := func(ctx context.Context) (any, error) {
			return nil, errorOf(table.Open[int64](ctx, s, "records", byName))
		}
		return call{run: run, data: entries(t, s), kind: resumable}
	}
	return map[string]prepareFunc{
		"table.Open": addIndex,
		"table.OpenWith": func(t *testing.T, s *store.Store) call {
			c := addIndex(t, s)
			c.run = func(ctx context.Context) (any, error) {
				return nil, errorOf(table.OpenWith[int64](ctx, s, "records", table.Options[record]{}, byName))
			}
			return c
		},
		"table.Table.DropIndex": func(t *testing.T, s *store.Store) call {
			open(t, s, 3, byName)
			records := must(table.Open[int64, record](t.Context(), s, "records"))
			run := func(ctx context.Context) (any, error) { return records.DropIndex(ctx, "name") }
			return call{run: run, data: entries(t, s), kind: resumable}
		},
		"table.Migrate": func(t *testing.T, s *store.Store) call {
			from := open(t, s, 3)
			to := must(table.Open[int64, string](t.Context(), s, "names"))
			convert := func(key int64, r record) (int64, string, error) { return key, r.Name, nil }
			run := func(ctx context.Context) (any, error) { return nil, table.Migrate(ctx, to, from, convert) }
			return call{run: run, data: func() any { return must(to.Len(t.Context())) }, kind: resumable}
		},
		"table.Table.RemoveRange": func(t *testing.T, s *store.Store) call {
			const size = 260 // two batches
			records := open(t, s, size)
			run := func(ctx context.Context) (any, error) { return records.RemoveRange(ctx, records.ByKey()) }
			return call{run: run, data: func() any { return size - must(records.Len(t.Context())) }, kind: batched}
		},
		"table.Table.ReserveIDs": func(t *testing.T, s *store.Store) call {
			records := open(t, s, 1)
			return call{
				run:  func(ctx context.Context) (any, error) { return nil, records.ReserveIDs(ctx, 100) },
				data: func() any { return must(records.Add(t.Context(), func(int64) record { return record1 })) },
			}
		},
		"table.Table.Insert while a unique index is behind": func(t *testing.T, s *store.Store) call {
			unique := table.NewIndex("name", func(r record) string { return r.Name }).Unique()
			records := open(t, s, 1, unique)
			withoutIndex := must(table.Open[int64, record](t.Context(), s, "records"))
			require.NoError(t, withoutIndex.Set(t.Context(), 1, record1))
			run := func(ctx context.Context) (any, error) { return nil, records.Insert(ctx, 2, record2) }
			return call{run: run, data: func() any { return must(records.Len(t.Context())) }}
		},
	}
}

func queueCalls() map[string]prepareFunc {
	onQueue := func(k kind, create func(t *testing.T, s *store.Store, q *queue.Queue[string]) call) prepareFunc {
		return func(t *testing.T, s *store.Store) call {
			q := queue.New[string](s, "jobs", queue.Options{OnError: func(error) {}})
			c := create(t, s, q)
			c.kind = k
			if c.data == nil {
				c.data = countsOf(t, q)
			}
			return c
		}
	}
	ready := func(t *testing.T, q *queue.Queue[string]) int64 { return must(q.Stats(t.Context())).Ready }
	addMany := func(options func(string) queue.JobOptions, values ...string) prepareFunc {
		return onQueue(batched, func(t *testing.T, _ *store.Store, q *queue.Queue[string]) call {
			run := func(ctx context.Context) (any, error) {
				ids, err := q.AddMany(ctx, values, options)
				return len(ids), err
			}
			return call{run: run, data: func() any { return ready(t, q) }}
		})
	}
	unique := func(v string) queue.JobOptions { return queue.JobOptions{UniqueID: v} }
	return map[string]prepareFunc{
		"queue.Queue.AddMany":                 addMany(nil, make([]string, 501)...),
		"queue.Queue.AddMany with unique IDs": addMany(unique, "a", "b"),
		"queue.Queue.AddWith a unique ID": onQueue(atomicCall, func(_ *testing.T, _ *store.Store, q *queue.Queue[string]) call {
			return call{run: func(ctx context.Context) (any, error) { return q.AddWith(ctx, "a", unique("a")) }}
		}),
		"queue.Tx.Add": onQueue(atomicCall, func(_ *testing.T, s *store.Store, q *queue.Queue[string]) call {
			add := func(ctx context.Context, tx *store.Tx) error { return errorOf(q.In(tx).Add(ctx, "a")) }
			return call{run: func(ctx context.Context) (any, error) { return nil, s.Update(ctx, add) }}
		}),
		"queue.Queue.Resume": onQueue(atomicCall, func(t *testing.T, _ *store.Store, q *queue.Queue[string]) call {
			require.NoError(t, q.Pause(t.Context()))
			return call{run: func(ctx context.Context) (any, error) { return nil, q.Resume(ctx) }}
		}),
		"queue.Queue.CancelAll": onQueue(batched, func(t *testing.T, _ *store.Store, q *queue.Queue[string]) call {
			must(q.AddMany(t.Context(), []string{"a", "b"}, nil))
			run := func(ctx context.Context) (any, error) { return q.CancelAll(ctx, nil) }
			return call{run: run, data: func() any { return 2 - ready(t, q) }}
		}),
		"queue.Queue.RequeueAll": onQueue(batched, func(t *testing.T, _ *store.Store, q *queue.Queue[string]) call {
			must(q.AddMany(t.Context(), []string{"a", "b"}, nil))
			bury(t, q)
			run := func(ctx context.Context) (any, error) { return q.RequeueAll(ctx, nil) }
			return call{run: run, data: func() any { return ready(t, q) }}
		}),
	}
}

// lockCalls returns the calls of locks and the waits of limiters.
func lockCalls() map[string]prepareFunc {
	onLock := func(k kind, create func(t *testing.T, l *lock.Lock) runFunc) prepareFunc {
		return func(t *testing.T, s *store.Store) call {
			run := create(t, lock.New(s, "lock", lock.Options{TTL: time.Hour}))
			return call{run: run, data: func() any { return must(s.Exists(t.Context(), "lock")) }, kind: k}
		}
	}
	waitFor := func(wait func(context.Context, *limiter.Limiter) error) prepareFunc {
		return func(t *testing.T, s *store.Store) call {
			f := limiterFixture(t, s)
			run := func(ctx context.Context) (any, error) { return nil, wait(ctx, f.receiver.(*limiter.Limiter)) }
			return call{run: run, data: f.data, kind: undoing}
		}
	}
	return map[string]prepareFunc{
		"lock.Lock.Try": onLock(undoing, func(_ *testing.T, l *lock.Lock) runFunc {
			return func(ctx context.Context) (any, error) { return results(l.Try(ctx)) }
		}),
		"lock.Lock.Wait": onLock(undoing, func(t *testing.T, l *lock.Lock) runFunc {
			holder := must(l.Wait(t.Context()))
			time.AfterFunc(time.Millisecond, func() { _ = holder.Release(t.Context()) })
			return func(ctx context.Context) (any, error) { return l.Wait(ctx) }
		}),
		"lock.Lock.Do": onLock(undoing, func(_ *testing.T, l *lock.Lock) runFunc {
			return func(ctx context.Context) (any, error) {
				return nil, l.Do(ctx, func(ctx context.Context, _ int64) error { return ctx.Err() })
			}
		}),
		"lock.Lease.Release": onLock(insisting, func(t *testing.T, l *lock.Lock) runFunc {
			lease := must(l.Wait(t.Context()))
			return func(ctx context.Context) (any, error) { return nil, lease.Release(ctx) }
		}),
		"lock.Lease.Release after the context has ended": onLock(insisting, func(t *testing.T, l *lock.Lock) runFunc {
			lease := must(l.Wait(t.Context()))
			return func(ctx context.Context) (any, error) {
				ctx, cancel := context.WithCancel(ctx)
				cancel()
				return nil, lease.Release(ctx)
			}
		}),
		"limiter.Limiter.Wait":  waitFor(func(ctx context.Context, l *limiter.Limiter) error { return l.Wait(ctx, "a") }),
		"limiter.Limiter.WaitN": waitFor(func(ctx context.Context, l *limiter.Limiter) error { return l.WaitN(ctx, "a", 2) }),
	}
}
