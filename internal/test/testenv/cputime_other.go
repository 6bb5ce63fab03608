//go:build !unix && !windows

package testenv

import (
	"testing"
	"time"
)

func cpuTime(t testing.TB) time.Duration {
	t.Skip("this system does not report CPU time")
	return 0
}
