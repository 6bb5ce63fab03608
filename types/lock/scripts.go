package lock

import (
	"context"
	_ "embed" // for the scripts

	"github.com/residedb/reside/internal/bridge/scriptrun"
)

// Each file describes its keys, its arguments and its reply.
var (
	//go:embed token.lua
	tokenSource string
	//go:embed try.lua
	trySource string
	//go:embed turn.lua
	turnSource string
	//go:embed withdraw.lua
	withdrawSource string
	//go:embed renew.lua
	renewSource string
	//go:embed release.lua
	releaseSource string
)

var (
	tryScript      = scriptrun.New(tokenSource + trySource)
	turnScript     = scriptrun.New(tokenSource + turnSource)
	withdrawScript = scriptrun.New(withdrawSource)
	renewScript    = scriptrun.New(renewSource)
	releaseScript  = scriptrun.New(releaseSource)
)

// run runs s, which is tryScript or turnScript. It adds the keys and arguments that the two have in common.
func (l *Lock) run(ctx context.Context, s *scriptrun.Script, value string, keys []string, args ...any) (int64, error) {
	keys = append(append(make([]string, 0, 8), l.key, l.counter), keys...)
	args = append(append(make([]any, 0, 12), value, l.ttl.Milliseconds()), args...)
	hasFloor := !l.remote
	if hasFloor {
		keys = append(keys, l.floor)
	}

	// Each argument costs a server time, so the optional ones are omitted if possible.
	if hasFloor {
		args = append(args, len(l.prefix), hasFloor)
	} else if l.prefix != "" {
		args = append(args, len(l.prefix))
	}
	return scriptrun.Run[int64](ctx, l.store, s, keys, args...)
}

// takeByScript takes the lock if it is free. If yield is true, it must also have no waiters.
func (l *Lock) takeByScript(ctx context.Context, value string, yield bool) (int64, error) {
	if yield {
		return l.run(ctx, tryScript, value, []string{l.queue})
	}
	return l.run(ctx, tryScript, value, nil)
}
