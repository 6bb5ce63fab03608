package user

import (
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/proto"
	"github.com/alicebob/miniredis/v2/server"
)

func TestUser(t *testing.T) {
	m := miniredis.RunT(t)
	var s *server.Server = m.Server()
	s.Register("MINE", func(c *server.Peer, _ string, _ []string) {
		s.Dispatch(c, []string{"BITFIELD", "k", "SET", "u8", "0", "65"}) // not supported by miniredis
	})
	c, err := proto.Dial(m.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.Do("MINE")
	m.CheckGet(t, "k", "A")
}
