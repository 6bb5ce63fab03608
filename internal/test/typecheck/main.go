// Typecheck type-checks Reside's packages from source, which takes seconds where compiling them takes minutes. It can
// also list their exported API, or compare it with an earlier list.
//
// Usage:
//
//	typecheck [-api | -missing FILE] PACKAGES...
//
// The packages are patterns for go list. Without a flag, typecheck only reports errors. With -api, it prints one line
// for each feature of the public packages, in the manner of Go's api/go1.txt:
//
//	pkg store, func New(Options) *Store
//	pkg store, type Options struct, MaxMemory int64
//	pkg types, method (*Cache[$0, $1]) Close() error
//
// With -missing, it prints the lines of FILE that no longer hold. Compatible changes only add lines, with rare
// exceptions such as a relaxed constraint. The lines depend on neither the Go version nor the host.
package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"strings"
)

const module = "github.com/residedb/reside"

func main() {
	log.SetFlags(0)
	log.SetPrefix("typecheck: ")
	api := flag.Bool("api", false, "print the exported API")
	file := flag.String("missing", "", "print the lines of this `file` that the exported API lacks")
	flag.Parse()

	checkBodies := !*api && *file == ""
	packages, err := load(flag.Args(), checkBodies)
	if err != nil {
		log.Fatal(err)
	}

	var lines []string
	switch {
	case *api:
		lines = features(packages, nil)
	case *file != "":
		text, err := os.ReadFile(*file)
		if err != nil {
			log.Fatal(err)
		}
		released := strings.Split(strings.TrimSpace(string(text)), "\n")
		lines = missing(packages, released)
	}
	for _, line := range lines {
		fmt.Println(line)
	}
}
