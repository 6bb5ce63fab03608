//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/types"
)

func keyName(i int) string { return "key:" + strconv.Itoa(i) }

// valueOf returns the value of key i, which has 100 bytes.
func valueOf(i int) string { return fmt.Sprintf("%0100d", i) }

// Fill stores the first n keys.
func (c *child) Fill(n int, _ *none) error {
	return forEach(n, func(i int) error { return c.set(keyName(i), valueOf(i)) })
}

// Pad overwrites one key with size bytes, so that the log grows but the data does not.
func (c *child) Pad(size int, _ *none) error { return c.set("padding", strings.Repeat("x", size)) }

// set stores a string, and repeats the write while its outcome is unknown.
func (c *child) set(key, value string) error {
	for {
		err := types.NewString[string](c.node.Store(), key).Set(context.Background(), value)
		if !errors.Is(err, cluster.ErrUnknown) {
			return err
		}
	}
}

// Verify checks that the node's copies have the first n keys.
func (c *child) Verify(n int, _ *none) error {
	return forEach(n, func(i int) error {
		v, _, err := types.NewString[string](c.node.Local(), keyName(i)).Get(context.Background())
		if err == nil && v != valueOf(i) {
			return fmt.Errorf("%s has the value %q", keyName(i), v)
		}
		return err
	})
}

// forEach calls f concurrently for each number below n, and returns the first error.
func forEach(n int, f func(i int) error) error {
	const callers = 256
	var g errgroup.Group
	for first := range min(n, callers) {
		g.Go(func() (err error) {
			for i := first; i < n && err == nil; i += callers {
				err = f(i)
			}
			return err
		})
	}
	return g.Wait()
}

const (
	burstKeys = 10000
	burstTime = 500 * time.Millisecond
)

// A Burst is the load that one process generates in one iteration of a benchmark. It has a fixed duration rather than
// a fixed number of calls, so that faster callers do not finish early.
type Burst struct {
	Callers int
	Read    bool
}

// Burst gets or sets random keys, and returns the number of calls.
func (c *child) Burst(b Burst, calls *int64) (err error) {
	ctx, value := context.Background(), valueOf(0)
	*calls, err = b.run(func(key string) error {
		s := types.NewString[string](c.node.Store(), key)
		if b.Read {
			_, _, err := s.Get(ctx)
			return err
		}
		return s.Set(ctx, value)
	})
	return err
}

// run makes each caller repeat call for burstTime, and returns the number of calls.
func (b Burst) run(call func(key string) error) (int64, error) {
	var calls atomic.Int64
	var done atomic.Bool
	time.AfterFunc(burstTime, func() { done.Store(true) })
	err := forEach(b.Callers, func(caller int) (err error) {
		r := rand.New(rand.NewPCG(uint64(caller), 0))
		for ; err == nil && !done.Load(); calls.Add(1) {
			err = call(keyName(r.IntN(burstKeys)))
		}
		return err
	})
	return calls.Load(), err
}
