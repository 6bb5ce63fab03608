package disk

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

// Options configures a Dir.
type Options struct {
	// SegmentSize is the size in bytes at which a new log segment is started, unless the disk has little room.
	// The default is 16 MiB.
	SegmentSize int64
	// OnData, if not nil, is called by Open with the data of each entry in the log, even if a snapshot covers it.
	OnData func(data []byte)
}

const defaultSegmentSize = 16 << 20

// Contents is the state that Open has recovered. The caller owns it.
type Contents struct {
	Identity  []byte // nil in a new directory
	Shards    map[int]*Shard
	Conflicts []uint64 // see AddConflict
}

// ErrStandalone is returned by Open for a directory that store.Open has created.
var ErrStandalone = errors.New("the directory belongs to a standalone store: give the node a directory of its own")

// Open locks the directory and recovers its contents. It returns persist.ErrLocked if the directory is in use,
// persist.ErrCorrupt if a file is corrupt or missing, and persist.ErrVersion if the format is too new. If it fails,
// it has changed nothing but the lock file. It does not read the snapshots.
//
// Open succeeds on a full disk. In that case the last batch, if a crash interrupted its Write, is not known to be
// durable until another Write has succeeded. That Write may be empty.
func Open(ctx context.Context, fs vfs.FS, o Options) (*Dir, Contents, error) {
	lock, err := fs.Lock(lockName)
	if errors.Is(err, vfs.ErrLocked) {
		err = persist.ErrLocked
	}
	if err != nil {
		return nil, Contents{}, err
	}

	if o.SegmentSize <= 0 {
		o.SegmentSize = defaultSegmentSize
	}
	d := &Dir{
		fs:            directory{FS: fs, publishing: make(chan struct{}, 1)},
		lock:          lock,
		segmentSize:   o.SegmentSize,
		shards:        map[int]*shardIndex{},
		staged:        map[int]bounds{},
		manifestStale: true,
		compactDue:    true,
	}

	c := Contents{Shards: map[int]*Shard{}}
	files, err := fs.List()
	if err == nil {
		err = d.load(ctx, files, &c, o.OnData)
	}
	if err != nil {
		return nil, Contents{}, errors.Join(err, d.Close())
	}

	// Nothing is deleted or truncated until all checks have passed, so that a corrupt directory stays as it was found.
	d.updateFree()
	d.cleanUp(files)
	return d, c, nil
}

// load reads the directory, which has the given files, into d and contents. onData is Options.OnData.
func (d *Dir) load(ctx context.Context, files []string, contents *Contents, onData func([]byte)) error {
	if !slices.Contains(files, manifestName) {
		return checkNew(files)
	}
	manifest, err := d.readManifest()
	if err != nil {
		return err
	}
	d.identity = manifest.identity
	contents.Identity = slices.Clone(manifest.identity)
	d.segments = manifest.segments
	contents.Conflicts = conflicts(files)

	apply := func(u *Update, after int64) {
		if contents.Shards[u.Shard] == nil {
			contents.Shards[u.Shard] = new(Shard)
		}
		contents.Shards[u.Shard].apply(u)
		contents.Shards[u.Shard].appendEntries(u.Entries)
		d.shard(u.Shard).record(u, after)
		d.noteData(u, after)
		for _, e := range u.Entries {
			if onData != nil && carriesData(e) {
				onData(e.GetData())
			}
		}
	}

	// The manifest comes first, because its updates are resets, which would discard the entries from the log.
	for i := range manifest.shards {
		apply(&manifest.shards[i], 0)
	}
	if err := d.loadLog(ctx, files, apply); err != nil {
		return err
	}

	// To replay, a truncated log looks like a torn write. The manifest shows whether synced records are missing.
	if d.position < manifest.position {
		return fmt.Errorf("%w: the log ends at record %d, but %d were synced",
			persist.ErrCorrupt, d.position, manifest.position)
	}

	for id, s := range contents.Shards {
		s.Quarantine = findQuarantine(files, id, s.Member)
	}

	// Only the final state must be complete. Older batches may name snapshots and entries that have been deleted.
	return checkShards(contents.Shards, files)
}

func (d *Dir) loadLog(ctx context.Context, files []string, apply func(*Update, int64)) (err error) {
	if len(d.segments) == 0 {
		return nil
	}
	for i, s := range d.segments {
		if !slices.Contains(files, s.file()) {
			return fmt.Errorf("%w: log segment %s is missing", persist.ErrCorrupt, s.file())
		}
		if d.segments[i].size, err = d.fs.fileSize(s.file()); err != nil {
			return err
		}
	}

	d.log, d.view = openLog(d.fs, d.segments)
	d.position, err = replay(ctx, d.log, d.segments[0].after, apply)
	return err
}

// checkNew returns an error if a directory without a manifest holds data.
func checkNew(files []string) error {
	for _, file := range files {
		if isSegment(file) {
			return fmt.Errorf("%w: there is a log, but the identity file %s is missing", persist.ErrCorrupt, manifestName)
		}
		for _, pattern := range []string{"log-*.rlog", snapdir.Pattern} {
			if ok, _ := path.Match(pattern, file); ok {
				return ErrStandalone
			}
		}
	}
	return nil
}

// checkShards returns an error if a shard lacks its snapshot file or some of its entries.
func checkShards(shards map[int]*Shard, files []string) error {
	for _, id := range slices.Sorted(maps.Keys(shards)) {
		s := shards[id]
		if file := s.Snapshot.File; file != "" && !slices.Contains(files, file) {
			return fmt.Errorf("%w: snapshot %s of shard %d is missing", persist.ErrCorrupt, file, id)
		}
		if !consecutive(s.Entries, s.Snapshot.Meta.GetIndex()+1) {
			return missingEntries(id)
		}
	}
	return nil
}

func missingEntries(shard int) error {
	return fmt.Errorf("%w: log entries of shard %d are missing", persist.ErrCorrupt, shard)
}

// cleanUp makes the recovered state durable and removes the files that it does not use. If the disk fails, the next
// Write completes the work or reports the error.
func (d *Dir) cleanUp(files []string) {
	for _, file := range files {
		name, temp := strings.CutSuffix(file, tempSuffix)
		base := strings.TrimSuffix(name, sumsSuffix)

		// Unused files count too, or a new snapshot could get a name that is listed as garbage.
		d.lastSnapshot.Store(max(d.lastSnapshot.Load(), snapshotNumber(base)))
		switch data := isSegment(name) || isSnapshot(base) || isQuarantine(name); {
		case temp && (data || name == manifestName):
			_ = d.fs.Remove(file)
		case data:
			// The batch that made a file obsolete may not be durable yet, so its removal waits for prepare. Files that
			// are in use are spared then.
			d.garbage = append(d.garbage, file)
		}
	}

	if d.identity == nil {
		d.removeGarbage()
		return
	}

	// The torn tail is freed first, because the new segment and manifest need space.
	if d.view != nil && d.view.tornAt > 0 {
		d.lastSegment().size = d.view.tornAt
		d.truncateTail()
	}
	d.updateSize()
	_ = d.prepare()
}
