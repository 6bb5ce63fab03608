package serve

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Errors for clients, with Redis's texts. The log has the causes, which may reveal the names of files.
var (
	errTLS  = errors.New("Unable to update TLS configuration. Check server logs.")
	errPort = errors.New("Unable to listen on this port. Check server logs.")
	errBind = errors.New("Failed to bind to specified addresses.")
)

var errTLSOnly = errors.New("a server that was started with only a TLS port needs a restart to open a plain port")

// Reconfigure implements server.Process.
func (p *Plan) Reconfigure(changes map[string]string) (param string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := p.network
	directives := p.networkDirectives(&next)
	var forTLS, forListeners string // a changed parameter that affects the certificates, or the listeners
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		if directives[name] == nil {
			continue
		}
		if err := directives[name](changes[name]); err != nil {
			return name, err
		}
		if name == "bind" || name == "port" || name == "tls-port" {
			forListeners = name
		}
		if strings.HasPrefix(name, "tls-") && forTLS == "" {
			forTLS = name
		}
	}
	configs := p.listeners.configs.Load()
	if forTLS != "" {
		if configs, err = next.reloadTLS(); err != nil {
			p.Store.Logger.Warn("cannot load the TLS configuration", "error", err)
			return forTLS, errTLS
		}
	}
	if forListeners != "" {
		if err := p.relisten(&next, configs, forListeners); err != nil {
			return forListeners, err
		}
	}
	p.network = next
	p.listeners.configs.Store(configs)
	if name, ok := changes["loglevel"]; ok {
		p.level.Set(levels[name])
	}
	return "", nil
}

// relisten opens and closes listeners as next requires, after a change of the given parameter.
func (p *Plan) relisten(next *network, configs *tlsConfigs, param string) error {
	if p.listeners.tlsOnly && next.port != 0 {
		return errTLSOnly
	}
	if err := p.checkDebug(next); err != nil {
		return fmt.Errorf("enable-debug-command: %w", err)
	}
	old := p.listeners.configs.Load()
	if old.server == nil { // a new TLS port needs its certificate at once
		p.listeners.configs.Store(&tlsConfigs{configs.server, old.client})
	}
	err := p.listeners.update(p.endpoints(next))
	if err == nil {
		return nil
	}
	p.listeners.configs.Store(old)
	p.Store.Logger.Warn("cannot change the listeners", "error", err)
	if param == "bind" {
		return errBind
	}
	return errPort
}

func (p *Plan) tlsFiles() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.network.tlsFiles()
}

// reloadTLS rereads the certificates. After a failure, the previous ones stay in use.
func (p *Plan) reloadTLS() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	configs, err := p.network.reloadTLS()
	if err == nil {
		p.listeners.configs.Store(configs)
	}
	return err
}
