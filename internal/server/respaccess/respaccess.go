// Package respaccess gives Reside's other packages access to the unexported parts of package store/resp, which sets
// these variables when it is initialized. That package imports this one, so its types appear here as any.
// It is not part of package bridge, because every store would then link the server.
package respaccess

import "github.com/residedb/reside/internal/server"

// Options converts o, a *resp.Options, for package server.
var Options func(o any) server.Options

// Simulate makes c, a *resp.Cluster, stand for member, a node or the sentinel of a simulated cluster.
var Simulate func(c any, member *server.Cluster)

// Check is like the method Check of o, a *resp.Options, but accepts all users that Redis accepts.
var Check func(o any) error

// NewFake is like resp.NewServer for a *store.Store and a *resp.Options. Its result, a *resp.Server, behaves as Redis
// does where [server.Server.Embed] would differ. See [server.Server.Fake] for inlineHook.
var NewFake func(s, o any, inlineHook bool) any

// Server returns the implementation of s, a *resp.Server.
var Server func(s any) *server.Server
