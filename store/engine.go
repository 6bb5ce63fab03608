package store

import (
	"slices"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
)

// newEngine returns an empty engine that is configured by o.
func newEngine(o Options) *engine.Engine {
	internal := bridge.OptionsOf(&o)
	if internal.Engine != nil {
		return internal.Engine
	}
	e := engine.New(engine.Options{
		Stripes:     internal.Stripes,
		Databases:   o.Databases,
		Clock:       clocks.Adapt(o.Clock),
		Seed:        o.Seed,
		Repeatable:  o.Seed != 0,
		Replica:     o.Follower,
		ExactExpiry: true,
		Log:         o.log(),
	})
	e.Configure(func(c *engine.Config) {
		c.MaxMemory = o.MaxMemory
		c.Policy = engine.Policy(o.Eviction)
		c.ScriptMemory = o.MaxScriptMemory
		if o.MaxTableHistory > 0 {
			c.MaxHistory = o.MaxTableHistory
		}
		c.NoEvict = slices.Clone(o.NoEvict)
	})
	return e
}
