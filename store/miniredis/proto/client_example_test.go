package proto

// The examples are inside the package, and import only the standard library. A replace directive changes the import
// paths of this module, and go mod tidy would then fail on a test that imports one of its packages.

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"net"
)

// This example sends a command and compares the raw reply with the expected encoding. In a test, connect to a fake
// with proto.Dial(m.Addr()).
func ExampleClient_Do() {
	conn, server := net.Pipe()
	go func() { // a server that answers one command
		defer func() { _ = server.Close() }()
		if _, err := Read(bufio.NewReader(server)); err == nil {
			_, _ = io.WriteString(server, "*2\r\n$3\r\nred\r\n$5\r\ngreen\r\n")
		}
	}()

	c := NewClient(conn)
	defer func() { _ = c.Close() }()
	reply, err := c.Do("LRANGE", "colors", "0", "-1")
	if err != nil {
		log.Panic(err)
	}
	fmt.Println(reply == Strings("red", "green"))
	fmt.Println(ReadStrings(reply))
	// Output:
	// true
	// [red green] <nil>
}
