package server

import (
	"sync"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/scripting"
)

// localScripts runs the scripts of store/script. They need a server, which has no listener, because they may call
// commands that only a server implements, such as INFO, COMMAND, MEMORY STATS, MIGRATE, SELECT and TIME.
type localScripts struct {
	once sync.Once
	srv  *Server
	idle sync.Pool // of *scripting.Caller
}

// ScriptCaller returns a Caller that runs one script on t's engine. The caller must release it.
func ScriptCaller(t *command.Target) *scripting.Caller {
	l := &engineStateOf(t.Engine, t.Handles).localScripts
	l.once.Do(func() {
		l.srv = New(t.Engine, nil, Options{Handles: t.Handles})
		l.srv.configure(func(s *settings) { s.monitoringSettings = monitoringSettings{slowMicros: -1} })
	})
	if idle, ok := l.idle.Get().(*scripting.Caller); ok {
		return idle
	}
	c := unconnected(l.srv)
	return l.srv.scripts.NewCaller(&c.script, (*scriptSession)(c), &c.out, &l.idle)
}
