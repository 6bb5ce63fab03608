package server

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/wire"
)

// latencyMonitor records the events that took at least latency-monitor-threshold.
type latencyMonitor struct {
	mu     sync.Mutex
	events map[string]latencyEvent
}

// latencyEvent is the history of one kind of event. It has at least one sample.
type latencyEvent struct {
	samples []latencySample // oldest first
	worst   int64           // milliseconds, including discarded samples
}

// latencySample is the longest duration of an event within one second.
type latencySample struct{ unix, millis int64 }

// maxLatencySamples is the number of samples kept for each event, as in Redis.
const maxLatencySamples = 160

// recordLatency records that the named event took d, if that reaches latency-monitor-threshold.
func (s *Server) recordLatency(name string, d time.Duration) {
	if threshold := s.settings.Load().latencyMillis; threshold > 0 && d.Milliseconds() >= threshold {
		s.monitoring.latency.add(name, latencySample{s.eng.Wall().Unix(), d.Milliseconds()})
	}
}

func (m *latencyMonitor) add(name string, s latencySample) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.events == nil {
		m.events = map[string]latencyEvent{}
	}
	e := m.events[name]
	kept := e.samples
	if n := len(kept); n > 0 && kept[n-1].unix == s.unix {
		s.millis = max(s.millis, kept[n-1].millis)
		kept = kept[:n-1]
	} else if n == maxLatencySamples {
		kept = kept[1:]
	}
	m.events[name] = latencyEvent{append(slices.Clip(kept), s), max(e.worst, s.millis)} // readers keep the old samples
}

// snapshot returns the events by name.
func (m *latencyMonitor) snapshot() map[string]latencyEvent {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.events)
}

func latencyDefs() []command.Command {
	info := func(name, summary string) command.Info {
		return command.Info{Name: "latency|" + name, Group: "server", Since: "2.8.13", Flags: command.Admin | connectionFlags, Summary: summary}
	}
	histogram := info("histogram", "Returns the distribution of the durations of commands.")
	help := info("help", "Lists the subcommands.")
	histogram.Since = "7.0.0"
	help.Flags = command.Loading | command.Stale
	return []command.Command{
		command.DefineSession(command.Info{Name: "latency", Group: "server", Since: "2.8.13", Summary: "A container for commands about latency."},
			(*command.ContainerArgs).Walk, onlyContainer, &reply.OK),
		command.DefineSession(info("doctor", "Returns a report on the recorded latency events."), (*command.NoArgs).Walk, (*conn).latencyDoctor, &verbatim),
		command.DefineSession(info("graph", "Returns a text graph of an event's samples."), (*eventArgs).walk, (*conn).latencyGraph, &verbatim),
		command.DefineSession(histogram, func(a *latencyNames, w *arg.Walker) { a.walk(w, "command") }, (*conn).latencyHistogram, &funcCodec),
		command.DefineSession(info("history", "Returns the samples of an event."), (*eventArgs).walk, (*conn).latencyHistory, &funcCodec),
		command.DefineSession(info("latest", "Returns the latest sample of each event."), (*command.NoArgs).Walk, (*conn).latencyLatest, &funcCodec),
		command.DefineSession(info("reset", "Discards the samples of events."), func(a *latencyNames, w *arg.Walker) { a.walk(w, "event") },
			(*conn).latencyReset, &reply.Int),
		command.DefineSession(help, (*command.NoArgs).Walk, func(*conn, command.NoArgs) ([]string, error) {
			return command.Help("LATENCY",
				"DOCTOR", "    Return a report on the recorded events.",
				"GRAPH <event>", "    Return a text graph of the samples of <event>.",
				"HISTOGRAM [<command> ...]", "    Return the cumulative distribution of durations for the given commands (default: all).",
				"HISTORY <event>", "    Return the time and duration of each sample of <event>.",
				"LATEST", "    Return the latest sample and the longest duration of each event.",
				"RESET [<event> ...]", "    Discard the samples of the given events (default: all)."), nil
		}, &reply.Lines),
	}
}

type eventArgs struct{ name []byte }

func (a *eventArgs) walk(w *arg.Walker) { w.Bytes("event", &a.name) }

func (c *conn) latencyHistory(a eventArgs) (replyFunc, error) {
	samples := c.srv.monitoring.latency.snapshot()[string(a.name)].samples
	return func(w *wire.Writer) {
		w.Array(len(samples))
		for _, s := range samples {
			w.Array(2)
			w.Int(s.unix)
			w.Int(s.millis)
		}
	}, nil
}

func (c *conn) latencyLatest(command.NoArgs) (replyFunc, error) {
	events := c.srv.monitoring.latency.snapshot()
	return func(w *wire.Writer) {
		w.Array(len(events))
		for _, name := range slices.Sorted(maps.Keys(events)) {
			e := events[name]
			last := e.samples[len(e.samples)-1]
			w.Array(4)
			w.BulkString(name)
			w.Int(last.unix)
			w.Int(last.millis)
			w.Int(e.worst)
		}
	}, nil
}

func (c *conn) latencyReset(a latencyNames) (int64, error) {
	m := &c.srv.monitoring.latency
	m.mu.Lock()
	defer m.mu.Unlock()
	before := len(m.events)
	if !a.has {
		clear(m.events)
	}
	for _, name := range a.names {
		delete(m.events, lower(name))
	}
	return int64(before - len(m.events)), nil
}

// latencyGraph implements LATENCY GRAPH. It draws one column for each of the last 80 samples, above the sample's
// age, which is written downwards.
func (c *conn) latencyGraph(a eventArgs) (string, error) {
	const (
		width       = 80
		height      = 4
		labelHeight = 4
	)
	e, ok := c.srv.monitoring.latency.snapshot()[string(a.name)]
	if !ok {
		return "", arg.Errf("No samples available for event '%s'", a.name)
	}
	samples := e.samples[max(len(e.samples)-width, 0):]
	low, high := e.worst, int64(0)
	for _, s := range samples {
		low, high = min(low, s.millis), max(high, s.millis)
	}
	rows := make([][]byte, height+1+labelHeight)
	now := c.srv.eng.Wall().Unix()
	for _, s := range samples {
		bar := "#" + strings.Repeat("|", int((s.millis-low)*(height-1)/max(high-low, 1)))
		column := fmt.Sprintf("%*s %-*s", height, bar, labelHeight, shortAge(now-s.unix))
		for i := range rows {
			rows[i] = append(rows[i], column[i])
		}
	}
	text := fmt.Sprintf("%s - high %d ms, low %d ms (all time high %d ms)\n%s\n", a.name, high, low, e.worst, strings.Repeat("-", width))
	for _, row := range rows {
		text += string(row) + "\n"
	}
	return text, nil
}

// shortAge formats a number of seconds in its largest unit.
func shortAge(seconds int64) string {
	seconds = max(seconds, 0)
	switch {
	case seconds < 60:
		return fmt.Sprintf("%ds", seconds)
	case seconds < 3600:
		return fmt.Sprintf("%dm", seconds/60)
	case seconds < 86400:
		return fmt.Sprintf("%dh", seconds/3600)
	}
	return fmt.Sprintf("%dd", seconds/86400)
}

// fsyncEvent is the latency event of a client that waits for its writes to reach the disk.
const fsyncEvent = "aof-fsync-always"

// latencyAdvice holds the advice of LATENCY DOCTOR for each event.
var latencyAdvice = map[string]string{
	"command":      "Use SLOWLOG GET to find the slow commands.",
	"fast-command": "Constant-time commands were delayed. They waited for a script or transaction that held their keys, or the machine is overloaded.",
	fsyncEvent:     "Writes waited for the disk. Use a faster disk, or appendfsync everysec.",
}

func (c *conn) latencyDoctor(command.NoArgs) (string, error) {
	events := c.srv.monitoring.latency.snapshot()
	switch {
	case len(events) == 0 && c.srv.settings.Load().latencyMillis == 0:
		return "Latency monitoring is disabled. Use CONFIG SET latency-monitor-threshold <milliseconds> to enable it.\n", nil
	case len(events) == 0:
		return "No latency spike was observed.\n", nil
	}
	var b strings.Builder
	for i, name := range slices.Sorted(maps.Keys(events)) {
		e := events[name]
		var sum int64
		for _, s := range e.samples {
			sum += s.millis
		}
		fmt.Fprintf(&b, "%d. %s: %d latency spikes (average %dms). Worst all time event %dms.\n   %s\n",
			i+1, name, len(e.samples), sum/int64(len(e.samples)), e.worst, latencyAdvice[name])
	}
	return b.String(), nil
}
