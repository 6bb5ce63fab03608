package commands

import (
	"math/rand/v2"
	"strconv"
)

// programs holds the Lua scripts that clients send. MOVE-OTHER writes an undeclared key after a delay. If another
// client has locked that key meanwhile, the script restarts.
var programs = map[string]string{
	"DELETE-IF": `if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0`,
	"INCR-TO": `if tonumber(redis.call('GET', KEYS[1]) or 0) >= tonumber(ARGV[1]) then return 'full' end ` +
		`return redis.call('INCR', KEYS[1])`,
	"MOVE": `return {redis.call('DECR', KEYS[1]), redis.call('INCR', KEYS[2])}`,
	"MOVE-OTHER": `local n = redis.call('DECR', KEYS[1]) for i = 1, 3000 do end ` +
		`return {n, redis.call('INCR', KEYS[1] == 'n0' and 'n1' or 'n0')}`,
}

// scripts returns a random script call or a command that conflicts with the scripts.
func scripts(_ int, r *rand.Rand) []string {
	a, b, n := "n"+strconv.Itoa(r.IntN(2)), "n"+strconv.Itoa(r.IntN(2)), strconv.Itoa(r.IntN(6))
	lines := [][]string{
		{"DELETE-IF", a, n}, {"DELETE-IF", a, "5"}, {"INCR-TO", a, n}, {"INCR-TO", a, n}, {"MOVE", a, b}, {"MOVE", "n0", "n1"},
		{"MOVE-OTHER", a}, {"MOVE-OTHER", a}, {"MOVE-OTHER", a}, {"MGET", "n0", "n1"}, {"MGET", "n0", "n1"}, {"INCR", a}, {"MSET", "n0", "5", "n1", "3"},
	}
	return lines[r.IntN(len(lines))]
}

// script runs the program named by line[0] with EVAL and returns the reply.
func (c *remote) script(line []string) string {
	keys := " 1 "
	if line[0] == "MOVE" {
		keys = " 2 "
	}
	command := `EVAL "` + programs[line[0]] + `"` + keys
	for _, word := range line[1:] {
		command += word + " "
	}
	return c.do(command)
}

// script applies the program named by line[0] to the model and returns the reply.
func (m twin) script(line []string) string {
	key := line[1]
	switch line[0] {
	case "DELETE-IF":
		if v, ok := m[key]; !ok || v != line[2] {
			return number(0)
		}
		delete(m, key)
		return number(1)
	case "INCR-TO":
		now, _ := strconv.Atoi(m[key])
		if limit, _ := strconv.Atoi(line[2]); now >= limit {
			return bulk("full")
		}
		return m.add(key, 1)
	case "MOVE":
		return "*2\r\n" + m.add(key, -1) + m.add(line[2], 1)
	}
	other := map[string]string{"n0": "n1", "n1": "n0"}[key]
	return "*2\r\n" + m.add(key, -1) + m.add(other, 1)
}
