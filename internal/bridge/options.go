package bridge

import (
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/persist/vfs"
)

// Options holds the options of a store that only Reside's own packages can set.
type Options struct {
	// Stripes is the number of lock stripes. Fewer make a store cheaper to create, but less concurrent. The default
	// is the engine's.
	Stripes int
	// Engine is the engine that the store takes over. The default is a new one that the public options configure.
	Engine *engine.Engine
	// FS is a directory that store.Open uses in place of the named one. Open then skips the checks that need a path. The
	// default is nil.
	FS vfs.FS
	// Locked is called when store.Open has locked the directory, before it reads any data. Open then does not wait for
	// the lock. The store calls unlocking just before it unlocks the directory. The default is nil.
	Locked func() (unlocking func(), _ error)
	// IgnoreRedisFiles lets store.Open create a store beside the data files of Redis, for a caller that has dealt with
	// them. The default is false.
	IgnoreRedisFiles bool
	// CheckImports is passed on as durable.Options.CheckImports. The default is nil.
	CheckImports func(engine.Imports) (engine.Imports, error)
	// AllowUnfinishedCopy lets store.Open open the destination of a remote.Copy that has not finished.
	AllowUnfinishedCopy bool
	// Remote makes store.New return a store that sends its commands to Remote.Remote, and keeps its client-side cache in
	// Remote.Engine. Operations on the whole store, such as Save, fail with store.ErrRemote. The default is nil.
	Remote *command.Target
}

// An OptionsRef holds the Options in a store.Options.
type OptionsRef struct{ value Options }

func (r *OptionsRef) options() *Options { return &r.value }

// storeOptions is a *store.Options.
type storeOptions[O any] interface {
	*O
	options() *Options
}

// OptionsOf returns the internal options in o, a *store.Options, for reading or changing.
func OptionsOf(o interface{ options() *Options }) *Options { return o.options() }

// WithRemote returns o, a store.Options, with [Options.Remote] set to t. If t.Handles is nil, the store gets a new
// registry. Stores that share t.Engine must share t.Handles too.
func WithRemote[O any, P storeOptions[O]](o O, t command.Target) O {
	if t.Handles == nil {
		t.Handles = new(handles.Registry)
	}
	OptionsOf(P(&o)).Remote = &t
	return o
}

// WithFS returns o, a store.Options, with [Options.FS] set.
func WithFS[O any, P storeOptions[O]](o O, fs vfs.FS) O {
	OptionsOf(P(&o)).FS = fs
	return o
}
