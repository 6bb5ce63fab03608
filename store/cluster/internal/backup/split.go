package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
)

// Split loads a backup into one empty engine per shard. Each gets its own keys and all function libraries. If maxMemory
// is not 0, each shard must fit in its share of it.
func Split(ctx context.Context, from *snapshot.Reader, shards []*engine.Engine, maxMemory int64) error {
	s := &splitter{engines: shards, effects: make([][]byte, len(shards)), maxMemory: maxMemory}
	for _, e := range shards {
		s.recoveries = append(s.recoveries, e.Recover())
	}

	err := s.load(ctx, from)
	for _, r := range s.recoveries {
		err = cmp.Or(err, r.End(nil))
	}
	if err != nil {
		return err
	}
	return checkLibraries(ctx, shards[0].Libraries())
}

// A splitter distributes the chunks of a backup. Its slices are indexed by shard.
type splitter struct {
	engines    []*engine.Engine
	recoveries []*engine.Recovery
	effects    [][]byte // those of the current chunk
	maxMemory  int64
}

func (s *splitter) load(ctx context.Context, from *snapshot.Reader) error {
	for ctx.Err() == nil {
		chunk, err := from.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := s.divide(chunk.Effects); err != nil {
			return err
		}

		for shard, r := range s.recoveries {
			if err := r.Load(s.effects[shard]); err != nil {
				return &persist.CorruptionError{File: "the backup", Offset: chunk.Offset, Reason: err.Error()}
			}
			s.effects[shard] = s.effects[shard][:0]
			if err := s.checkMemory(shard); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// divide appends each of the effects to those of its shard.
func (s *splitter) divide(effects []byte) error {
	in := effect.NewReader(effects)
	for ef, ok := in.Next(); ok; ef, ok = in.Next() {
		switch {
		case ef.Op == effect.SetReplInfo:
			// A cluster does not continue the replication of the store that wrote the backup.
		case ef.Op == effect.Library:
			for shard := range s.effects {
				s.add(shard, ef)
			}
		case ef.DB != 0:
			return databaseError(ef.DB)
		default:
			s.add(sharding.OfKey(ef.Key, len(s.effects)), ef)
		}
	}
	return in.Err()
}

func (s *splitter) add(shard int, ef *effect.Effect) {
	s.effects[shard] = effect.Append(s.effects[shard], false, ef.Op, 0, ef.Key, ef.Ints, ef.Blobs)
}

func (s *splitter) checkMemory(shard int) error {
	// A full cluster may be slightly above its limit, and must be able to start from its own backup.
	share := s.maxMemory / int64(len(s.engines))
	if s.maxMemory > 0 && s.engines[shard].Memory()-share > share/4 {
		return fmt.Errorf("%w: shard %d exceeds its share of %d bytes; raise Options.MaxMemory", errTooLarge, shard, share)
	}
	return nil
}
