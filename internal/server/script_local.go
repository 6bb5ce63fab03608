package server

import (
	"sync"

	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
)

// localScripts runs the scripts of store/script. They need a server, which has no listener, because they may call
// commands that only a server implements, such as INFO, COMMAND, MEMORY STATS, MIGRATE, SELECT and TIME.
type localScripts struct {
	once sync.Once
	srv  *Server
	idle sync.Pool // of *scripting.Caller
}

// ScriptCaller returns a Caller that runs one script on e. The caller must release it.
func ScriptCaller(e *engine.Engine) *scripting.Caller {
	l := &engineStateOf(e).localScripts
	l.once.Do(func() {
		l.srv = New(e, nil, Options{})
		l.srv.configure(func(s *settings) { s.monitoringSettings = monitoringSettings{slowMicros: -1} })
	})
	if idle, ok := l.idle.Get().(*scripting.Caller); ok {
		return idle
	}
	c := unconnected(l.srv)
	return l.srv.scripts.NewCaller(&c.script, (*scriptSession)(c), &c.out, &l.idle)
}
