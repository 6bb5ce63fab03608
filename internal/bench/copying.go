package bench

import "strings"

// copying controls whether a peer copies the strings that it stores and returns. Reside always copies them.
type copying bool

const (
	withCopy    copying = true
	withoutCopy copying = false // the peer stores and returns the caller's string, as most programs do
)

// clone returns a copy of s if the peer copies strings, and s otherwise.
func (c copying) clone(s string) string {
	if c {
		return strings.Clone(s)
	}
	return s
}

// cloneResult applies clone to the result of a lookup.
func (c copying) cloneResult(v string, ok bool) (string, bool) { return c.clone(v), ok }

// cloneIfNew returns a copy of key if the peer copies strings and m does not contain key. Otherwise it returns key.
func cloneIfNew[V any](c copying, m map[string]V, key string) string {
	if c {
		if _, ok := m[key]; !ok {
			return strings.Clone(key)
		}
	}
	return key
}

// noCopy returns the name of the named peer's variant that does not copy strings.
func noCopy(peer string) string { return peer + ", no copy" }

// newPeer is like newImpl for a peer that can run with and without copying strings. The result copies them;
// workload.withNoCopyPeers adds the other variant.
func newPeer[M any](name string, open func(copying) M, steps func(M, data) []step) impl {
	e := newImpl(name, func() M { return open(withCopy) }, steps)
	e.openNoCopy = newImpl(name, func() M { return open(withoutCopy) }, steps).open
	return e
}

// withNoCopyPeers returns the workload with each copying peer followed by its variant that does not copy.
func (c workload) withNoCopyPeers() workload {
	var impls []impl
	for _, e := range c.impls {
		impls = append(impls, e)
		if e.openNoCopy != nil {
			impls = append(impls, impl{name: noCopy(e.name), open: e.openNoCopy})
		}
	}
	return workload{c.name, impls}
}
