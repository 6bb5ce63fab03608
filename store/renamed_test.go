package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFormerNamesMatchTheErrorsOfCalls(t *testing.T) {
	ctx, s := t.Context(), New(Options{})
	defer func() { require.NoError(t, s.Close()) }()
	require.ErrorIs(t, s.Save(ctx), ErrNoPlace)
	_, err := OpenPlaces(ctx, Options{})
	require.ErrorIs(t, err, ErrOptions)
	require.Equal(t, KeptStatus{}, s.KeptStatus())
	require.Equal(t,
		[]error{ErrKeyExists, ErrKeyNotReplicated, ErrPartialReplica, ErrInvalidLocation, ErrBackupTooNew},
		[]error{ErrKeyTaken, ErrOutside, ErrPart, ErrPlace, ErrTooLate})
}
