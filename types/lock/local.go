package lock

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// counterTTL is how long a counter in a local store remains after the clock has passed its token. token.lua has it
// as a literal.
const counterTTL = 24 * time.Hour

// errUnusual means that takeLocally or freeLocally leaves a case to the scripts.
var errUnusual = errors.New("lock: unusual case")

// takeLocally is takeByScript in Go, which is faster. If ok is false, it has not taken the lock and the script must
// run: the store is remote or rejects writes, a key holds something unexpected, or a counter must inherit a token.
func (l *Lock) takeLocally(ctx context.Context, value string, yield bool) (token int64, ok bool, err error) {
	const needs = runner.Writes | runner.Grows
	if l.remote || len(l.waiting) > engine.MaxString || runner.Admit(ctx, l.eng, needs) != nil {
		return 0, false, nil //nolint:nilerr // the script reports the error
	}
	db := bridge.Target(l.store).DB
	call := l.eng.StartCall()
	key := func(name string) engine.Key { return engine.StringKey(name).In(db) }
	keys := []engine.Key{key(l.key), key(l.counter), key(l.floor), key(l.queue)}
	m, err := runner.Run(ctx, l.eng, needs, keys, func(tx *engine.Tx) error {
		holder, err := tx.LookupAs(keys[0], engine.String)
		token = 0
		if holder != nil || err != nil {
			return err
		}
		if yield {
			if waiters, err := tx.Lookup(keys[3]); waiters != nil || err != nil {
				return err
			}
		}
		if token, err = l.issueToken(tx, keys[1], keys[2]); err != nil {
			return err
		}
		return tx.PutString(keys[0], []byte(value), tx.Now()+l.ttl.Milliseconds())
	})
	if err != nil {
		return 0, false, nil //nolint:nilerr // as above
	}
	return token, true, l.eng.FinishFastWrite(ctx, call, &keys[0], m)
}

// freeLocally is the usual case of freeByScript in Go: the lock has the given value, and no waiters. If ok is false, it
// has changed nothing and the script must run.
func (l *Lock) freeLocally(ctx context.Context, value string) (ok bool, err error) {
	if l.remote || runner.Admit(ctx, l.eng, runner.Writes) != nil {
		return false, nil //nolint:nilerr // the script reports the error
	}
	db := bridge.Target(l.store).DB
	call := l.eng.StartCall()
	keys := []engine.Key{engine.StringKey(l.key).In(db), engine.StringKey(l.waiting).In(db)}
	m, err := runner.Run(ctx, l.eng, runner.Writes, keys, func(tx *engine.Tx) error {
		holder, err := tx.LookupAs(keys[0], engine.String)
		if err != nil {
			return err
		}
		waiters, err := tx.Lookup(keys[1])
		if err != nil {
			return err
		}
		if holder == nil || string(holder.Bytes()) != value || waiters != nil {
			return errUnusual
		}
		_, err = tx.Delete(keys[0])
		return err
	})
	if err != nil {
		return false, nil //nolint:nilerr // as above
	}
	return true, l.eng.FinishFastWrite(ctx, call, &keys[0], m)
}

// issueToken returns the next token, and stores it in the counter and the floor.
func (l *Lock) issueToken(tx *engine.Tx, counterKey, floorKey engine.Key) (int64, error) {
	counter, last, err := readCounter(tx, counterKey)
	_, floor, floorErr := readCounter(tx, floorKey)
	if err != nil || floorErr != nil {
		return 0, errUnusual
	}
	if counter == nil && l.prefix != "" {
		return 0, errUnusual
	}
	now := l.eng.Wall().UnixMicro()
	token := max(now, last+1, floor+1)
	deadline := tx.Now() + counterTTL.Milliseconds() + (token-now)/1000
	if counter != nil && (counter.Deadline() == 0 || counter.Deadline() > deadline) {
		deadline = counter.Deadline()
	}
	text := strconv.AppendInt(make([]byte, 0, 20), token, 10)
	if err := tx.PutString(floorKey, text, 0); err != nil {
		return 0, err
	}
	return token, tx.PutString(counterKey, text, deadline)
}

// readCounter returns a counter's entry and number, or nil and 0 if it does not exist.
func readCounter(tx *engine.Tx, k engine.Key) (*engine.Entry, int64, error) {
	e, err := tx.LookupAs(k, engine.String)
	if e == nil || err != nil {
		return nil, 0, err
	}
	n, err := strconv.ParseUint(string(e.Bytes()), 10, 53) // the scripts hold no more bits
	return e, int64(n), err
}
