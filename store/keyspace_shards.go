package store

import (
	"context"
	"math/rand/v2"

	"github.com/residedb/reside/internal/command"
)

// localShards reads the whole keyspace of a cluster node's local store, one shard at a time.
type localShards []*command.Target

func (shards localShards) len(ctx context.Context) (sum int64, err error) {
	for _, t := range shards {
		n, err := keyspaceOf(t).Len(ctx)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

func (shards localShards) keys(ctx context.Context, pattern string) (all []string, err error) {
	for _, t := range shards {
		keys, err := keyspaceOf(t).Keys(ctx, pattern)
		if err != nil {
			return nil, err
		}
		all = append(all, keys...)
	}
	return all, nil
}

func (shards localShards) randomKey(ctx context.Context) (key string, ok bool, err error) {
	r := rand.New(rand.NewPCG(uint64(shards[0].Engine.Wall().UnixNano()), 0))
	for _, i := range r.Perm(len(shards)) {
		key, ok, err = keyspaceOf(shards[i]).RandomKey(ctx)
		if ok || err != nil {
			break
		}
	}
	return key, ok, err
}
