package server

import "github.com/residedb/reside/internal/relay"

// linkStateName returns the state of a replica's link as ROLE reports it.
func linkStateName(l *relay.LinkState) string {
	switch {
	case l.Phase == relay.Following:
		return "connected"
	case l.Phase == relay.Loading:
		return "sync"
	case l.Phase == relay.Ended:
		return "none"
	case l.Socket.Dialing:
		return "connecting"
	case !l.Socket.Opened.IsZero():
		return "handshake"
	}
	return "connect"
}
