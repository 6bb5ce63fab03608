// Command reside-s3 is the program reside with support for continuous backups in S3-compatible storage. The commands
// past, log and verify, and the directive backup-to, also accept a URL of the form s3://bucket/prefix. The credentials
// and the endpoint come from the environment and AWS's shared files, as package s3 describes.
// store/cmd/reside/README.md is the manual.
package main

import (
	"os"

	"github.com/residedb/reside/internal/cli/app"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/s3"
)

func main() { os.Exit(app.Main("reside-s3", open)) }

func open(url string) (persist.Bucket, error) { return s3.Open(url, s3.Options{}) }
