package server

import (
	"fmt"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
)

func infoDefs() []command.Command {
	return []command.Command{
		command.DefineSession(command.Info{Name: "info", Group: "server", Since: "1.0.0", ACL: "dangerous", Flags: command.Loading | command.Stale | command.WholeStore,
			Summary: "Returns server information and statistics."}, (*infoArgs).walk, (*conn).info, &verbatim),
	}
}

type infoArgs struct {
	has      bool
	sections [][]byte
}

func (a *infoArgs) walk(w *arg.Walker) {
	if w.Maybe(&a.has) {
		w.List("section", &a.sections)
	}
}

// report builds the reply to INFO.
type report struct {
	strings.Builder
	conn  *conn
	store statistics
}

func (r *report) line(name string, value any) { fmt.Fprintf(r, "%s:%v\r\n", name, value) }

// infoSection is a section of INFO.
type infoSection struct {
	name   string
	always bool // included by default, not only by "all"
	write  func(*report)
}

// infoSections lists the sections in the order of INFO.
var infoSections = []infoSection{
	{"Server", true, infoServer},
	{"Clients", true, infoClients},
	{"Memory", true, infoMemory},
	{"Persistence", true, infoPersistence},
	{"Stats", true, infoStats},
	{"Replication", true, infoReplication},
	{"CPU", true, infoCPU},
	{"Modules", true, func(*report) {}},
	{"Commandstats", false, infoCommandStats},
	{"Errorstats", true, infoErrorStats},
	{"Latencystats", false, infoLatencyStats},
	{"Cluster", true, func(r *report) { r.line("cluster_enabled", flag(r.conn.srv.clustered())) }},
	{"Keyspace", true, infoKeyspace},
}

func (c *conn) info(a infoArgs) (string, error) {
	c.counter.flush()
	var words []string
	for _, s := range a.sections {
		words = append(words, lower(s))
	}
	store, err := c.statistics()
	if err != nil {
		return "", err
	}
	r := &report{conn: c, store: store}
	for _, s := range orElse(c.srv.sentinel() == nil, infoSections, sentinelSections) {
		if s.wanted(words) {
			r.section(s)
		}
	}
	return r.String(), nil
}

// wanted reports whether the lower-case INFO arguments in words select the section.
func (s *infoSection) wanted(words []string) bool {
	switch {
	case slices.Contains(words, "all") || slices.Contains(words, "everything"):
		return s.name != "Modules" || slices.Contains(words, "everything")
	case len(words) == 0 || slices.Contains(words, "default"):
		return s.always || slices.Contains(words, strings.ToLower(s.name))
	}
	return slices.Contains(words, strings.ToLower(s.name))
}

func (r *report) section(s infoSection) {
	if r.Len() > 0 {
		r.WriteString("\r\n")
	}
	r.WriteString("# " + s.name + "\r\n")
	s.write(r)
}
