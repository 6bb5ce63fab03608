package remote

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/hashslot"
)

// needsFanOut reports whether q cannot go to a single cluster slot, because it has no keys or keys in several
// slots. Any node can answer TIME.
func needsFanOut(q *command.Request) bool {
	if len(q.Keys) == 0 {
		return q.Script == nil && q.Info.Name != "time"
	}
	return len(q.Keys) > 1 && inOneSlot(q.Keys) != nil
}

func (s *servers) fanOut(ctx context.Context, q *command.Request) (reply.Value, error) {
	switch {
	case len(q.Keys) == 0:
		return s.onEveryShard(ctx, q)
	case q.Info.Name == "mget" || q.Info.Name == "mset":
		return s.slotBySlot(ctx, q)
	case q.CountsKeys:
		return s.countBySlot(ctx, q)
	}
	return reply.Value{}, inOneSlot(q.Keys)
}

// onEveryShard sends q to every primary and merges the replies. It sums integers and concatenates arrays. For other
// reply types it returns the reply of a random primary.
func (s *servers) onEveryShard(ctx context.Context, q *command.Request) (all reply.Value, err error) {
	if q.DB != 0 {
		return all, s.noDatabase(q.DB)
	}
	err = s.retry(ctx, policy{}, func(*failure) error { // flushing twice is harmless
		where, err := s.surveyOnce(ctx)
		if err != nil {
			return err
		}
		nodes := where.nodes()
		all = reply.Value{}
		for _, i := range rand.Perm(len(nodes)) {
			v, err := s.attempt(ctx, q, route{addr: nodes[i], cluster: true})
			if errors.Is(err, errLeaderLost) && writes(q) {
				return unknown(errLeaderLost)
			} else if err != nil {
				return err
			}
			all = merge(all, v)
		}
		return nil
	})
	return all, err
}

// merge adds v, the reply of one shard, to all, the merged replies of other shards.
func merge(all, v reply.Value) reply.Value {
	if !v.NotNull() {
		return all
	}
	return reply.Value{Kind: v.Kind, Text: v.Text, N: all.N + v.N, Elems: append(all.Elems, v.Elems...)}
}

// slotBySlot runs an MGET or MSET whose keys span several cluster slots. It sends one request per slot, in
// parallel, and merges the replies. If any request of an MSET fails, the error matches ErrUnknown, because the
// other requests may have been applied.
func (s *servers) slotBySlot(ctx context.Context, q *command.Request) (reply.Value, error) {
	all := reply.Value{Kind: reply.Array, Elems: make([]reply.Value, len(q.Keys))}
	err := inParallel(indexesBySlot(q), func(at []int) error {
		v, err := s.call(ctx, partOf(q, at))
		for j, i := range at {
			all.Elems[i] = v.At(j)
		}
		return err
	})
	switch {
	case !writes(q):
		return all, err
	case err != nil:
		return reply.Value{}, unknown(err)
	}
	return reply.Value{Kind: reply.String, Text: []byte("OK")}, nil
}

// countBySlot runs a script with [command.Request.CountsKeys] once for each slot of its keys, in parallel.
func (s *servers) countBySlot(ctx context.Context, q *command.Request) (reply.Value, error) {
	argv := q.Commands[0]
	scriptArgs := argv[len(argv)-len(q.Keys):]
	var sum atomic.Int64
	var uncertainErr atomic.Pointer[error]
	err := inParallel(indexesBySlot(q), func(indexes []int) error {
		part := &command.Request{Info: q.Info, DB: q.DB, Script: q.Script}
		partArgv := append(make([][]byte, 0, 3+2*len(indexes)), argv[0], argv[1], []byte(strconv.Itoa(len(indexes))))
		for _, i := range indexes {
			part.Keys = append(part.Keys, q.Keys[i])
			partArgv = append(partArgv, q.Keys[i].B)
		}
		for _, i := range indexes {
			partArgv = append(partArgv, scriptArgs[i])
		}
		part.Commands = [][][]byte{partArgv}

		v, err := s.call(ctx, part)
		sum.Add(v.N)
		if errors.Is(err, ErrUnknown) {
			uncertainErr.Store(&err)
		}
		return err
	})

	// Any other error would tell the caller that the sum is exact.
	if uncertain := uncertainErr.Load(); uncertain != nil {
		err = *uncertain
	}
	return reply.Value{Kind: reply.Integer, N: sum.Load()}, err
}

// indexesBySlot groups the indexes of q.Keys by the cluster slots of the keys.
func indexesBySlot(q *command.Request) [][]int {
	indexes := map[int][]int{}
	for i, k := range q.Keys {
		slot := hashslot.KeySlot(k.B)
		indexes[slot] = append(indexes[slot], i)
	}
	return slices.Collect(maps.Values(indexes))
}

// partOf returns the part of q that concerns the keys with the given indexes. q holds either one command for each key,
// or one command with the same number of arguments for each key.
func partOf(q *command.Request, indexes []int) *command.Request {
	part := &command.Request{Info: q.Info, DB: q.DB}
	args := q.Commands[0]
	if len(q.Commands) == 1 {
		part.Commands = [][][]byte{{args[0]}}
	}
	for _, i := range indexes {
		part.Keys = append(part.Keys, q.Keys[i])
		each := (len(args) - 1) / len(q.Keys)
		if len(q.Commands) == 1 {
			part.Commands[0] = append(part.Commands[0], args[1+i*each:][:each]...)
		} else {
			part.Commands = append(part.Commands, q.Commands[i])
		}
	}
	return part
}

// inParallel calls f for each element of all on up to 64 goroutines, so that their commands are pipelined. It
// returns one of the errors, if any.
func inParallel[T any](all []T, f func(T) error) error {
	const maxWorkers = 64
	var work sync.WaitGroup
	errs := make([]error, min(len(all), maxWorkers))
	for w := range errs {
		work.Go(func() {
			for i := w; i < len(all) && errs[w] == nil; i += maxWorkers {
				errs[w] = f(all[i])
			}
		})
	}
	work.Wait()
	return cmp.Or(errs...)
}
