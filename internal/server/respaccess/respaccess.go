// Package respaccess gives Reside's other packages access to the unexported parts of package store/resp, in the way
// that package bridge does for a store. It is not part of that package, because every store would then link the server.
package respaccess

import (
	"github.com/residedb/reside/internal/repl/replica"
	"github.com/residedb/reside/internal/server"
)

// A Custom makes resp.NewServer wrap another kind of server than the embedded one of a store.
type Custom struct {
	// New creates the server from the converted options, for the engine of the store that resp.NewServer is given. The
	// options may have all users that Redis accepts.
	New func(server.Options) *server.Server
	// Dial connects the server to other servers. The default is that of package net.
	Dial replica.Dial
}

// An OptionsRef holds the Custom of a resp.Options.
type OptionsRef struct{ value *Custom }

func (r *OptionsRef) ref() *OptionsRef { return r }

// options is a *resp.Options.
type options interface{ ref() *OptionsRef }

// SetCustom makes resp.NewServer use c for o, a *resp.Options.
func SetCustom(o options, c Custom) { o.ref().value = &c }

// CustomOf returns the value that SetCustom has set for o, or nil.
func CustomOf(o options) *Custom { return o.ref().value }
