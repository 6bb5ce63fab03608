package testenv_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

type heard struct{ log, fatal string }

func (*heard) Helper()                             {}
func (h *heard) Logf(format string, args ...any)   { h.log = fmt.Sprintf(format, args...) }
func (h *heard) Fatalf(format string, args ...any) { h.fatal = fmt.Sprintf(format, args...) }

func TestSeedIsFixedByDefault(t *testing.T) {
	t.Setenv("RESIDE_SEED", "")
	require.Equal(t, uint64(1), testenv.Seed(t))
	first := testenv.Rand(t, 0).Uint64()
	require.Equal(t, first, testenv.Rand(t, 0).Uint64())
	require.NotEqual(t, first, testenv.Rand(t, 1).Uint64())
}

func TestSeedZeroDrawsAndLogsNewSeeds(t *testing.T) {
	t.Setenv("RESIDE_SEED", "0")
	var h heard
	first, second := testenv.Seed(&h), testenv.Seed(&h)
	require.NotEqual(t, first, second)
	require.Equal(t, heard{log: fmt.Sprint("RESIDE_SEED=", second)}, h)
}

func TestASeedIsChosen(t *testing.T) {
	t.Setenv("RESIDE_SEED", "18446744073709551615")
	require.Equal(t, uint64(1<<64-1), testenv.Seed(t))
	require.Equal(t, uint64(7), testenv.SeedOr(t, 7))
}

func TestInvalidSeedFailsTheTest(t *testing.T) {
	t.Setenv("RESIDE_SEED", "-1")
	var h heard
	testenv.Seed(&h)
	require.Contains(t, h.fatal, "RESIDE_SEED is not a valid seed")
}
