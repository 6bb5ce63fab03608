package command

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine/runner"
)

// TestSharedReadCommands checks that only commands that read a collection without changing it take a shared lock.
func TestSharedReadCommands(t *testing.T) {
	require.True(t, HGet.Base().needs.Has(runner.SharedRead))
	require.True(t, SIsMember.Base().needs.Has(runner.SharedRead))
	require.True(t, ZScore.Base().needs.Has(runner.SharedRead))
	require.True(t, LRange.Base().needs.Has(runner.SharedRead))
	require.False(t, Get.Base().needs.Has(runner.SharedRead), "GET must not take a shared lock: only collection reads do")
	require.False(t, HSet.Base().needs.Has(runner.SharedRead), "a write command must not take a shared lock")
}
