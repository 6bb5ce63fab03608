package standin_test

import (
	"bufio"
	"fmt"
	"log"
	"sync"

	"github.com/residedb/reside/store/redistest/standin"
)

// This example shows how package miniredis assembles a fake: a Backend holds the keys, direct calls change them, and
// a Server serves them to clients. Tests should use package miniredis or redistest instead.
func Example() {
	backend := standin.NewBackend(new(sync.Mutex))
	err := backend.Direct(func(do standin.Do) {
		fmt.Println(do("SET", "visits", "41"))
	})
	if err != nil {
		log.Panic(err)
	}

	server := standin.NewServer(backend, nil, nil)
	defer server.Close()
	client := standin.Dial(server)
	defer func() { _ = client.Close() }()
	if _, err := fmt.Fprint(client, "INCR visits\r\n"); err != nil {
		log.Panic(err)
	}
	fmt.Println(standin.ParseReply(bufio.NewReader(client)))
	// Output:
	// OK <nil>
	// 42 <nil>
}
