package resp_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

// This example serves a store to a Redis client, which increments a counter that the program has set. To serve on a
// fixed port, use ListenAndServe.
func ExampleServer_Serve() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()
	if err := types.NewCounter(s, "visits").Set(ctx, 41); err != nil {
		fmt.Println(err)
		return
	}

	l, err := resp.Listen(":0") // any free port, on loopback
	if err != nil {
		fmt.Println(err)
		return
	}
	server, ended := resp.NewServer(s, resp.Options{}), make(chan error)
	go func() { ended <- server.Serve(l) }()

	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = client.Close() }()
	if _, err := fmt.Fprint(client, "INCR visits\r\n"); err != nil {
		fmt.Println(err)
		return
	}
	reply, err := bufio.NewReader(client).ReadString('\n')
	fmt.Printf("%q %v\n", reply, err)

	fmt.Println(server.Shutdown(ctx), errors.Is(<-ended, resp.ErrServerClosed))
	// Output:
	// ":42\r\n" <nil>
	// <nil> true
}
