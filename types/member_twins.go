package types

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// A spelledCall runs a command for members that have several spellings.
type spelledCall struct {
	key       engine.Key
	kind      engine.Kind
	use       memberUse
	notation  notation
	spellings [][][]byte // of each member, beginning with its own encoding
}

// maxSpelledAttempts is the number of conflicts after which a remote call stops using a transaction.
const maxSpelledAttempts = 3

var errNeedsTx = errors.New("types: the change needs a transaction")

// run replaces each member in o with the spelling that is stored, and calls f.
//
// A remote transaction conflicts with every write to the key, so it is used only to add a time or to remove twins. All
// handles spell other values alike, and so cannot add twins of them.
func (c spelledCall) run(ctx context.Context, h *command.Target, o *operands, f func(*command.Target) error) error {
	if h.Remote == nil || h.Tx != nil {
		return h.Transact(ctx, c.key, !c.use.has(writes), func(at *command.Target) error {
			return c.attempt(ctx, at, o, false, f)
		})
	}
	if err := c.attempt(ctx, h, o, true, f); !errors.Is(err, errNeedsTx) {
		return err
	}

	// Another writer could starve the transaction. An error would not end it, because a conflict takes precedence.
	txCtx, abandon := context.WithCancel(ctx)
	defer abandon()
	attempts := 0
	mayHaveWritten := false
	err := h.Transact(txCtx, c.key, false, func(at *command.Target) error {
		attempts++
		if attempts > maxSpelledAttempts {
			abandon()
			return txCtx.Err()
		}
		err := c.attempt(ctx, at, o, false, f)
		mayHaveWritten = err == nil
		return err
	})
	isRefused := err != nil && isInconclusive(err) && !mayHaveWritten // by Redis 6, or by an ACL rule
	if attempts > maxSpelledAttempts || isRefused {
		return c.attempt(ctx, h, o, false, f)
	}
	return err
}

// attempt implements run at a target. If f removes a member, attempt also removes its twins. If mayDecline is true, it
// returns errNeedsTx instead of making a change that needs a transaction.
func (c spelledCall) attempt(
	ctx context.Context, at *command.Target, o *operands, mayDecline bool, f func(*command.Target) error,
) error {
	stored, err := command.Stored(ctx, at, c.key, c.kind, slices.Concat(c.spellings...))
	if !isInconclusive(err) {
		return err
	}

	chosen := make(map[string]bool)    // for the earlier members, so that one value counts once
	twins := make(map[string][][]byte) // the other stored spellings, by the chosen one
	var withTwins [][]byte
	addsTime := false
	for i, all := range c.spellings {
		if stored[string(all[0])] && c.notation.hasOtherZone(all[0]) {
			all = all[:1] // its other spellings do not find it, so they are members of their own
		}
		existing := slices.DeleteFunc(slices.Clone(all), func(b []byte) bool { return !stored[string(b)] })
		candidates := all
		if len(existing) > 0 {
			candidates = existing
		}
		name := candidates[0]
		earlier := slices.IndexFunc(candidates, func(b []byte) bool { return chosen[string(b)] })
		if earlier >= 0 && (len(existing) == 0 || c.use.has(removes)) {
			name = candidates[earlier]
		}
		chosen[string(name)] = true
		o.parts[i*c.use.step()] = name
		if len(o.scored) > 0 {
			o.scored[i].Member = name
		}
		addsTime = addsTime || (len(existing) == 0 && c.use.has(adds) && c.notation.isTime())

		existing = slices.DeleteFunc(existing, func(b []byte) bool { return bytes.Equal(b, name) })
		if len(existing) > 0 && c.use.has(writes) {
			withTwins = append(withTwins, name)
			twins[string(name)] = append(twins[string(name)], existing...)
		}
	}
	if mayDecline && (addsTime || withTwins != nil) {
		return errNeedsTx
	}
	if err := f(at); err != nil || withTwins == nil {
		return err
	}

	// The use does not tell whether a member is gone, because a TTL in the past also removes it.
	remaining, err := command.Stored(ctx, at, c.key, c.kind, withTwins)
	if err != nil {
		return err
	}
	var obsolete [][]byte
	for _, name := range withTwins {
		if !remaining[string(name)] {
			obsolete = append(obsolete, twins[string(name)]...)
		}
	}
	return command.RemoveMembers(ctx, at, c.key, c.kind, obsolete)
}
