package lua

import "context"

type sweeper struct {
	context.Context
	in *Interp
}

func (s sweeper) Err() error {
	s.in.steps, s.in.heap.sweep, s.in.heap.orphans = 0, true, len(s.in.threads) > 0
	return s.Context.Err()
}

// AlwaysSweep returns a context that makes in sweep its stack and collect coroutines at every call
// and loop iteration.
func AlwaysSweep(ctx context.Context, in *Interp) context.Context { return sweeper{ctx, in} }
