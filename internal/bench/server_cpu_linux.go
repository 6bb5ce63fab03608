package bench

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// clockTick is the unit of CPU time in /proc. It is 1/100 second on every architecture that Go supports.
const clockTick = 10 * time.Millisecond

// cpuTime returns the user and system CPU time that the server process has used so far.
func (s server) cpuTime() time.Duration {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", s.pid))
	check(err)
	_, rest, _ := strings.Cut(string(text), ") ") // skip the program name, which may contain spaces
	fields := strings.Fields(rest)
	ticks := 0
	for _, field := range fields[11:13] { // utime and stime: fields 14 and 15 in proc(5)
		n, err := strconv.Atoi(field)
		check(err)
		ticks += n
	}
	return time.Duration(ticks) * clockTick
}
