package resp

import (
	"github.com/residedb/reside/internal/bridge/respaccess"
	"github.com/residedb/reside/internal/server"
)

func init() {
	respaccess.Options = func(o any) server.Options { return o.(*Options).internal() }
	respaccess.Simulate = func(c any, member *server.Cluster) { c.(*Cluster).simulated = member }
}
