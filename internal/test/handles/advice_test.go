package handles

import (
	"context"
	"io"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

const adviceToLeave = "make it outside the transaction"

// TestStoreMethodsThatTxLacksAdviseToLeaveIt checks that ErrInTx recommends a method of Tx only if that exists.
func TestStoreMethodsThatTxLacksAdviseToLeaveIt(t *testing.T) {
	for m := range reflect.TypeFor[*store.Store]().Methods() {
		takesContext := m.Type.NumIn() > 1 && m.Type.In(1) == reflect.TypeFor[context.Context]()
		nested := m.Name == "Update" || m.Name == "View" // their remedy is to use the transaction that is running
		if !takesContext || nested {
			continue
		}
		synctest.Test(t, func(t *testing.T) {
			s := openStorage(t, storage{}, nil)
			f := storeFixture(t, s)
			f.values = append(f.values, io.Discard)
			err := errorInTx(t, s, func(ctx context.Context, _ *store.Tx) error { return errorOf(f.callOf(t, m, 0).run(ctx)) })
			_, txHasMethod := reflect.TypeFor[*store.Tx]().MethodByName(m.Name)
			require.Equal(t, !txHasMethod, strings.Contains(err.Error(), adviceToLeave), "%s: %v", m.Name, err)
		})
	}
}

func TestCallsThatCannotJoinTxAdviseToLeaveIt(t *testing.T) {
	s := openStorage(t, storage{}, nil)
	records := must(table.Open[int64, record](t.Context(), s, "records"))
	names := must(table.Open[int64, string](t.Context(), s, "names"))
	watch := must(s.Watch(t.Context(), "key"))
	defer watch.Close()
	subscribe := func(ctx context.Context, db store.DB) error {
		for _, err := range types.NewTopic[string](db, "topic").Subscribe(ctx) {
			return err
		}
		return nil
	}
	for name, run := range map[string]store.TxFunc{
		"Watch.Update":       func(ctx context.Context, _ *store.Tx) error { return watch.Update(ctx, pushInTx) },
		"Subscribe":          func(ctx context.Context, _ *store.Tx) error { return subscribe(ctx, s) },
		"Subscribe after In": func(ctx context.Context, tx *store.Tx) error { return subscribe(ctx, tx) },
		"table.Open": func(ctx context.Context, _ *store.Tx) error {
			return errorOf(table.Open[int64, record](ctx, s, "records"))
		},
		"table.NewSnapshot": func(ctx context.Context, _ *store.Tx) error { return errorOf(table.NewSnapshot(ctx, records)) },
		"table.Migrate": func(ctx context.Context, _ *store.Tx) error {
			return table.Migrate(ctx, names, records, func(key int64, r record) (int64, string, error) { return key, r.Name, nil })
		},
		"Table.Changes": func(ctx context.Context, _ *store.Tx) error {
			for _, err := range records.Changes(ctx, nil) {
				return err
			}
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) { require.ErrorContains(t, errorInTx(t, s, run), adviceToLeave) })
	}
}

// errorInTx returns the error of run in a transaction, which must match ErrInTx.
func errorInTx(t *testing.T, s *store.Store, run store.TxFunc) error {
	err := s.Update(t.Context(), run)
	require.ErrorIs(t, err, store.ErrInTx)
	return err
}
