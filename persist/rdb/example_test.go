package rdb_test

import (
	"fmt"
	"log"

	"github.com/residedb/reside/persist/rdb"
)

// This example decodes the serialized form of a key, as Redis's DUMP command returns it.
func ExampleReadPayload() {
	// The reply to DUMP colors, after RPUSH colors red green. Store.DumpKey returns this format too.
	payload := []byte("\x12\x01\x02\x13\x13\x00\x00\x00\x02\x00\x83red\x04\x85green\x06\xff" +
		"\n\x00\x8b\x93\x1c\xe8\xc0\xc3\x8bS")

	v, err := rdb.ReadPayload(payload)
	if err != nil {
		log.Panic(err)
	}
	fmt.Printf("%s %s\n", v.Kind, v.Elements)
	// Output: list [red green]
}
