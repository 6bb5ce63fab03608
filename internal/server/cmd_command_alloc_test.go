package server

import (
	"bufio"
	"bytes"
	"io"
	"math"
	"net"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestStaticRepliesAreCheap limits the allocations of replies that describe the server's fixed tables. Cluster clients
// send COMMAND when they start, and redis-cli sends COMMAND DOCS.
func TestStaticRepliesAreCheap(t *testing.T) {
	if testenv.Race(true, false) || invariants.Enabled {
		t.Skip("the race detector and the invariants tag add allocations")
	}
	_, addr := start(t, Options{})
	nc, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	defer func() { _ = nc.Close() }()
	replies := bufio.NewReader(nc)

	for line, limit := range map[string]float64{
		"COMMAND":                           200,
		"COMMAND INFO":                      200,
		"COMMAND INFO get set config":       30,
		"COMMAND DOCS":                      400,
		"COMMAND COUNT":                     10,
		"COMMAND LIST":                      600,
		"COMMAND LIST FILTERBY ACLCAT hash": 100,
		"COMMAND LIST FILTERBY PATTERN h*":  100,
		"ACL CAT read":                      300,
		"CONFIG GET *":                      2000,
		"CONFIG GET maxmemory":              100,
		"INFO everything":                   2000,
	} {
		round := func() {
			_, err := io.WriteString(nc, line+"\r\nECHO finished\r\n")
			for done := false; err == nil && !done; {
				var got []byte
				got, err = replies.ReadSlice('\n')
				done = bytes.Equal(got, []byte("finished\r\n"))
			}
			require.NoError(t, err)
		}

		// AllocsPerRun counts the whole process, so the best round has the least background work.
		allocs := math.Inf(1)
		for range 5 {
			allocs = min(allocs, testing.AllocsPerRun(1, round))
		}
		t.Logf("%s: %.0f allocations", line, allocs)
		assert.LessOrEqual(t, allocs, limit, line)
	}
}
