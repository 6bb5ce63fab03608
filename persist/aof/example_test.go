package aof_test

import (
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"

	"github.com/residedb/reside/persist/aof"
)

// This example lists the commands of an append-only file whose server was killed in the middle of a write. To load
// the file into a store instead, call Store.ImportAOF.
func ExampleOpen() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	path := filepath.Join(dir, "appendonly.aof")
	const content = "*3\r\n$3\r\nSET\r\n$6\r\nvisits\r\n$2\r\n41\r\n" +
		"*2\r\n$4\r\nINCR\r\n$6\r\nvisits\r\n" +
		"*2\r\n$4\r\nIN"
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		log.Panic(err)
	}

	r, err := aof.Open(path, aof.Options{})
	if err != nil {
		log.Panic(err)
	}
	defer func() { _ = r.Close() }()
	// If the file starts with an RDB snapshot, as it does after a rewrite, that must be read first.
	for preamble := r.Preamble(); preamble != nil; {
		if _, err := preamble.Next(); err == io.EOF {
			break
		} else if err != nil {
			log.Panic(err)
		}
	}
	for {
		commands, err := r.Next() // one command, or those of one transaction
		if err == io.EOF {
			break
		}
		if err != nil {
			log.Panic(err)
		}
		for _, c := range commands {
			fmt.Printf("offset %d: %s\n", c.Offset, c.Args)
		}
	}
	if tail := r.Report().Cut; tail != nil {
		fmt.Printf("offset %d: ignored %d bytes\n", tail.Offset, tail.Bytes)
	}
	// Output:
	// offset 0: [SET visits 41]
	// offset 33: [INCR visits]
	// offset 59: ignored 10 bytes
}
