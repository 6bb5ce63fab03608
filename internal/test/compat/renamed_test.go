package compat

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
)

func TestFormerNamesMatchTheErrorsOfCalls(t *testing.T) {
	ctx, s := t.Context(), store.New(store.Options{})
	defer func() { require.NoError(t, s.Close()) }()
	require.ErrorIs(t, s.Save(ctx), store.ErrNoPlace)
	_, err := store.OpenPlaces(ctx, store.Options{})
	require.ErrorIs(t, err, store.ErrOptions)
	require.Equal(t, store.KeptStatus{}, s.KeptStatus())
	require.Equal(t,
		[]error{store.ErrKeyExists, store.ErrKeyNotReplicated, store.ErrPartialReplica, store.ErrInvalidLocation, store.ErrBackupTooNew},
		[]error{store.ErrKeyTaken, store.ErrOutside, store.ErrPart, store.ErrPlace, store.ErrTooLate})
}
