package compat

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
)

// This file continues aliases_test.go. 342697c6 added no aliases or members, only values of aliased types. The file is
// never changed to fit a later version.

func TestNamesOfRedis8Values(t *testing.T) {
	require.Equal(t, "allkeys-lrm", store.AllKeysLRM.String())
	require.Equal(t, "volatile-lrm", store.VolatileLRM.String())
	require.Equal(t, "overwritten", store.EventOverwritten.String())
	require.Equal(t, "type_changed", store.EventTypeChanged.String())
}
