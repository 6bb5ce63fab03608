package resp

import (
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/internal/server/respaccess"
	"github.com/residedb/reside/store"
)

func init() {
	respaccess.Options = func(o any) server.Options { return o.(*Options).internal() }
	respaccess.Simulate = func(c any, member *server.Cluster) { c.(*Cluster).simulated = member }
	respaccess.Check = func(o any) error { return o.(*Options).checkValues() }
	respaccess.NewFake = func(s, o any, inlineHook bool) any {
		options := o.(*Options)
		srv := newServer(s.(*store.Store), options)
		srv.srv.Fake(inlineHook)
		srv.start(options.checkValues())
		return srv
	}
	respaccess.Server = func(s any) *server.Server { return s.(*Server).srv }
}
