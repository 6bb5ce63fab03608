package bench

import (
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// reading is a sensor reading, the entry type of the stream workload.
type reading struct {
	Sensor string `reside:"sensor"`
	Value  string `reside:"value"`
}

// streamImpls returns the implementations that append the elements to one stream. Reside has no in-process peer for
// streams.
func streamImpls() []impl {
	return []impl{newImpl(reside, func() *store.Store { return store.New(store.Options{}) }, func(s *store.Store, d data) []step {
		x := types.NewStream[reading](s, "stream")
		return []step{{name: "add", do: func(i int) {
			_, err := x.Add(background, reading{d.keys.at(i), d.values.at(i)})
			check(err)
		}}}
	})}
}
