package server

import (
	"fmt"
	"sync"
	"time"

	"github.com/residedb/reside/internal/repl"
)

// primaryClient is a replica's connection to its primary, which the CLIENT commands show as a client.
type primaryClient struct {
	id   int64
	db   int
	link *repl.LinkState
}

// linkID is the client ID of the connection to the primary that was opened at a time.
type linkID struct {
	mu     sync.Mutex
	opened time.Time
	id     int64
}

// primaryClient returns the connection to the primary, or nil unless the store is following one.
func (s *Server) primaryClient() *primaryClient {
	st := s.relay.Status()
	if st.Link == nil || st.Link.Phase != repl.Following || st.Link.Socket.Opened.IsZero() {
		return nil
	}
	l := &s.linkID
	l.mu.Lock()
	defer l.mu.Unlock()
	if opened := st.Link.Socket.Opened; l.id == 0 || opened.After(l.opened) {
		l.opened, l.id = opened, s.lastID.Add(1)
	}
	return &primaryClient{l.id, st.DB, st.Link}
}

// describe returns its line in CLIENT LIST.
func (p *primaryClient) describe() string {
	socket := p.link.Socket
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=%d name= age=%d idle=%d flags=M db=%d sub=0 psub=0 ssub=0 multi=-1 "+
		"qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=0 events=r cmd=NULL user=(superuser) redir=-1 resp=2 lib-name= lib-ver=\n",
		p.id, socket.Remote, socket.Local, p.id, secondsSince(socket.Opened), secondsSince(p.link.Heard), p.db)
}

// linkStateName returns the state of a replica's link as ROLE reports it.
func linkStateName(l *repl.LinkState) string {
	switch {
	case l.Phase == repl.Following:
		return "connected"
	case l.Phase == repl.Loading:
		return "sync"
	case l.Phase == repl.Ended:
		return "none"
	case l.Socket.Dialing:
		return "connecting"
	case !l.Socket.Opened.IsZero():
		return "handshake"
	}
	return "connect"
}
