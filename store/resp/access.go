package resp

import (
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/internal/server/respaccess"
)

func init() {
	respaccess.Options = func(o any) server.Options { return o.(*Options).internal() }
	respaccess.Simulate = func(c any, member *server.Cluster) { c.(*Cluster).simulated = member }
	respaccess.Server = func(s any) *server.Server { return s.(*Server).srv }
}
