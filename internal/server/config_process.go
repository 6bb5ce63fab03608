package server

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
)

// A Process is a program that owns the server's listeners, certificates and log, as reside serve does. It also
// secures the outgoing connections, in the dial function that it passes to Start.
type Process interface {
	// Reconfigure applies the changes of one CONFIG SET, which map canonical names to valid values, and ignores the
	// parameters that it does not implement. A value may equal the current one. If Reconfigure fails, it must
	// change nothing, and return the parameter to blame and an error text for the client.
	Reconfigure(changes map[string]string) (param string, err error)
}

// SetProcess lets CONFIG SET change the parameters that p implements. It must be called before SetParam, with which
// the caller then reports their initial values.
func (s *Server) SetProcess(p Process) { s.configure(func(s *settings) { s.process = p }) }

// embeddedErr is the error text for a parameter that needs a Process.
const embeddedErr = "only reside serve can change it: the program that embeds this server owns its listeners " +
	"and TLS configuration"

// processParams returns the parameters that a Process implements. Without one, the network parameters describe the
// listeners and cannot be set, and the others have no effect.
func processParams() []param {
	port := integer(0, math.MaxUint16)
	network := []param{
		listenerParam("port", port, func(p ports) string { return strconv.Itoa(p.plain) }),
		listenerParam("tls-port", port, func(p ports) string { return strconv.Itoa(p.tls) }),
		listenerParam("bind", parseBind, func(p ports) string { return strings.Join(p.hosts, " ") }),
		storedParam("tls-cert-file", "", anyText),
		storedParam("tls-key-file", "", anyText),
		storedParam("tls-ca-cert-file", "", anyText),
		storedParam("tls-client-cert-file", "", anyText),
		storedParam("tls-client-key-file", "", anyText),
		storedParam("tls-auth-clients", "yes", oneOf("no", "yes", "optional")),
		storedParam("tls-protocols", "", anyText),
	}
	for i := range network {
		network[i].needsProcess = true
	}
	return append(network,
		replicationTLSParam(),
		storedParam("loglevel", "notice", oneOf("debug", "verbose", "notice", "warning", "nothing")),
		storedParam("shutdown-on-sigint", "default", parseShutdownOptions),
		storedParam("shutdown-on-sigterm", "default", parseShutdownOptions),
		storedParam("aof-load-truncated", "yes", boolean),
		storedParam("logfile", "", anyText).immutable(),
		storedParam("pidfile", "", anyText).immutable(),
		storedParam("supervised", "no", oneOf("upstart", "systemd", "auto", "no")).immutable(),
		storedParam("unixsocketperm", "0", anyText).immutable(),
	)
}

// listenerParam returns a parameter that is derived from the listeners unless there is a Process.
func listenerParam(name string, parse parser, describe func(ports) string) param {
	p := storedParam(name, "", parse)
	stored := p.get
	p.get = func(d *draft) string {
		if d.settings.process == nil {
			return describe(d.srv.ports())
		}
		return stored(d)
	}
	return p
}

// replicationTLSParam returns the parameter tls-replication, which the server implements unless there is a Process.
func replicationTLSParam() param {
	own := yesParam("tls-replication", func(d *draft) *bool { return &d.settings.replicationTLS })
	stored := storedParam(own.name, "no", boolean)
	of := func(d *draft) param { return orElse(d.settings.process == nil, own, stored) }
	return param{
		name: own.name,
		get:  func(d *draft) string { return of(d).get(d) },
		set:  func(d *draft, v string) error { return of(d).set(d, v) },
	}
}

// maxBindAddresses is Redis's limit on the addresses in the parameter bind.
const maxBindAddresses = 16

func parseBind(v string) (string, error) {
	hosts := strings.Fields(v)
	if len(hosts) > maxBindAddresses {
		return "", errors.New("Too many bind addresses specified.")
	}
	return strings.Join(hosts, " "), nil
}

// parseShutdownOptions parses the value of shutdown-on-sigint or shutdown-on-sigterm.
func parseShutdownOptions(v string) (string, error) {
	all := []string{"default", "save", "nosave", "now", "force"}
	words := strings.Split(strings.ToLower(v), " ")
	for _, w := range words {
		if _, err := oneOf(all...)(w); err != nil {
			return "", err
		}
	}
	if slices.Contains(words, "save") && slices.Contains(words, "nosave") {
		return "", errors.New("shutdown options SAVE and NOSAVE can't be used simultaneously")
	}
	given := slices.DeleteFunc(all[1:], func(option string) bool { return !slices.Contains(words, option) })
	return orElse(len(given) == 0, "default", strings.Join(given, " ")), nil
}

// reconfigureProcess passes the values that the chosen parameters have in d to the Process, if there is one.
func (d *draft) reconfigureProcess(chosen []*param) error {
	if d.settings.process == nil {
		return nil
	}
	changes := map[string]string{}
	for _, p := range chosen {
		changes[p.canonicalName()] = p.get(d)
	}
	if name, err := d.settings.process.Reconfigure(changes); err != nil {
		return badParam(name, err.Error())
	}
	return nil
}
