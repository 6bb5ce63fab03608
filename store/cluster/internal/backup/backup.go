// Package backup converts between the shards of a cluster and one backup in the format of a single store.
package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/replicate"
)

// Merge combines the snapshots of all shards into one. It reads them concurrently, so that no sender waits for the
// others. log receives panics.
func Merge(to io.Writer, shards []io.Reader, log *asynclog.Log) error {
	about := persist.Snapshot{History: replicate.NewHistory(), Databases: 1}
	readers, firstParts := make([]*snapshot.Reader, len(shards)), make([]int, len(shards))
	for i, shard := range shards {
		r, err := snapshot.NewReader(shard, snapshot.Options{Name: fmt.Sprint("shard ", i)})
		if err != nil {
			return err
		}
		s := r.About()
		readers[i], firstParts[i], about.Clock = r, about.Parts, max(about.Clock, s.Clock)
		about.Keys, about.Parts, about.Timed = about.Keys+s.Keys, about.Parts+s.Parts, about.Timed+s.Timed
	}
	w, err := snapshot.NewWriter(to, about, snapshot.Options{})
	if err != nil {
		return err
	}
	m, errs := &merger{to: w}, make([]error, len(shards))
	var copies sync.WaitGroup
	for i, r := range readers {
		copies.Go(func() {
			defer func() {
				if v := recover(); v != nil {
					errs[i] = log.Panic("backup", v)
				}
			}()
			errs[i] = m.copy(r, firstParts[i])
		})
	}
	copies.Wait()
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	return w.Close()
}

type merger struct {
	to        *snapshot.Writer
	libraries sync.Map // the names of the function libraries that have been written
}

// copy writes the chunks of one shard, whose parts it numbers from firstPart.
func (m *merger) copy(from *snapshot.Reader, firstPart int) error {
	for {
		c, err := from.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && c.Part == 0 {
			c.Effects, err = m.dropRepeatedLibraries(c.Effects)
		}
		if c.Part += firstPart; err == nil && len(c.Effects) > 0 {
			err = m.to.Write(c)
		}
		if err != nil {
			return err
		}
	}
}

// dropRepeatedLibraries returns effects without the function libraries that another shard has contributed.
func (m *merger) dropRepeatedLibraries(effects []byte) (rest []byte, err error) {
	in := effect.NewReader(effects)
	for ef, ok := in.Next(); ok; ef, ok = in.Next() {
		if ef.Op == effect.Library {
			if _, repeated := m.libraries.LoadOrStore(string(ef.Key), true); repeated {
				continue
			}
		}
		rest = effect.Append(rest, false, ef.Op, ef.DB, ef.Key, ef.Ints, ef.Blobs)
	}
	return rest, in.Err()
}
