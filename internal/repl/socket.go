package repl

import "time"

// Socket describes a link's connection to its primary, for ROLE and CLIENT LIST. It is zero between connections.
type Socket struct {
	Dialing       bool      // the connection is being established
	Opened        time.Time // when it was established; zero before that
	Remote, Local string    // the addresses of its ends
}
