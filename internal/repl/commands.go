package repl

import (
	"sync"
	"time"
)

// CommandCounts counts replicated commands by their names in INFO commandstats. The zero value is ready for use.
type CommandCounts struct {
	mu     sync.Mutex
	byName map[string]*commandCount
	total  int64
}

type commandCount struct {
	calls int64
	spent time.Duration
}

// maxCommandNames limits the number of names, because the primary chooses those of subcommands.
const maxCommandNames = 512

// Commands returns the statistics of the commands that the store has applied as a replica.
func (l *Link) Commands() *CommandCounts { return &l.node.Commands }

// Add counts calls of the named command and the time that they took.
func (c *CommandCounts) Add(name []byte, calls int64, spent time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.total += calls
	n := c.byName[string(name)]
	if n == nil {
		if len(c.byName) == maxCommandNames {
			return
		}
		if c.byName == nil {
			c.byName = map[string]*commandCount{}
		}
		n = new(commandCount)
		c.byName[string(name)] = n
	}
	n.calls += calls
	n.spent += spent
}

// Of returns the number of calls of a command and the time that they took.
func (c *CommandCounts) Of(name string) (calls int64, spent time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.byName[name]; n != nil {
		return n.calls, n.spent
	}
	return 0, 0
}

// Total returns the number of calls of all commands.
func (c *CommandCounts) Total() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.total
}

func (c *CommandCounts) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byName = nil
	c.total = 0
}
