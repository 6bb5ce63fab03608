// Package persisttest provides conformance tests for implementations of the interfaces in package persist, in the
// manner of testing/slogtest:
//
//	func TestMine(t *testing.T) {
//		storage := newStorage(t)
//		persisttest.TestSnapshotter(t, func() persist.Snapshotter { return mine.Open(storage) })
//	}
//
// The function is called repeatedly and must always open the same storage, which is initially empty. Each call
// simulates a new process: any work left unfinished by the previous instance is never completed.
//
// [TestSnapshotter], [TestLog] and [TestBucket] each check one interface. TestBucket uses several instances at once.
package persisttest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/persist"
)

// TestSnapshotter checks that an implementation of persist.Snapshotter meets the interface's contract. Each
// requirement is a subtest. The test needs about 20 MB of memory and of storage.
func TestSnapshotter(t *testing.T, open func() persist.Snapshotter) {
	for _, c := range snapshotterCases() {
		t.Run(c.name, func(t *testing.T) {
			if err := c.check(snapshotFixture{t.Context(), open}); err != nil {
				t.Error(err)
			}
		})
	}
}

// snapshotFixture holds the Snapshotter under test.
type snapshotFixture struct {
	ctx  context.Context
	open func() persist.Snapshotter
}

type snapshotterCase struct {
	name  string
	check func(snapshotFixture) error
}

// snapshotterCases returns the subtests of TestSnapshotter. They must run in order against the same storage.
func snapshotterCases() []snapshotterCase {
	return []snapshotterCase{
		{"an empty backend has no snapshot", emptyBackend},
		{"Open returns the committed snapshot", committed},
		{"zero and large metadata values are preserved", numbers},
		{"a snapshot may have no chunks", noChunks},
		{"a snapshot is invisible before Commit", unfinished},
		{"an aborted snapshot is invisible", aborted},
		{"Abort after Commit does nothing", abortedLate},
		{"Open returns the snapshot committed last", newest},
		{"concurrent writes", concurrent},
		{"many parts, most of them empty", manyParts},
		{"big chunks", bigChunks},
		{"keys that span chunks", longKeys},
		{"the caller owns the bytes that Next returns", owned},
		{"a reader can be closed early", endedEarly},
		{"Next keeps returning EOF", end},
		{"calls fail with a canceled context", cancelledBefore},
		{"cancellation fails reads and writes in progress", cancelledWhile},
	}
}

// content holds the metadata of a snapshot and its chunks, by part.
type content struct {
	about persist.Snapshot
	parts [][]persist.Chunk
}

// contentOf generates a test snapshot at position with the given number of parts, chunks per part and approximate
// chunk size.
func contentOf(position int64, parts, chunks, size int) content {
	c := content{
		about: persist.Snapshot{
			History:   "00112233445566778899aabbccddeeff",
			Position:  position,
			Clock:     1_700_000_000_000 + position,
			Databases: 16,
			Parts:     parts,
		},
		parts: make([][]persist.Chunk, parts),
	}
	for part := range parts {
		for i := range chunks {
			c.add(part, i+1, keysOf(position, part, i, i+1, size))
		}
	}
	return c
}

func (c *content) add(part, keys int, effects []byte) {
	c.about.Keys += int64(keys)
	c.parts[part] = append(c.parts[part], persist.Chunk{Part: part, Keys: keys, Effects: effects})
}

// keysOf returns effects that create the given number of string keys. The first value has about size bytes.
func keysOf(position int64, part, chunk, keys, size int) (effects []byte) {
	for i := range keys {
		key := fmt.Appendf(nil, "key %d of chunk %d of part %d", i, chunk, part)
		value := bytesOf(position, part, chunk, size)
		if i > 0 {
			value = key
		}
		effects = effect.Append(effects, false, effect.StringPut, part%3, key, []int64{int64(i) * 1_700_000_000_000, 0}, [][]byte{value})
	}
	return effects
}

// bytesOf returns about size bytes that are unique to position, part and chunk. They are compressible if chunk is
// even and random otherwise.
func bytesOf(position int64, part, chunk, size int) []byte {
	b := fmt.Appendf(nil, "at %d, part %d, chunk %d: ", position, part, chunk)
	if chunk%2 == 0 {
		return bytes.Repeat(b, size/len(b)+1)
	}
	more := make([]byte, max(size-len(b), 0))
	_, _ = rand.NewChaCha8([32]byte{byte(position), byte(part), byte(chunk)}).Read(more) // never fails
	return append(b, more...)
}

// save writes c to s as a snapshot and commits it.
func (p snapshotFixture) save(s persist.Snapshotter, c content) error {
	w, err := p.begin(s, c)
	if err != nil {
		return err
	}
	if err := w.Commit(); err != nil {
		return fmt.Errorf("Commit: %w", err)
	}
	return nil
}

// begin creates a snapshot in s and writes all chunks of c, without committing it. The parts are interleaved, and
// the buffer is overwritten after each Write.
func (p snapshotFixture) begin(s persist.Snapshotter, c content) (persist.SnapshotWriter, error) {
	w, err := s.Create(p.ctx, c.about)
	if err != nil {
		return nil, fmt.Errorf("Create: %w", err)
	}
	var lent []byte
	more := true
	for i := 0; more; i++ {
		more = false
		for _, chunks := range c.parts {
			if i >= len(chunks) {
				continue
			}
			more = true
			if lent, err = lend(w, chunks[i], lent); err != nil {
				return nil, errors.Join(err, w.Abort())
			}
		}
	}
	return w, nil
}

// lend writes c to w from the scratch buffer lent and then overwrites the buffer, to detect a writer that retains
// it. It returns the buffer for reuse.
func lend(w persist.SnapshotWriter, c persist.Chunk, lent []byte) ([]byte, error) {
	lent = append(lent[:0], c.Effects...)
	c.Effects = lent
	err := w.Write(c)
	for i := range lent {
		lent[i] = 0xAA
	}
	if err != nil {
		return lent, fmt.Errorf("Write: %w", err)
	}
	return lent, nil
}

// saveConcurrently writes c to s with one goroutine per part and commits the snapshot.
func (p snapshotFixture) saveConcurrently(s persist.Snapshotter, c content) error {
	w, err := s.Create(p.ctx, c.about)
	if err != nil {
		return fmt.Errorf("Create: %w", err)
	}
	errs := make([]error, len(c.parts))
	var all sync.WaitGroup
	for part, chunks := range c.parts {
		all.Go(func() {
			var lent []byte
			for _, chunk := range chunks {
				lent, errs[part] = lend(w, chunk, lent)
				if errs[part] != nil {
					return
				}
			}
		})
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		return errors.Join(err, w.Abort())
	}
	if err := w.Commit(); err != nil {
		return fmt.Errorf("Commit: %w", err)
	}
	return nil
}

// find checks that the newest snapshot in s matches want.
func (p snapshotFixture) find(s persist.Snapshotter, want content) error {
	r, err := s.Open(p.ctx)
	if err != nil {
		return fmt.Errorf("Open: %w", err)
	}
	got := content{about: r.About(), parts: make([][]persist.Chunk, want.about.Parts)}
	next := nextOf(r)
	for {
		c, err := next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return errors.Join(fmt.Errorf("Next: %w", err), r.Close())
		}
		if c.Part < 0 || c.Part >= want.about.Parts {
			return errors.Join(fmt.Errorf("Next returned a chunk of part %d, but the snapshot has %d parts", c.Part, want.about.Parts), r.Close())
		}
		got.parts[c.Part] = append(got.parts[c.Part], c)
	}
	return errors.Join(got.differs(want), r.Close())
}

// nextOf returns a function that reads the next chunk from r. If r is a persist.IntoReader, the function calls
// NextInto. It hands the buffer of every second chunk back to r for reuse and retains the others, so that the test
// fails if r overwrites a buffer that it was not given.
func nextOf(r persist.SnapshotReader) func() (persist.Chunk, error) {
	into, ok := r.(persist.IntoReader)
	if !ok {
		return r.Next
	}
	var room []byte
	keep := false
	return func() (persist.Chunk, error) {
		c, err := into.NextInto(room)
		room = nil
		keep = !keep
		if !keep {
			room = c.Effects
			c.Effects = bytes.Clone(c.Effects)
		}
		return c, err
	}
}

// differs returns an error that describes how c differs from want, or nil. The chunks need not be identical if they
// produce the same keys.
func (c content) differs(want content) (err error) {
	if c.about != want.about {
		return fmt.Errorf("About is %+v, want %+v", c.about, want.about)
	}
	for part := range want.parts {
		if err = differs(part, c.parts[part], want.parts[part]); err != nil {
			break
		}
	}
	if err != nil && !maps.EqualFunc(c.made(), want.made(), bytes.Equal) {
		return fmt.Errorf("%w; the keys decoded from the chunks also differ from the keys written", err)
	}
	return nil
}

// made returns the keys that the chunks of c create, each mapped to its metadata and elements in a form that is
// independent of chunking.
func (c content) made() map[string][]byte {
	keys := map[string][]byte{}
	for _, chunks := range c.parts {
		n := 0
		for _, chunk := range chunks {
			in := effect.NewReader(chunk.Effects)
			for ef, ok := in.Next(); ok; ef, ok = in.Next() {
				name := fmt.Sprintf("%d %s", ef.DB, ef.Key)
				if ef.Op != effect.Extend {
					n++
					keys[name] = append(keys[name], describeKey(ef)...)
				}
				for _, b := range ef.Blobs {
					keys[name] = append(keys[name], b...)
				}
			}
			n -= chunk.Keys
			if n != 0 || in.Err() != nil {
				keys["damaged"] = fmt.Append(keys["damaged"], n, in.Err())
			}
		}
	}
	return keys
}

// describeKey formats the type, expiration time and flags that ef gives its key. The result is the same for a
// string created by StringPut or by Build.
func describeKey(ef *effect.Effect) string {
	switch {
	case ef.Op == effect.StringPut:
		return fmt.Sprint(effect.String, ef.Ints, ": ")
	case len(ef.Ints) < 3: // not an effect that creates a key
		return fmt.Sprint(ef.Op, ef.Ints, ": ")
	}
	return fmt.Sprint(ef.Ints[0], ef.Ints[1:3], ": ")
}

func differs(part int, got, want []persist.Chunk) error {
	if len(got) != len(want) {
		return fmt.Errorf("part %d has %d chunks, want %d", part, len(got), len(want))
	}
	for i := range want {
		if got[i].Keys != want[i].Keys || string(got[i].Effects) != string(want[i].Effects) {
			return fmt.Errorf("chunk %d of part %d has %d keys and %s, want %d and %s", i, part,
				got[i].Keys, abridged(got[i].Effects), want[i].Keys, abridged(want[i].Effects))
		}
	}
	return nil
}

// abridged returns b quoted for an error message, truncated to 40 bytes.
func abridged(b []byte) string {
	const most = 40
	if len(b) <= most {
		return fmt.Sprintf("%q", b)
	}
	return fmt.Sprintf("%q... (%d bytes)", b[:most], len(b))
}
