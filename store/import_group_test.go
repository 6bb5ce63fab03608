package store_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// putGrouped gives the keys of tables and queues their declared types, with value as their only element.
func putGrouped(t *testing.T, s *store.Store, value string, names ...string) {
	t.Helper()
	ctx := t.Context()
	for _, name := range names {
		var err error
		switch name[strings.LastIndexByte(name, ':')+1:] {
		case "ready":
			_, err = types.NewList[string](s, name).PushBack(ctx, value)
		case "records", "meta", "deadmeta":
			_, err = types.NewHash[string, int](s, name).Set(ctx, value, 1)
		case "order", "scheduled", "dead":
			_, err = types.NewZSet[string](s, name).Add(ctx, value, 0)
		default:
			err = types.NewString[string](s, name).Set(ctx, value)
		}
		require.NoError(t, err)
	}
}

// origins returns the sorted keys of s, each followed by "old" or "new" as in its value.
func origins(t *testing.T, s *store.Store) (all []string) {
	t.Helper()
	for name, err := range s.Scan(t.Context(), store.ScanOptions{}) {
		require.NoError(t, err)
		payload, _, err := s.DumpKey(t.Context(), name)
		require.NoError(t, err)
		if bytes.Contains(payload, []byte("new")) {
			all = append(all, name+" new")
		} else {
			all = append(all, name+" old")
		}
	}
	slices.Sort(all)
	return all
}

func emptyStore(t *testing.T, o store.Options) *store.Store {
	s := store.New(o)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func TestImportTreatsGroupsAsOneValue(t *testing.T) {
	const q = "shop:queue:{mail}:"
	from := emptyStore(t, store.Options{})
	putGrouped(t, from, "new", q+"ready", q+"meta", "reside:table:{t}:records")
	file, _ := exportRDB(t, from, store.ExportOptions{})

	for name, c := range map[string]struct {
		o     store.ImportOptions
		want  []string
		kept  int64
		warns bool
	}{
		"overwrite": {want: []string{"reside:table:{t}:records new", q + "dead old", q + "leases old", q + "meta new", q + "ready new"}},
		"keep": {
			o:    store.ImportOptions{KeepExisting: true},
			want: []string{"reside:table:{t}:order old", q + "dead old", q + "leases old", q + "scheduled old"},
			kept: 3,
		},
		"whole selection": {
			o:    store.ImportOptions{Selection: store.Selection{Match: "shop:*"}},
			want: []string{"reside:table:{t}:order old", q + "dead old", q + "leases old", q + "meta new", q + "ready new"},
		},
		"partial selection": {
			o:     store.ImportOptions{Selection: store.Selection{Types: []store.Type{store.ListType}}},
			want:  []string{"reside:table:{t}:order old", q + "dead old", q + "leases old", q + "scheduled old"},
			kept:  1,
			warns: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var log oracle.LogBuffer
			s := emptyStore(t, store.Options{Logger: log.Logger()})
			// The string named leases lacks the queue's type for that name, so it is the program's own.
			putGrouped(t, s, "old", q+"scheduled", q+"dead", q+"leases", "reside:table:{t}:order")
			report, err := s.Import(t.Context(), bytes.NewReader(file), c.o)
			require.NoError(t, err)
			require.Equal(t, c.want, origins(t, s))
			require.Equal(t, c.kept, report.Kept)

			require.NoError(t, s.Close())
			require.Equal(t, c.warns, strings.Contains(log.String(), "only a part of a table or a queue"))
		})
	}
}

// TestInterruptedImportLeavesGroupsWhole stops each import at another transaction, by letting the store fill up.
func TestInterruptedImportLeavesGroupsWhole(t *testing.T) {
	groups := func(i int) [][]string {
		table := fmt.Sprintf("reside:table:{%d}:", i)
		queue := fmt.Sprintf("queue:{%d}:", i)
		return [][]string{{table + "records", table + "order"}, {queue + "ready", queue + "meta", queue + "dead"}}
	}
	const n = 50
	from := emptyStore(t, store.Options{})
	for i := range n {
		putGrouped(t, from, strings.Repeat("new", 1000), slices.Concat(groups(i)...)...)
	}
	file, _ := exportRDB(t, from, store.ExportOptions{})

	for limit := int64(50_000); limit < 500_000; limit += 100_000 {
		s := emptyStore(t, store.Options{MaxMemory: limit, Logger: new(oracle.LogBuffer).Logger()})
		putGrouped(t, s, "old", "other")
		_, err := s.Import(t.Context(), bytes.NewReader(file), store.ImportOptions{})
		require.ErrorIs(t, err, store.ErrNoMemory)
		require.Greater(t, len(origins(t, s)), 1, "expected the import to have begun")

		for i := range n {
			for _, group := range groups(i) {
				found, err := s.Exists(t.Context(), group...)
				require.NoError(t, err)
				require.Contains(t, []int{0, len(group)}, int(found), group)
			}
		}
	}
}

func TestImportNeverLowersFencingCounter(t *testing.T) {
	const ahead, behind = "reside:lock:{1}:token", "reside:lock:{2}:token"
	from := emptyStore(t, store.Options{})
	putGrouped(t, from, "1800000000000005", ahead, behind)
	file, _ := exportRDB(t, from, store.ExportOptions{})

	s := emptyStore(t, store.Options{})
	putGrouped(t, s, "1800000000000006", ahead)
	putGrouped(t, s, "1800000000000004", behind)
	_, err := s.Import(t.Context(), bytes.NewReader(file), store.ImportOptions{})
	require.NoError(t, err)
	for name, want := range map[string]string{ahead: "1800000000000006", behind: "1800000000000005"} {
		got, _, err := types.NewString[string](s, name).Get(t.Context())
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestImportRejectsTableAboveMemoryLimit(t *testing.T) {
	from := emptyStore(t, store.Options{})
	putGrouped(t, from, strings.Repeat("new", 20_000), "reside:table:{t}:records", "reside:table:{t}:order")
	file, _ := exportRDB(t, from, store.ExportOptions{})

	s := emptyStore(t, store.Options{MaxMemory: 100_000, Eviction: store.AllKeysLRU})
	putGrouped(t, s, "old", "other")
	_, err := s.Import(t.Context(), bytes.NewReader(file), store.ImportOptions{})
	require.ErrorIs(t, err, store.ErrNoMemory)
	require.Equal(t, []string{"other old"}, origins(t, s))
}

// cancelAtWrite is a context that is canceled once a store has passed a position.
type cancelAtWrite struct {
	context.Context
	s        *store.Store
	position int64
}

func (c cancelAtWrite) Err() error {
	if c.s.Position() > c.position {
		return context.Canceled
	}
	return nil
}

func TestImportStopsBetweenBatchesWhenCanceled(t *testing.T) {
	file, exported := exportRDB(t, filled(t), store.ExportOptions{})
	s := emptyStore(t, store.Options{})
	putGrouped(t, s, "old", "other")
	_, err := s.Import(cancelAtWrite{t.Context(), s, s.Position()}, bytes.NewReader(file), store.ImportOptions{})
	require.ErrorIs(t, err, context.Canceled)
	require.Less(t, len(origins(t, s)), int(exported.Keys)/2)
}
