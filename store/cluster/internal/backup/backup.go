// Package backup converts between the shards of a cluster and one backup in the format of a single store.
package backup

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/replicate"
)

// Merge combines the snapshots of all shards into one. It reads them concurrently, so that no sender waits for the
// others. Each function library is taken from the lowest-numbered shard that has it. log receives panics, and a
// warning for each other version.
func Merge(to io.Writer, shards []io.Reader, log *asynclog.Log) error {
	about := persist.Snapshot{History: replicate.NewHistory(), Databases: 1}
	readers := make([]*snapshot.Reader, len(shards))
	firstParts := make([]int, len(shards))
	for i, shard := range shards {
		r, err := snapshot.NewReader(shard, snapshot.Options{Name: fmt.Sprint("shard ", i)})
		if err != nil {
			return err
		}
		s := r.About()
		readers[i] = r
		firstParts[i] = about.Parts
		about.Clock = max(about.Clock, s.Clock)
		about.Keys += s.Keys
		about.Parts += s.Parts
		about.Timed += s.Timed
	}

	out, err := snapshot.NewWriter(to, about, snapshot.Options{})
	if err != nil {
		return err
	}

	copiers := make([]copier, len(shards))
	errs := make([]error, len(shards))
	var copies sync.WaitGroup
	for i, r := range readers {
		copies.Go(func() {
			defer func() {
				if v := recover(); v != nil {
					errs[i] = log.Panic("backup", v)
				}
			}()
			errs[i] = copiers[i].copy(out, r, firstParts[i])
		})
	}
	copies.Wait()
	if err := cmp.Or(errs...); err != nil {
		return err
	}

	if err := writeLibraries(out, copiers, log); err != nil {
		return err
	}
	return out.Close()
}

// A copier copies the keys of one shard, and collects its function libraries.
type copier struct{ libraries []library }

type library struct {
	name   string
	effect []byte
}

// copy writes the chunks of one shard, whose parts it numbers from firstPart.
func (c *copier) copy(to *snapshot.Writer, from *snapshot.Reader, firstPart int) error {
	for {
		chunk, err := from.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && chunk.Part == 0 {
			chunk.Effects, err = c.extractLibraries(chunk.Effects)
		}
		chunk.Part += firstPart
		if err == nil && len(chunk.Effects) > 0 {
			err = to.Write(chunk)
		}
		if err != nil {
			return err
		}
	}
}

// extractLibraries adds the function libraries in effects to c.libraries, and returns the other effects.
func (c *copier) extractLibraries(effects []byte) (rest []byte, err error) {
	in := effect.NewReader(effects)
	for {
		ef, ok := in.Next()
		if !ok {
			break
		}
		if ef.Op == effect.Library {
			encoded := effect.Append(nil, false, ef.Op, ef.DB, ef.Key, ef.Ints, ef.Blobs)
			c.libraries = append(c.libraries, library{string(ef.Key), encoded})
		} else {
			rest = effect.Append(rest, false, ef.Op, ef.DB, ef.Key, ef.Ints, ef.Blobs)
		}
	}
	return rest, in.Err()
}

// writeLibraries writes each function library in the version of the first shard that has it.
func writeLibraries(to *snapshot.Writer, shards []copier, log *asynclog.Log) error {
	written := map[string][]byte{}
	for i, shard := range shards {
		for _, l := range shard.libraries {
			if first, ok := written[l.name]; ok {
				if !bytes.Equal(first, l.effect) {
					log.Emit("backup library", slog.LevelWarn, "backup omits a shard's different version of a function library",
						"library", l.name, "shard", i, "remedy", "load one version on all shards with FUNCTION LOAD REPLACE")
				}
				continue
			}
			written[l.name] = l.effect
			if err := to.Write(persist.Chunk{Effects: l.effect}); err != nil {
				return err
			}
		}
	}
	return nil
}
