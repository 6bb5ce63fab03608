package server

import (
	"fmt"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// This file is used only with -tags invariants. It makes a command of any user panic if it uses a key that the
// permission check does not see. Fast paths and session commands get their keys only from the decoder, so those keys
// are verified. Ops can also compute keys, so each of their lookups is verified too.

// verifyKeys makes c, a call of cmd, verify its keys.
func (c *call) verifyKeys(cmd *command.Named) {
	v := &verifiedCall{Call: c.Call, cmd: cmd, seen: map[uint64]arg.KeyFlags{}}
	c.Call = v

	// As in Redis, key permissions do not restrict commands such as SCAN and FLUSHDB.
	if c.keyed != nil && !cmd.Scope.CoversShards() && !cmd.Meta().Flags.Has(command.WholeStore) {
		c.keyed = &verifiedKeyed{c.keyed, v.verify}
	}
}

// A verifiedCall records which keys the permission check sees in the arguments that it decodes.
type verifiedCall struct {
	command.Call
	cmd *command.Named

	seen     map[uint64]arg.KeyFlags // by hash
	readsAny bool                    // the call needs permission to read all keys

	argv [][]byte // reused, as is keys, so that tests can count allocations in this build too
	keys []arg.KeyUse
}

func (v *verifiedCall) Decode(w *arg.Walker, args [][]byte, db int) error {
	if err := v.Call.Decode(w, args, db); err != nil {
		return err
	}
	var name [2][]byte
	v.argv = append(append(v.argv[:0], name[:v.cmd.Meta().NameLen()]...), args...)
	v.keys = v.cmd.AppendExactKeys(v.keys[:0], v.argv)
	v.readsAny = v.cmd.PatternOption(v.argv) != ""
	clear(v.seen)
	for _, k := range v.keys {
		v.seen[engine.HashOf(v.argv[k.At])] |= k.Flags
	}
	for _, k := range w.Keys {
		v.verify(k, false)
	}
	return nil
}

// verify panics unless the permission check has seen this use of k.
func (v *verifiedCall) verify(k engine.Key, writes bool) {
	meta := v.cmd.Meta()
	flags, seen := v.seen[k.Hash]
	// As in Redis, XREADGROUP needs only the permission to read.
	mayWrite := flags&(arg.RW|arg.OW|arg.RM) != 0 || meta.Name == "xreadgroup"
	switch {
	case !seen && !v.readsAny:
		panic(fmt.Sprintf("server: %s uses the key %q, which the permission check does not see", meta.Name, k.B))
	case writes && !mayWrite:
		panic(fmt.Sprintf("server: %s writes the key %q, which the permission check sees as read", meta.Name, k.B))
	}
}

// verifiedKeyed passes the keys that its op looks up to verify.
type verifiedKeyed struct {
	command.Keyed
	verify func(k engine.Key, writes bool)
}

func (k *verifiedKeyed) Run(tx *engine.Tx, out *wire.Writer) error {
	tx.VerifyKeys(k.verify)
	defer tx.VerifyKeys(nil)
	return k.Keyed.Run(tx, out)
}
