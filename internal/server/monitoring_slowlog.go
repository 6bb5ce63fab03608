package server

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/wire"
)

// A SlowEntry is a command in the slow log.
type SlowEntry struct {
	ID       int64
	Time     time.Time
	Duration time.Duration
	Args     []string // the command's name and arguments, truncated and without secrets
	Addr     string   // the client's address
	Name     string   // the client's name
}

// slowLog holds the most recent commands that took at least slowlog-log-slower-than.
type slowLog struct {
	mu      sync.Mutex
	entries []SlowEntry // oldest first
	nextID  int64
}

func (l *slowLog) add(e SlowEntry, maxLen int64) {
	l.mu.Lock()
	e.ID = l.nextID
	l.nextID++
	l.entries = append(l.entries, e)
	l.mu.Unlock()
	l.trim(maxLen)
}

// trim discards all but the newest n entries.
func (l *slowLog) trim(n int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if extra := int64(len(l.entries)) - n; extra > 0 {
		clear(l.entries[:extra])
		l.entries = l.entries[extra:]
	}
}

// newest returns at most n entries, newest first. If n is negative, it returns all entries.
func (l *slowLog) newest(n int64) []SlowEntry {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.entries
	if 0 <= n && n < int64(len(list)) {
		list = list[len(list)-int(n):]
	}
	list = slices.Clone(list)
	slices.Reverse(list)
	return list
}

func (l *slowLog) len() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(len(l.entries))
}

// SlowLog returns the entries of the slow log, newest first.
func (s *Server) SlowLog() []SlowEntry { return s.monitoring.slow.newest(-1) }

// logSlow adds a call of cmd to the slow log, within the limits in set.
func (c *conn) logSlow(cmd *command.Named, argv [][]byte, took time.Duration, set *monitoringSettings) {
	argv = redact(cmd, argv)
	maxArgs := int(set.slowArgs)
	maxBytes := int(min(set.slowArgBytes, math.MaxInt))
	args := make([]string, min(len(argv), maxArgs))
	for i := range args {
		switch a := argv[i]; {
		case i == maxArgs-1 && len(argv) > maxArgs:
			args[i] = fmt.Sprintf("... (%d more arguments)", len(argv)-i)
		case len(a) > maxBytes:
			args[i] = fmt.Sprintf("%s... (%d more bytes)", a[:maxBytes], len(a)-maxBytes)
		default:
			args[i] = string(a)
		}
	}
	c.srv.monitoring.slow.add(SlowEntry{Time: c.srv.eng.Wall(), Duration: took, Args: args, Addr: c.addr(), Name: c.name}, set.slowLen)
}

func slowLogDefs() []command.Command {
	info := func(name, since string, flags command.Flags, summary string) command.Info {
		return command.Info{Name: "slowlog|" + name, Group: "server", Since: since, Flags: flags | command.Loading | command.Stale, Summary: summary}
	}
	return []command.Command{
		command.DefineSession(command.Info{Name: "slowlog", Group: "server", Since: "2.2.12", Summary: "A container for commands about the slow log."},
			(*command.ContainerArgs).Walk, onlyContainer, &reply.OK),
		command.DefineSession(info("get", "2.2.12", command.Admin, "Returns the newest entries of the slow log."), (*slowGetArgs).walk,
			func(c *conn, a slowGetArgs) ([]SlowEntry, error) {
				return c.srv.monitoring.slow.newest(orElse(a.has, a.count, 10)), nil
			}, &slowEntries),
		command.DefineSession(info("len", "2.2.12", command.Admin, "Returns the number of entries in the slow log."), (*command.NoArgs).Walk,
			func(c *conn, _ command.NoArgs) (int64, error) { return c.srv.monitoring.slow.len(), nil }, &reply.Int),
		command.DefineSession(info("reset", "2.2.12", command.Admin, "Empties the slow log."), (*command.NoArgs).Walk,
			func(c *conn, _ command.NoArgs) (r reply.None, err error) {
				c.srv.monitoring.slow.trim(0)
				return r, nil
			}, &reply.OK),
		command.DefineSession(info("help", "6.2.0", 0, "Lists the subcommands."), (*command.NoArgs).Walk,
			func(*conn, command.NoArgs) ([]string, error) {
				return command.Help("SLOWLOG",
					"GET [<count>]", "    Return the newest <count> entries (default: 10; -1 means all). An entry holds an ID,",
					"    a timestamp, the duration in microseconds, the arguments, and the client's address and name.",
					"LEN", "    Return the number of entries.",
					"RESET", "    Remove all entries."), nil
			}, &reply.Lines),
	}
}

type slowGetArgs struct {
	has   bool
	count int64
}

var errSlowCount = arg.Errf("count should be greater than or equal to -1")

func (a *slowGetArgs) walk(w *arg.Walker) {
	limitArgs(w, 1, "SLOWLOG", "GET")
	if w.Maybe(&a.has) {
		w.IntOr("count", &a.count, errSlowCount)
	}
	if w.Decoding() && a.count < -1 {
		w.Fail(errSlowCount)
	}
}

// limitArgs makes decoding fail with Redis's error if a subcommand has more than n arguments.
func limitArgs(w *arg.Walker, n int, container, subcommand string) {
	if w.Decoding() && w.Rest() > n {
		w.Fail(arg.ErrSubcommand(container, subcommand))
	}
}

var slowEntries = reply.Codec[[]SlowEntry]{Put: func(w *wire.Writer, entries []SlowEntry) {
	w.Array(len(entries))
	for _, e := range entries {
		w.Array(6)
		w.Int(e.ID)
		w.Int(e.Time.Unix())
		w.Int(e.Duration.Microseconds())
		putStrings(w, e.Args)
		w.BulkString(e.Addr)
		w.BulkString(e.Name)
	}
}}

// putStrings writes an array of bulk strings.
func putStrings(w *wire.Writer, list []string) {
	w.Array(len(list))
	for _, s := range list {
		w.BulkString(s)
	}
}
