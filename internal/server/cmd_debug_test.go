package server

import (
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// TestDebugObjectReportsLastAccess checks that the lru field is the time of the key's last access, in seconds
// truncated to 24 bits.
func TestDebugObjectReportsLastAccess(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		p := dial(t, addr)
		p.do(`RESTORE k 0 "\x00\x01v\x06\x00\a\xe5\xa62\xecm\xb6]" IDLETIME 5000`, "+OK\r\n")
		parts := regexp.MustCompile(`encoding:embstr serializedlength:2 lru:(\d+) lru_seconds_idle:(\d+)$`).FindStringSubmatch(p.ask("DEBUG OBJECT k"))
		require.Len(t, parts, 3)
		lru, err := strconv.ParseInt(parts[1], 10, 64)
		require.NoError(t, err)
		idle, err := strconv.ParseInt(parts[2], 10, 64)
		require.NoError(t, err)
		require.InDelta(t, 5000, idle, testenv.HangTimeout.Seconds())
		const bits = 1<<24 - 1
		require.LessOrEqual(t, (time.Now().Unix()-5000-lru)&bits, int64(10))
	})
}
