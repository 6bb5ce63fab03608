package lua_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestSweepKeepsValuesInUse checks that a sweep drops no value that the script still uses, at whichever checkpoint
// it runs.
func TestSweepKeepsValuesInUse(t *testing.T) {
	const setup = `local function id(...) return ... end local function co() return coroutine.wrap(function(...) ` +
		`while true do coroutine.yield(7, ...) end end) end local many = {} for i = 1, 300 do many[i] = i end `
	sources := []string{
		`return co()(id(1))`, `return {a = co()}`, `return ({[co()] = id(1)}) and ({co(), id(1)})[1]()`,
		`return ({m = co()}):m(id(1)) + 1`, `return select(2, pcall(co(), id(unpack(many))))`,
		`return (function(...) id() return select(-1, ...)(1) end)(id(unpack(many)), co())`,
		`return all(xpcall(error, co(), unpack(many)))`, `for v in co(), id(1) do return v end`,
		`return (string.gsub('abc', '.', co(), 3, unpack(many)))`, `return ({co()})[id(1)]()`,
		`local c = co() return coroutine.wrap(function() id() return c() end)() + co()()`,
		`return setmetatable({co()}, {__add = function(a, b) return a[1]() + b end}) + id(1)`,
	}
	own := len(sources)
	slow := regexp.MustCompile(`overflow|\d{4}|\de\d`)
	for _, name := range testenv.Long([]string{"base", "language", "order", "string"}, []string{"order"}) {
		text, err := os.ReadFile("testdata/" + name + ".lua")
		require.NoError(t, err)
		for line := range strings.Lines(string(text)) {
			if !slow.MatchString(line) {
				sources = append(sources, line)
			}
		}
	}
	in := lua.New()
	for i, source := range sources {
		whole := prelude + source
		if i < own {
			whole = prelude + setup + source
		}
		if _, err := lua.Compile([]byte(whole)); err != nil {
			continue
		}
		want, wantErr := run(t, in, whole)
		got, err := runFor(t, in, whole, lua.AlwaysSweep(t.Context(), in))
		require.Equal(t, wantErr, err, source)
		require.Equal(t, want, got, source)
	}
}
