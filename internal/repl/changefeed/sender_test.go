package changefeed

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/replicate"
)

// TestSenderBehindTwoRenames checks that a follower does not receive a record of history B under the ID A.
func TestSenderBehindTwoRenames(t *testing.T) {
	eng := engine.New(engine.Options{})
	defer eng.Close()
	feed := New(eng, "A", replicate.Backlog{})
	require.NoError(t, feed.enter(t.Context()))
	s := &sender{feed: feed}
	require.True(t, s.resume(replicate.State{History: "A"}))

	feed.Rename("B", 0)
	feed.Record(engine.Record{Seq: 1, Effects: []byte("x")})
	feed.Rename("C", 1)

	_, renamed, _ := s.read()
	require.True(t, renamed)
	require.Equal(t, "C", s.history)
	records, _, ok := s.read()
	require.True(t, ok)
	require.EqualValues(t, 1, records.last())
}
