package server

import "cmp"

// Settable are the names that CONFIG SET takes, each with the newest name of its parameter.
func Settable() map[string]string {
	all := map[string]string{}
	for _, p := range params {
		if p.set != nil {
			all[p.name] = cmp.Or(p.of, p.name)
		}
	}
	return all
}

// SetParam is CONFIG SET of a name that is Settable.
func (s *Server) SetParam(name, value string) error {
	s.configMu.Lock()
	defer s.configMu.Unlock()
	d := s.draft()
	if err := d.load(name, value); err != nil {
		return err
	}
	return s.enforce(d, false)
}

// Params are those that can change, with their values as a file has them.
func (s *Server) Params() map[string]string {
	all, d := map[string]string{}, s.draft()
	for _, p := range params {
		if p.of == "" && p.set != nil || p.name == "replicaof" {
			all[p.name] = fileValue(&p, d)
		}
	}
	return all
}

// RewriteBy leaves CONFIG REWRITE to a program that has read a file itself, one call at a time.
// It comes after Start, and before the server is used.
func (s *Server) RewriteBy(path string, rewrite func() error) {
	s.opt.ConfigFile, s.rewrite = path, rewrite
}
