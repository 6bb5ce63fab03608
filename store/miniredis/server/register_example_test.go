package server

// The examples are inside the package, and import only the standard library. A replace directive changes the import
// paths of this module, and go mod tidy would then fail on a test that imports one of its packages.

import (
	"bufio"
	"fmt"
	"log"
	"net"
)

// This example serves a custom command. To add one to a fake, call Register on the result of its Server method.
func ExampleNewServer() {
	s, err := NewServer("127.0.0.1:0") // any free port
	if err != nil {
		log.Panic(err)
	}
	defer s.Close()
	err = s.Register("GREET", func(c *Peer, cmd string, args []string) {
		if len(args) != 1 {
			c.WriteError("ERR wrong number of arguments for " + cmd)
			return
		}
		c.WriteBulk("Hello, " + args[0])
	})
	if err != nil {
		log.Panic(err)
	}

	client, err := net.Dial("tcp", s.Addr().String())
	if err != nil {
		log.Panic(err)
	}
	defer func() { _ = client.Close() }()
	if _, err := fmt.Fprint(client, "*2\r\n$5\r\nGREET\r\n$3\r\nAda\r\n"); err != nil {
		log.Panic(err)
	}
	fmt.Println(ParseReply(bufio.NewReader(client)))
	// Output: Hello, Ada <nil>
}
