package s3_test

import (
	"context"
	"fmt"
	"log"

	"github.com/residedb/reside/persist/s3"
)

// This example lists the snapshots of a backup on a local server. For Amazon S3, the zero Options usually suffice.
func Example() {
	b, err := s3.Open("s3://backups/app", s3.Options{
		Endpoint:  "http://localhost:8333",
		AccessKey: "example",
		SecretKey: "example-secret",
	})
	if err != nil {
		log.Fatal(err)
	}
	for name, err := range b.List(context.Background(), "snapshots/", "") {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(name)
	}
}

// Open checks the URL and the options, but sends no request.
func ExampleOpen() {
	_, err := s3.Open("https://backups.example.com/app", s3.Options{})
	fmt.Println(err)
	// Output: s3: the URL must be like s3://bucket/prefix; set a server's URL as the endpoint
}
