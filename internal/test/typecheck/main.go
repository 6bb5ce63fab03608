// Typecheck type-checks Reside's packages from source, which takes seconds where compiling them takes minutes.
//
// Usage:
//
//	typecheck PACKAGES...
//
// The packages are patterns for go list.
package main

import (
	"log"
	"os"
)

const module = "github.com/residedb/reside"

func main() {
	log.SetFlags(0)
	log.SetPrefix("typecheck: ")
	if err := check(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}
