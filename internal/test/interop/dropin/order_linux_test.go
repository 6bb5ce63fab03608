//go:build !portable

package dropin

import (
	"net"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/miniredis"
	"github.com/residedb/reside/store/miniredis/proto"
)

// TestPublishFollowsSubscribe does not await the reply to SUBSCRIBE, as go-redis does not.
func TestPublishFollowsSubscribe(t *testing.T) {
	m := miniredis.RunT(t)
	subscriber, err := net.Dial("tcp", m.Addr())
	require.NoError(t, err)
	defer func() { _ = subscriber.Close() }()
	require.NoError(t, proto.Write(subscriber, []string{"PING"}))
	_, err = subscriber.Read(make([]byte, 16))
	require.NoError(t, err)
	c, err := proto.Dial(m.Addr())
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	for i := range 300 {
		channel := strconv.Itoa(i)
		require.NoError(t, proto.Write(subscriber, []string{"SUBSCRIBE", channel}))
		client{c, t}.do("PUBLISH "+channel+" hello", proto.Int(1))
	}
}
