// Command run runs one load of package peak, and then copies /proc/self/status to its standard output.
//
//	run LOAD DIRECTORY
package main

import (
	"log"
	"os"
	"slices"

	"github.com/residedb/reside/internal/bench/peak"
)

func main() {
	loads := peak.Loads()
	i := slices.IndexFunc(loads, func(l peak.Load) bool { return len(os.Args) == 3 && l.Name == os.Args[1] })
	if i < 0 {
		log.Fatal("usage: run LOAD DIRECTORY")
	}
	s := loads[i].Run(os.Args[2])

	// The peak that wait4 reports would include that of the parent, which may have run other measurements.
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		log.Fatal(err)
	}
	if _, err := os.Stdout.Write(status); err != nil {
		log.Fatal(err)
	}
	if err := s.Close(); err != nil {
		log.Fatal(err)
	}
}
