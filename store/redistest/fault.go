package redistest

import (
	"fmt"
	"time"

	"github.com/residedb/reside/store/resp"
)

// A Fault describes a failure to inject. Command, Key and Client select the matching commands. Nth, First, Every
// and Probability choose the matches on which the fault fires. Delay, Error, Cut and Refuse set its effect. A zero
// field in the first two groups imposes no restriction.
//
//	fake.Fault(redistest.Fault{Error: redistest.Loading, First: 2})
//	fake.Fault(redistest.Fault{Command: "GET", Key: "user:*", Delay: time.Second})
//	fake.Fault(redistest.Fault{Command: "EXEC", Nth: 3, Cut: redistest.CutAfter})
//	fake.Fault(redistest.Fault{Client: "worker", Probability: 0.1, Seed: 1, Cut: redistest.CutBefore})
//	fake.Fault(redistest.Fault{Refuse: true, First: 1})
//
// Faults are independent of each other. If several fire on the same command, their delays add up, the error of the
// fault added first is used, and the earliest Cut applies. No fault matches a command that the server rejects
// anyway, for example because of a wrong number of arguments or a missing password.
type Fault struct {
	// Command is a case-insensitive command name: "GET", "CONFIG" (including all subcommands), "CONFIG|SET" or
	// "CONFIG SET".
	//
	// If Command is empty and Error describes a server state, the fault matches the commands that Redis rejects in
	// that state: Loading matches all but a few, such as AUTH and INFO; ReadOnly matches writes; Moved matches
	// commands with keys. Any other fault without a Command matches every command, including those that clients
	// send when they connect, such as HELLO.
	Command string
	// Key is a glob pattern, as for KEYS, that at least one of the command's keys must match.
	Key string
	// Client is a glob pattern that the connection's name (CLIENT SETNAME) must match.
	Client string

	// Nth restricts the fault to the nth match, counting from 1.
	Nth int
	// First restricts the fault to the first n matches.
	First int
	// Every restricts the fault to every nth match.
	Every int
	// Probability is the chance, from 0 to 1, that the fault fires. It is applied after Nth, First and Every. The
	// default is 1.
	Probability float64
	// Seed seeds the random numbers for Probability. With the same seed and the same sequence of commands, the
	// fault fires on the same commands.
	Seed uint64

	// Delay delays the command on the store's clock, which is virtual inside a testing/synctest bubble. As on a
	// slow server, the command still runs if its client has timed out meanwhile.
	Delay time.Duration
	// Error is an error reply, a code followed by a message, to send instead of running the command. This package
	// has constants for Redis's errors. Inside MULTI the error occurs when the command is queued, so EXEC fails
	// with EXECABORT.
	Error string
	// Cut closes the connection at the given point.
	Cut Cut
	// Refuse makes the fault reject new connections instead of affecting commands. It cannot be combined with
	// Command, Key, Client or another effect. Dial fails with syscall.ECONNREFUSED; a connection to the TCP port is
	// accepted by the operating system and then reset immediately.
	Refuse bool
}

// A Cut is the point at which a Fault closes the connection. Replies to earlier commands are still delivered.
type Cut = resp.Cut

// The values of Cut.
const (
	CutBefore = resp.CutBefore // the command does not run
	CutAfter  = resp.CutAfter  // the command runs, but its reply is lost
	CutWithin = resp.CutWithin // the command runs, and only the first half of its reply arrives
)

// Fault injects f until the returned Rule is removed. An invalid fault is a fatal test error. Fault{Refuse: true}
// refuses new connections and leaves existing ones open.
func (s *Server) Fault(f Fault) *Rule {
	s.t.Helper()
	err := f.check()
	if err == nil && f.Command != "" {
		err = s.checkCommandName(splitCommandName(f.Command))
	}
	if err != nil {
		s.t.Fatalf("redistest: Fault: %v", err)
	}
	return s.faults.add(f)
}

// check returns an error if the fields of f are invalid or conflict.
func (f *Fault) check() error {
	selects := f.Command != "" || f.Key != "" || f.Client != ""
	acts := f.Delay != 0 || f.Error != "" || f.Cut != resp.CutNever
	switch {
	case f.Nth < 0 || f.First < 0 || f.Every < 0 || f.Delay < 0:
		return fmt.Errorf("Nth, First, Every and Delay must not be negative: %+v", *f)
	case f.Probability < 0 || f.Probability > 1:
		return fmt.Errorf("the probability %v is not between 0 and 1", f.Probability)
	case f.Cut > resp.CutWithin:
		return fmt.Errorf("invalid Cut value %d", f.Cut)
	case f.Refuse && (selects || acts):
		return fmt.Errorf("Refuse cannot be combined with Command, Key, Client, Delay, Error or Cut: %+v", *f)
	case !f.Refuse && !acts:
		return fmt.Errorf("the fault has no effect; set Delay, Error, Cut or Refuse: %+v", *f)
	}
	return checkError(f.Error)
}
