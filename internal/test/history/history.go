// Package history generates random calls for tests, and checks that their results are linearizable or serializable.
package history

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

// A Kind is a kind of call.
type Kind int

// The kinds of call. Those from Push on use lists, and the others use integers.
const (
	Get        Kind = iota
	Set             // stores Arg
	Incr            // adds Arg
	Script          // adds Arg with GET and SET in a script
	Update          // adds Arg with Get and Set in a transaction
	RolledBack      // reads and overwrites in a transaction, which then fails with the value that it read
	Push            // appends Arg
	Pop
	Range
	kinds
)

// A Call is an operation on one key.
type Call struct {
	Kind Kind
	Key  string
	Arg  int64
}

// Random returns call number n of a test. Each key is used for only a few dozen calls, because the cost of the check
// grows exponentially with the number of unknown outcomes per key.
func Random(rng *rand.Rand, n int64) Call {
	c := Call{Kind: Kind(rng.IntN(int(kinds))), Arg: n + 1}
	c.Key = fmt.Sprintf("%t:%d", c.Kind >= Push, n/60+rng.Int64N(2))
	return c
}

// Read returns the call that reads all of c's key.
func (c Call) Read() Call {
	if c.Kind >= Push {
		return Call{Kind: Range, Key: c.Key}
	}
	return Call{Kind: Get, Key: c.Key}
}

// A Transactor runs fn as a transaction on a key.
type Transactor func(ctx context.Context, key string, fn func(context.Context, store.DB) error) error

// Run makes the call on s and returns its result as text.
func (c Call) Run(ctx context.Context, s *store.Store) (string, error) {
	return c.RunWith(ctx, s, func(ctx context.Context, key string, fn func(context.Context, store.DB) error) error {
		return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error { return fn(ctx, tx) }, key)
	})
}

var add = script.New[int64](`
	local n = (redis.call('GET', KEYS[1]) or 0) + ARGV[1]
	redis.call('SET', KEYS[1], n)
	return n`)

// RunWith is like Run, but uses transact for transactions.
func (c Call) RunWith(ctx context.Context, db store.DB, transact Transactor) (result string, err error) {
	var n int64
	list := types.NewList[string](db, c.Key)
	switch c.Kind {
	case Get:
		n, _, err = types.NewString[int64](db, c.Key).Get(ctx)
	case Set:
		n = c.Arg
		err = types.NewString[int64](db, c.Key).Set(ctx, c.Arg)
	case Incr:
		n, err = types.NewCounter(db, c.Key).Add(ctx, c.Arg)
	case Script:
		n, err = add.Run(ctx, db, []string{c.Key}, c.Arg)
	case Update, RolledBack:
		n, err = c.update(ctx, transact)
	case Push:
		n, err = list.PushBack(ctx, strconv.FormatInt(c.Arg, 10))
	case Pop:
		result, _, err = list.PopFront(ctx)
		return result, err
	case Range:
		all, err := list.Range(ctx, 0, -1)
		return strings.Join(all, " "), err
	}
	return strconv.FormatInt(n, 10), err
}

var errRollBack = errors.New("roll back")

func (c Call) update(ctx context.Context, transact Transactor) (old int64, err error) {
	err = transact(ctx, c.Key, func(ctx context.Context, tx store.DB) (err error) {
		value := types.NewString[int64](tx, c.Key)
		if old, _, err = value.Get(ctx); err == nil {
			err = value.Set(ctx, old+c.Arg)
		}
		if err == nil && c.Kind == RolledBack {
			return errRollBack
		}
		return err
	})
	if errors.Is(err, errRollBack) {
		return old, nil
	}
	return old + c.Arg, err
}
