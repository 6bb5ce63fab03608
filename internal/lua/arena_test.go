package lua_test

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/wire"
)

func TestNextScriptSeesFreshValues(t *testing.T) {
	in := lua.New()
	_, first := run(t, in, `local a, b = setmetatable({1, 2}, {}), {x = 1}
		b[('a'):rep(3)] = a error({err = ('E'):rep(3)})`)
	require.ErrorContains(t, first, "EEE")
	for range 100 {
		got, err := run(t, in, `local a, b, c = {nil, nil}, {y = nil}, {y = nil}
			local n = ({bbb = 1})[('b'):rep(3)]
			return tostring(next(a) or next(b) or next(c) or getmetatable(a) or getmetatable(b)) .. n`)
		require.NoError(t, err)
		require.Equal(t, "$4\r\nnil1\r\n", got)
	}
	require.ErrorContains(t, first, "EEE")
}

func TestShortScriptDoesNotAllocate(t *testing.T) {
	s, err := lua.Compile([]byte(`local t = redis.call('TIME') return string.format('%d', t[1] + t[2] + ARGV[1])`))
	require.NoError(t, err)
	in, w, args := lua.New(), &wire.Writer{Proto: 2}, [][]byte{[]byte("3")}
	var h lua.Host = stubHost{[]byte("*2\r\n$1\r\n1\r\n$1\r\n2\r\n")}
	require.Zero(t, testing.AllocsPerRun(100, func() {
		w.Reset()
		err = in.Run(t.Context(), h, s, nil, args, w)
	}))
	require.NoError(t, err)
	require.Equal(t, "$1\r\n6\r\n", string(w.Buf))
}

// heapHost records the size of the live heap when the script calls a command.
type heapHost struct {
	stubHost
	live uint64
}

func (h *heapHost) Do([][]byte, int) []byte {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	h.live = stats.HeapAlloc
	return []byte("+OK\r\n")
}

// TestDroppedTablesAreFreed checks that the arena does not let a script keep several times its memory limit alive.
func TestDroppedTablesAreFreed(t *testing.T) {
	const size = 8 << 20
	s, err := lua.Compile([]byte(`for i = 1, 4 do local t = {('x'):rep(8 * 2^20)} end redis.call('PING')`))
	require.NoError(t, err)
	in, before, during := lua.New(), new(heapHost), new(heapHost)
	in.SetMemory(2*size + size/2)
	before.Do(nil, 0)
	require.NoError(t, in.Run(t.Context(), during, s, nil, nil, &wire.Writer{Proto: 2}))
	require.Less(t, during.live, before.live+3*size+size/2)
}
