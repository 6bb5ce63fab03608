package storetest

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// An account is a stored value, and a laterAccount is the same in a later release of the program.
type (
	account struct {
		Balance int `redis:"balance"`
	}
	laterAccount struct {
		Balance int    `redis:"balance"`
		Owner   string `redis:"owner"`
	}
)

func deposit(a *account) error {
	a.Balance++
	return nil
}

// An updated is a string, a hash field or a Struct, which is written as a laterAccount and updated as an account.
type updated struct {
	set    func(context.Context, store.DB, laterAccount) error
	get    func(context.Context) (laterAccount, bool, error)
	update func(context.Context, store.DB, func(*account) error) error

	ignoresOwner bool // a write of that field is no conflict
}

const updatedKey = "{k}updated"

func updatedString(s *store.Store, later types.Codec[laterAccount], earlier types.Codec[account]) updated {
	h := types.NewStringCodec(s, updatedKey, later)
	return updated{
		set: func(ctx context.Context, db store.DB, a laterAccount) error { return h.In(db).Set(ctx, a) },
		get: h.Get,
		update: func(ctx context.Context, db store.DB, change func(*account) error) error {
			return types.NewStringCodec(db, updatedKey, earlier).Update(ctx, change)
		},
	}
}

func updatedField(s *store.Store, later types.Codec[laterAccount], earlier types.Codec[account]) updated {
	h := types.NewHashCodec[string](s, updatedKey, nil, later)
	return updated{
		set: func(ctx context.Context, db store.DB, a laterAccount) error {
			_, err := h.In(db).Set(ctx, "f", a)
			return err
		},
		get: func(ctx context.Context) (laterAccount, bool, error) { return h.Get(ctx, "f") },
		update: func(ctx context.Context, db store.DB, change func(*account) error) error {
			return types.NewHashCodec[string](db, updatedKey, nil, earlier).Update(ctx, "f", change)
		},
	}
}

func updatedStruct(s *store.Store) updated {
	h := types.NewStruct[laterAccount](s, updatedKey)
	return updated{
		set: func(ctx context.Context, db store.DB, a laterAccount) error { return h.In(db).Set(ctx, a) },
		get: h.Get,
		update: func(ctx context.Context, db store.DB, change func(*account) error) error {
			return types.NewStruct[account](db, updatedKey).Update(ctx, change)
		},
		ignoresOwner: true,
	}
}

// CheckUpdates checks the Update methods of String, Hash and Struct on s, outside and inside transactions.
func CheckUpdates(t *testing.T, s *store.Store) {
	for name, u := range map[string]updated{
		"String":    updatedString(s, nil, nil),
		"Struct":    updatedStruct(s),
		"Hash JSON": updatedField(s, types.JSON[laterAccount]{}, types.JSON[account]{}),
	} {
		t.Run("Update of "+name, func(t *testing.T) {
			must(s.Delete(t.Context(), updatedKey))
			require.ErrorIs(t, u.update(t.Context(), s, deposit), store.ErrNoSuchKey)
			u.checkFailures(t, s)
			u.checkWrites(t, s)
			u.checkConcurrent(t, s)
		})
	}
}

// checkFailures checks the calls that must write nothing.
func (u updated) checkFailures(t *testing.T, s *store.Store) {
	ctx := t.Context()
	stored := laterAccount{1, "Ada"}
	require.NoError(t, u.set(ctx, s, stored))

	errOwn := errors.New("own error")
	require.Same(t, errOwn, u.update(ctx, s, func(a *account) error {
		a.Balance++
		return errOwn
	}))
	require.Panics(t, func() { _ = u.update(ctx, s, func(*account) error { panic("own panic") }) })
	require.ErrorIs(t, u.update(ctx, s, nil), store.ErrOptions)

	canceled, cancel := context.WithCancel(ctx)
	defer cancel()
	require.ErrorIs(t, u.update(canceled, s, func(a *account) error {
		cancel()
		return deposit(a)
	}), context.Canceled)

	require.ErrorIs(t, s.View(ctx, func(ctx context.Context, tx *store.Tx) error {
		return u.update(ctx, tx, func(*account) error { return errOwn })
	}), store.ErrReadOnly)
	require.ErrorIs(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		return u.update(ctx, tx, func(*account) error { return u.set(ctx, tx, laterAccount{}) })
	}), store.ErrChanged)
	require.Equal(t, stored, value(u.get(ctx)))

	require.ErrorIs(t, u.update(ctx, s, func(*account) error {
		_, err := s.Delete(ctx, updatedKey)
		return err
	}), store.ErrNoSuchKey)
}

// checkWrites checks that updates keep unknown fields and the TTL, and notice a change of an unknown field.
func (u updated) checkWrites(t *testing.T, s *store.Store) {
	ctx := t.Context()
	require.NoError(t, u.set(ctx, s, laterAccount{1, "Ada"}))
	runs := 0
	require.NoError(t, u.update(ctx, s, func(a *account) error {
		runs++
		if runs == 1 {
			require.NoError(t, u.set(ctx, s, laterAccount{1, "Bob"}))
			must(s.Expire(ctx, updatedKey, time.Hour))
		}
		return deposit(a)
	}))
	if u.ignoresOwner {
		require.Equal(t, 1, runs)
	} else {
		require.Equal(t, 2, runs)
	}
	require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		return errors.Join(u.update(ctx, tx, deposit), u.update(ctx, tx, deposit))
	}))
	require.Equal(t, laterAccount{4, "Bob"}, value(u.get(ctx)))
	require.Greater(t, value(s.TTL(ctx, updatedKey)), time.Minute)
}

func (u updated) checkConcurrent(t *testing.T, s *store.Store) {
	const goroutines, each = 16, 3
	ctx := t.Context()
	require.NoError(t, u.set(ctx, s, laterAccount{0, "Ada"}))
	var wg sync.WaitGroup
	for range goroutines {
		wg.Go(func() {
			for range each {
				if err := u.update(ctx, s, deposit); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	require.Equal(t, laterAccount{goroutines * each, "Ada"}, value(u.get(ctx)))
}
