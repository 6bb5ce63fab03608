package protected_test

import (
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine/protected"
)

func TestCutStaged(t *testing.T) {
	const records = "reside:table:{orders}:records"
	staged := records + protected.StagedMarker + rand.Text()
	for _, name := range []string{staged, staged + "{12}", staged + "1890"} {
		key, ok := protected.CutStaged(name)
		require.True(t, ok, name)
		require.Equal(t, records, key)
		require.Nil(t, protected.GroupOf([]byte(name)))
	}
	for _, name := range []string{records, records + protected.StagedMarker + "mine", staged + ":more", staged + "{}", staged + "{1"} {
		_, ok := protected.CutStaged(name)
		require.False(t, ok, name)
	}
}
