package miniredis

// The examples are inside the package, and import only the standard library. A replace directive changes the import
// paths of this module, and go mod tidy would then fail on a test that imports one of its packages.

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"time"
)

// This example lets a client set a key with a TTL, inspects the key, and makes it expire without sleeping. In a test,
// call miniredis.RunT(t), which also closes the fake, and pass m.Addr() to your Redis client.
func ExampleRun() {
	m, err := Run()
	if err != nil {
		log.Panic(err)
	}
	defer m.Close()

	client, err := net.Dial("tcp", m.Addr())
	if err != nil {
		log.Panic(err)
	}
	defer func() { _ = client.Close() }()
	if _, err := fmt.Fprint(client, "SET name Ada EX 60\r\n"); err != nil {
		log.Panic(err)
	}
	reply, err := bufio.NewReader(client).ReadString('\n')
	if err != nil {
		log.Panic(err)
	}
	fmt.Printf("%q\n", reply)

	fmt.Println(m.Get("name"))
	fmt.Println(m.TTL("name"))
	m.FastForward(time.Minute)
	fmt.Println(m.Exists("name"))
	// Output:
	// "+OK\r\n"
	// Ada <nil>
	// 1m0s
	// false
}
