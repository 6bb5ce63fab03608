package bridge

import (
	"bytes"
	"context"
	_ "embed" // for the script
	"errors"
	"sync"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

//go:embed may_read.lua
var mayReadSource string

var mayReadScript = sync.OnceValue(func() *command.Lua {
	s := command.NewLua(mayReadSource)
	s.ReadOnly = true
	return s
})

// MayRead reports whether the store of t may pass keys to a read-only script. It reports true if the server
// cannot tell, as Redis 6 cannot. own is a key that the store may read.
//
// Call it before an optional read, because a denied one appears in the server's ACL LOG, on which operators alert.
func MayRead(ctx context.Context, t *command.Target, own string, keys []string) (bool, error) {
	_, isNodeCopy := t.Remote.(*command.Copies)
	if t.Remote == nil || isNodeCopy {
		return true, nil
	}
	args := make([][]byte, len(keys))
	for i, key := range keys {
		args[i] = []byte(key)
	}
	var ownKeys []engine.Key
	if own != "" {
		ownKeys = append(ownKeys, engine.StringKey(own).In(t.DB))
	}
	allowed, err := command.Eval(ctx, t, mayReadScript(), ownKeys, args, command.EvalOptions{Stale: true})
	if IsRefusal(allowed, err) {
		return true, nil
	}
	return err == nil && allowed.N == 1, err
}

// IsRefusal reports whether v and err, the results of a request, mean that the server has denied or disabled a command.
// Other failures may pass.
func IsRefusal(v reply.Value, err error) bool {
	if v.Kind != reply.Error {
		return errors.Is(err, errors.ErrUnsupported)
	}
	return bytes.HasPrefix(v.Text, []byte("NOPERM ")) || bytes.HasPrefix(v.Text, []byte("ERR "))
}
