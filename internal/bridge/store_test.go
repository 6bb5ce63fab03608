package bridge_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// Package psync asks for the replication state while it holds all stripes.
func TestReplicationIsCreatedInTransaction(t *testing.T) {
	s := store.New(store.Options{Follower: true})
	tx := bridge.Engine(s).Begin(engine.Plan{AllKeys: true})
	node := bridge.Replication(s)
	tx.End()
	require.Same(t, node, bridge.Replication(s.Select(1)))
	require.NoError(t, s.Close())
}
