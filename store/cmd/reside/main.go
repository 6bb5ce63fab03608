// Command reside serves a store to Redis clients, and inspects, converts and repairs the data files of Reside and
// Redis. "reside help" lists its commands; README.md is the manual.
package main

import (
	"os"

	"github.com/residedb/reside/internal/cli/app"
)

func main() { os.Exit(app.Main("reside", nil)) }
