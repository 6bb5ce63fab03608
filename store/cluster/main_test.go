package cluster_test

import (
	"flag"
	"log"
	"runtime"
	"strconv"
	"testing"
)

// TestMain raises the default of -parallel, because most tests only wait for elections and timeouts.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", strconv.Itoa(max(6, runtime.GOMAXPROCS(0)))); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
