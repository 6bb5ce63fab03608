package protocol

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestClusterID(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	previous := Cluster{ID: 0xffff_ffff_0000_0003, Founders: []NodeID{1, 2, 3, 4, 5, 6, 7, 8, 9}} // an odd ID
	require.Zero(t, previous.Source())

	for source := range NodeID(MaxCopies + 1) {
		c := Cluster{Founders: previous.Founders}
		c.SetNewID(random, time.Unix(int64(source), 0), source)
		require.NotZero(t, c.ID)
		require.Equal(t, source, c.Source())
		require.True(t, previous.Before(&c))
		require.False(t, c.Before(&previous))
		previous = c
	}
}
