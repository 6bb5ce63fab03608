package store_test

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

func TestInvalidOptionsFailEveryCall(t *testing.T) {
	for name, o := range map[string]store.Options{
		"Durability":      {Durability: store.Durability{Sync: store.SyncAlways}},
		"Databases":       {Databases: -1},
		"MaxMemory":       {MaxMemory: -1},
		"MaxScriptMemory": {MaxScriptMemory: -1},
		"MaxTableHistory": {MaxTableHistory: -1},
		"Eviction":        {Eviction: 200},
		"Backlog":         {Backlog: replicate.Backlog{Lag: -1}},
	} {
		s := store.New(o)
		err := types.NewCounter(s, "n").Set(t.Context(), 1)
		require.ErrorIs(t, err, store.ErrOptions, name)
		require.ErrorContains(t, err, name)
		_, _, err = types.NewCounter(s.Select(1), "n").Get(t.Context())
		require.ErrorIs(t, err, store.ErrOptions, name)
		require.NoError(t, s.Close())

		_, err = store.OpenPast(t.Context(), nil, store.Point{Position: 1}, o)
		require.ErrorIs(t, err, store.ErrOptions, name)
		_, err = store.OpenBackup(t.Context(), bucket.Dir(t.TempDir()), store.Point{}, o)
		require.ErrorIs(t, err, store.ErrOptions, name)
	}
}

func TestOpenRejectsDurabilityThatItCannotGive(t *testing.T) {
	snapshots, log := new(persist.MemorySnapshots), new(persist.MemoryLog)
	for name, d := range map[string]store.Durability{
		"NoLog":         {NoLog: true, Sync: store.SyncAlways},
		"Sync":          {Sync: 9},
		"GrowthBytes":   {GrowthBytes: -1},
		"Save":          {Save: []store.SaveRule{{After: -time.Second}}},
		"no bucket":     {Backup: store.Backup{Retention: time.Hour}},
		"KeepSnapshots": {Snapshots: snapshots, KeepSnapshots: 2},
		"Repair":        {Log: log, Repair: true},
		"ImportFrom":    {Log: log, ImportFrom: store.RedisData("dump.rdb")},
	} {
		dir := filepath.Join(t.TempDir(), "data")
		_, err := store.Open(dir, store.Options{Durability: d})
		require.ErrorIs(t, err, store.ErrOptions, name)
		require.ErrorContains(t, err, name)
		_, err = os.Stat(dir)
		require.ErrorIs(t, err, os.ErrNotExist, name)
	}
	for name, d := range map[string]store.Durability{
		"persist nothing": {Log: log, NoLog: true},
		"Save":            {Log: log, Save: store.DefaultSave()},
		"SyncAlways":      {Snapshots: snapshots, Sync: store.SyncAlways},
		"LockTimeout":     {Snapshots: snapshots, Log: log, LockTimeout: time.Second},
	} {
		_, err := store.OpenBackend(t.Context(), store.Options{Durability: d})
		require.ErrorIs(t, err, store.ErrOptions, name)
		require.ErrorContains(t, err, name)
	}
}

// syncedWrites has a write with store.WithSync for each way in which a store runs one.
var syncedWrites = map[string]func(context.Context, *store.Store) error{
	"fast path": func(ctx context.Context, s *store.Store) error {
		return types.NewString[string](s, "k").Set(store.WithSync(ctx), "v")
	},
	"several keys": func(ctx context.Context, s *store.Store) error {
		return types.SetMany(store.WithSync(ctx), s, types.Pair[string, string]{Key: "k", Value: "v"})
	},
	"command": func(ctx context.Context, s *store.Store) error {
		_, err := s.Copy(store.WithSync(ctx), "k", "copy")
		return err
	},
	"script": func(ctx context.Context, s *store.Store) error {
		_, err := script.New[int](`return redis.call("APPEND", KEYS[1], "x")`).Run(store.WithSync(ctx), s, []string{"k"})
		return err
	},
	"transaction": func(ctx context.Context, s *store.Store) error {
		return s.Update(store.WithSync(ctx), func(ctx context.Context, tx *store.Tx) error {
			return types.NewString[string](tx, "k").Set(ctx, "v")
		})
	},
	"call in a transaction": func(ctx context.Context, s *store.Store) error {
		return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			return types.NewString[string](tx, "k").Set(store.WithSync(ctx), "v")
		})
	},
}

func TestWithSyncSyncsOrFails(t *testing.T) {
	logged := open(t, t.TempDir(), store.Durability{Sync: store.SyncNever})
	defer func() { require.NoError(t, logged.Close()) }()
	unlogged := open(t, t.TempDir(), store.Durability{NoLog: true})
	defer func() { require.NoError(t, unlogged.Close()) }()
	inMemory := newStore(t)
	for _, s := range []*store.Store{logged, unlogged, inMemory} {
		put(t, s, "k")
	}
	for name, write := range syncedWrites {
		require.NoError(t, write(t.Context(), logged), name)
		require.Equal(t, logged.Position(), logged.PersistenceStatus().Durable, name)
		require.ErrorIs(t, write(t.Context(), unlogged), store.ErrNoBackend, name)
		require.NoError(t, write(t.Context(), inMemory), name)
	}
	require.EqualValues(t, 1, unlogged.Position())
	_, _, err := types.NewString[string](unlogged, "k").Get(store.WithSync(t.Context()))
	require.NoError(t, err)
}

func TestOptionsEmbedDurability(t *testing.T) {
	short := store.Options{MaxMemory: 1, Sync: store.SyncAlways, Backup: store.Backup{TakeOver: true}}

	var decoded store.Options
	nested := `{"MaxMemory": 1, "durability": {"Sync": "always", "Backup": {"TakeOver": true}}}`
	require.NoError(t, json.Unmarshal([]byte(nested), &decoded))
	require.Equal(t, short, decoded)

	s := store.New(short)
	require.ErrorContains(t, types.NewCounter(s, "n").Set(t.Context(), 1), "remove Options.Sync")
	require.NoError(t, s.Close())

	// A promoted method, such as String or UnmarshalJSON, would print or decode only a part of the options.
	require.Zero(t, reflect.TypeFor[*store.Durability]().NumMethod())
	for field := range reflect.TypeFor[store.Durability]().Fields() {
		promoted, _ := reflect.TypeFor[store.Options]().FieldByName(field.Name)
		require.Len(t, promoted.Index, 2, "no field of Options hides Durability.%s", field.Name)
	}
}
