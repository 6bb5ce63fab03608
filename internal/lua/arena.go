package lua

// An arena provides the first short strings and small tables of a script, so that a typical script allocates almost
// nothing. No Lua value outlives the run of a script, so the next run reuses them. Function libraries keep values
// between calls, and do not use the arena.
//
// The bytes of a string are never reused, because the Host and error messages may still refer to them.
type arena struct {
	active  bool
	strings *[arenaStrings]str
	tables  [arenaTables]*smallTable // separate allocations, so that a live table does not keep the others alive

	usedStrings, usedTables int
	bytes                   []byte // the unused part of the current block
}

const (
	arenaStrings   = 32
	arenaTables    = 4
	arenaMaxString = 64
	arenaBlock     = 1024
)

// A smallTable is a table with room for two array values or one field, which is enough for most command replies.
type smallTable struct {
	table
	values [2]value
	field  [1]node
}

// begin makes the arena available to a script.
func (a *arena) begin() {
	a.active = true
	if a.strings == nil {
		a.strings = new([arenaStrings]str)
	}
}

// end takes back all values.
func (a *arena) end() {
	if !a.active {
		return
	}
	clear(a.strings[:a.usedStrings])
	for _, t := range a.tables[:a.usedTables] {
		if t != nil {
			*t = smallTable{}
		}
	}
	a.active = false
	a.usedStrings = 0
	a.usedTables = 0
}

// disownTables leaves the tables in use to the garbage collector. They may have grown, and the arena must not keep
// memory alive that a measurement no longer counts.
func (a *arena) disownTables() {
	clear(a.tables[:])
	a.usedTables = arenaTables
}

// newString returns a string of n bytes and its memory, or nil if the arena cannot provide it.
func (a *arena) newString(n int) (s *str, b []byte) {
	if !a.active || n > arenaMaxString || a.usedStrings == arenaStrings {
		return nil, nil
	}
	if len(a.bytes) <= n { // also for n == 0, whose bytes must not be nil
		a.bytes = make([]byte, arenaBlock)
	}
	s = &a.strings[a.usedStrings]
	b = a.bytes[:n:n]
	a.bytes = a.bytes[n:]
	a.usedStrings++
	s.text = stringOf(b)
	return s, b
}

// newTable returns an empty table with parts of the given sizes, or nil if the arena cannot provide it.
func (a *arena) newTable(array, hash int) *table {
	if !a.active || array > len(smallTable{}.values) || hash > len(smallTable{}.field) || a.usedTables == arenaTables {
		return nil
	}
	t := a.tables[a.usedTables]
	if t == nil {
		t = new(smallTable)
		a.tables[a.usedTables] = t
	}
	a.usedTables++
	if array > 0 {
		t.array = t.values[:array:array]
	}
	if hash > 0 {
		t.nodes = t.field[:]
		t.free = hash
	}
	return &t.table
}
