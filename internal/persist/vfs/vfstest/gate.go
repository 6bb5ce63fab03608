package vfstest

import "slices"

// A Gate blocks operations until a test releases them, which simulates a slow disk without a clock. Inject its
// Fault method:
//
//	gate := vfstest.NewGate(vfstest.OpSync)
//	faults.Inject(gate.Fault)
//	go store.Set(...)
//	held := gate.Next() // Sync was called and has not returned
//	...
//	held.Release(nil)   // let it proceed, or fail with an error
//	gate.Open()         // stop blocking
//
// Blocked calls wait on channels, so a Gate works in a testing/synctest bubble if it was created there.
type Gate struct {
	ops  []Op
	held chan *Held
	open chan struct{}
}

// NewGate returns a Gate that blocks the given operations.
func NewGate(ops ...Op) *Gate {
	return &Gate{ops, make(chan *Held), make(chan struct{})}
}

// Fault blocks c, if it is one of the gate's operations, until the test releases it.
func (g *Gate) Fault(c Call) error {
	if !slices.Contains(g.ops, c.Op) {
		return nil
	}
	h := &Held{c, make(chan error), g.open}
	select {
	case g.held <- h:
	case <-g.open:
		return nil
	}
	select {
	case err := <-h.result:
		return err
	case <-g.open:
		return nil
	}
}

// Next waits for the next blocked call and returns it.
func (g *Gate) Next() *Held { return <-g.held }

// Open releases all current and future calls. It must be called only once.
func (g *Gate) Open() { close(g.open) }

// Held is a call that is blocked at a Gate.
type Held struct {
	Call
	result chan error
	open   chan struct{}
}

// Release lets the call proceed or, if err is not nil, fail with err. It must be called only once, and does nothing
// after Gate.Open.
func (h *Held) Release(err error) {
	select {
	case h.result <- err:
	case <-h.open:
	}
}
