package persisttest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/residedb/reside/persist"
)

// TestBucket checks that an implementation of persist.Bucket meets the interface's contract. Each requirement is a
// subtest. The test creates about 1,100 objects, which it does not delete, and needs about 100 MB of memory and 40 MB
// of storage. It cannot check durability, or the errors of storage that is unreachable.
func TestBucket(t *testing.T, open func() persist.Bucket) {
	for _, c := range bucketCases() {
		t.Run(c.name, func(t *testing.T) {
			if err := c.check(bucketFixture{t.Context(), open(), open}); err != nil {
				t.Error(err)
			}
		})
	}
}

// bucketFixture holds the Bucket under test.
type bucketFixture struct {
	ctx    context.Context
	bucket persist.Bucket
	open   func() persist.Bucket
}

type bucketCase struct {
	name  string
	check func(bucketFixture) error
}

// bucketCases returns the subtests of TestBucket. Each uses its own folders.
func bucketCases() []bucketCase {
	return []bucketCase{
		{"a missing object is reported by Open", missingObject},
		{"Open returns the created object", createdObject},
		{"Create stores only size bytes", partOfContent},
		{"Create does not overwrite", func(p bucketFixture) error { return createdTwice(p, "twice/a", 100) }},
		{"an object may be empty", func(p bucketFixture) error { return createdTwice(p, "empty/a", 0) }},
		{"a large object is not overwritten", func(p bucketFixture) error { return createdTwice(p, "large/a", 17<<20) }},
		{"one of concurrent calls of Create succeeds", createdConcurrently},
		{"an object is invisible while it is written", invisibleObject},
		{"failing content leaves no object", func(p bucketFixture) error { return badContent(p, "failing/", errContent) }},
		{"short content leaves no object", func(p bucketFixture) error { return badContent(p, "short/", io.EOF) }},
		{"an object can be closed early", objectClosedEarly},
		{"List selects by prefix and after", listedSelection},
		{"List yields many names in order", listedMany},
		{"a loop over List can end early", listEndedEarly},
		{"Delete removes only its object", deletedObject},
		{"Delete accepts a missing object", deletedMissing},
		{"calls fail with a canceled context", bucketCanceledBefore},
		{"cancellation fails reads and writes in progress", bucketCanceledWhile},
	}
}

// objectOf returns size random bytes, which differ for each seed below 256.
func objectOf(seed, size int) []byte {
	const header = 64 // bytesOf begins with text
	return bytesOf(int64(seed), 0, 1, header+size)[header:]
}

// createAll creates objects that contain their own names, several at a time.
func (p bucketFixture) createAll(names ...string) error {
	errs := make([]error, 8)
	var all sync.WaitGroup
	for worker := range errs {
		all.Go(func() {
			for i := worker; i < len(names) && errs[worker] == nil; i += len(errs) {
				errs[worker] = p.create(names[i], []byte(names[i]))
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

func (p bucketFixture) create(name string, content []byte) error {
	if err := p.bucket.Create(p.ctx, name, bytes.NewReader(content), int64(len(content))); err != nil {
		return fmt.Errorf("Create(%q): %w", name, err)
	}
	return nil
}

// reopened returns a fixture with a new Bucket on the same storage.
func (p bucketFixture) reopened() bucketFixture {
	p.bucket = p.open()
	return p
}

// holds checks the content of an object.
func (p bucketFixture) holds(name string, want []byte) error {
	r, err := p.bucket.Open(p.ctx, name)
	if err != nil {
		return fmt.Errorf("Open(%q): %w", name, err)
	}
	got, err := io.ReadAll(r)
	if err := errors.Join(err, r.Close()); err != nil {
		return fmt.Errorf("reading %q: %w", name, err)
	}
	if !bytes.Equal(got, want) {
		return fmt.Errorf("%q contains %s, want %s", name, abridged(got), abridged(want))
	}
	return nil
}

// lacks checks that an object does not exist.
func (p bucketFixture) lacks(name string) error {
	r, err := p.bucket.Open(p.ctx, name)
	if err == nil {
		return errors.Join(fmt.Errorf("Open(%q) succeeded, want fs.ErrNotExist", name), r.Close())
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("Open(%q) returned %w, want fs.ErrNotExist", name, err)
	}
	return nil
}

// lists checks the result of List.
func (p bucketFixture) lists(prefix, after string, want ...string) error {
	var got []string
	for name, err := range p.bucket.List(p.ctx, prefix, after) {
		if err != nil {
			return fmt.Errorf("List(%q, %q): %w", prefix, after, err)
		}
		got = append(got, name)
	}
	if slices.Equal(got, want) {
		return nil
	}
	same := 0
	for same < min(len(got), len(want)) && got[same] == want[same] {
		same++
	}
	return fmt.Errorf("List(%q, %q) yielded %d names, want %d; from index %d they are %q, want %q", prefix, after,
		len(got), len(want), same, got[same:min(same+3, len(got))], want[same:min(same+3, len(want))])
}

// failedPlainly checks that a call has failed with an error that says nothing about the existence of an object.
func failedPlainly(call string, err error) error {
	if err == nil {
		return fmt.Errorf("%s succeeded, want an error", call)
	}
	if errors.Is(err, fs.ErrExist) || errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s returned %w, which must match neither fs.ErrExist nor fs.ErrNotExist", call, err)
	}
	return nil
}

// readerAtFunc is a function that implements io.ReaderAt.
type readerAtFunc func(b []byte, offset int64) (int, error)

func (f readerAtFunc) ReadAt(b []byte, offset int64) (int, error) { return f(b, offset) }

// createWatched creates an object, and calls halfway before each read that includes the middle of the content.
func (p bucketFixture) createWatched(ctx context.Context, name string, content []byte, halfway func()) error {
	middle := int64(len(content) / 2)
	watched := readerAtFunc(func(b []byte, offset int64) (int, error) {
		if offset <= middle && middle < offset+int64(len(b)) {
			halfway()
		}
		return bytes.NewReader(content).ReadAt(b, offset)
	})
	return p.bucket.Create(ctx, name, watched, int64(len(content)))
}

func missingObject(p bucketFixture) error {
	if err := errors.Join(p.lacks("missing/a"), p.lists("missing/", "")); err != nil {
		return err
	}
	if err := p.createAll("missing/ab"); err != nil {
		return err
	}
	return p.lacks("missing/a")
}

func createdObject(p bucketFixture) error {
	const name = "created-1/00000000000000000007-0a1b"
	want := objectOf(1, 100_000)
	if err := p.create(name, want); err != nil {
		return err
	}
	other := p.reopened()
	return errors.Join(p.holds(name, want), other.holds(name, want), other.lists("created-1/", "", name))
}

func partOfContent(p bucketFixture) error {
	content := objectOf(1, 1000)
	if err := p.bucket.Create(p.ctx, "part/a", bytes.NewReader(content), 600); err != nil {
		return fmt.Errorf("Create: %w", err)
	}
	return p.holds("part/a", content[:600])
}

func createdTwice(p bucketFixture, name string, size int) error {
	want := objectOf(1, size)
	if err := p.create(name, want); err != nil {
		return err
	}
	for _, content := range [][]byte{want, objectOf(2, size+1), nil} {
		err := p.reopened().create(name, content)
		if err == nil {
			return fmt.Errorf("Create of %d bytes succeeded for an existing name, want fs.ErrExist", len(content))
		}
		if !errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("%w, want fs.ErrExist", err)
		}
	}
	return p.holds(name, want)
}

func createdConcurrently(p bucketFixture) error {
	const writers, size = 8, 50_000
	var fixtures []bucketFixture
	for range writers / 2 {
		shared := p.reopened()
		fixtures = append(fixtures, shared, shared)
	}
	for round := range 4 {
		name := fmt.Sprint("concurrent/", round)
		errs := make([]error, writers)
		start := make(chan struct{})
		var all sync.WaitGroup
		for i, writer := range fixtures {
			content := objectOf(i, size)
			all.Go(func() {
				<-start
				errs[i] = writer.create(name, content)
			})
		}
		close(start)
		all.Wait()

		// The other calls need not return fs.ErrExist: S3 reports a conflict while the first is in progress.
		winner := slices.Index(errs, nil)
		if winner < 0 {
			return fmt.Errorf("no call succeeded: %w", errors.Join(errs...))
		}
		if slices.Contains(errs[winner+1:], nil) {
			return fmt.Errorf("several concurrent calls of Create(%q) succeeded", name)
		}
		if err := p.holds(name, objectOf(winner, size)); err != nil {
			return err
		}
	}
	return nil
}

func invisibleObject(p bucketFixture) error {
	other := p.reopened()
	var once sync.Once
	var visible error
	err := p.createWatched(p.ctx, "invisible/a", objectOf(1, 1<<20), func() {
		once.Do(func() { visible = errors.Join(other.lacks("invisible/a"), other.lists("invisible/", "")) })
	})
	return errors.Join(err, visible)
}

var errContent = errors.New("persisttest: the content cannot be read")

// badContent creates objects whose content ends one byte early, with the error end.
func badContent(p bucketFixture, prefix string, end error) error {
	for _, size := range []int{1, 1 << 20} {
		name := fmt.Sprint(prefix, size)
		content := objectOf(1, size)
		var returned, readLate atomic.Bool
		bad := readerAtFunc(func(b []byte, offset int64) (int, error) {
			if returned.Load() {
				readLate.Store(true)
			}
			n, err := bytes.NewReader(content[:size-1]).ReadAt(b, offset)
			if err != nil {
				return n, end
			}
			return n, nil
		})
		err := p.bucket.Create(p.ctx, name, bad, int64(size))
		returned.Store(true)
		if err := errors.Join(failedPlainly("Create", err), p.lacks(name), p.lists(prefix, "")); err != nil {
			return err
		}

		// The failed call must not have reserved the name.
		if err := errors.Join(p.create(name, content), p.holds(name, content), p.bucket.Delete(p.ctx, name)); err != nil {
			return err
		}
		if readLate.Load() {
			return errors.New("Create read its content after it had returned")
		}
	}
	return nil
}

func objectClosedEarly(p bucketFixture) error {
	want := objectOf(1, 1<<20)
	if err := p.create("early/a", want); err != nil {
		return err
	}
	for _, n := range []int64{0, 10} {
		r, err := p.bucket.Open(p.ctx, "early/a")
		if err != nil {
			return fmt.Errorf("Open: %w", err)
		}
		_, err = io.CopyN(io.Discard, r, n)
		if err := errors.Join(err, r.Close()); err != nil {
			return fmt.Errorf("reading %d bytes and closing: %w", n, err)
		}
	}
	return p.holds("early/a", want)
}

func listedSelection(p bucketFixture) error {
	names := []string{"list/-", "list/1", "list/10", "list/2", "list/a", "list/a-b", "list/a0", "list/z"}
	if err := errors.Join(p.createAll(names...), p.createAll("lis/t", "list-a/b", "list2/a", "lists/a")); err != nil {
		return err
	}
	errs := []error{
		p.lists("list/", "", names...),
		p.lists("list/", "list/", names...),
		p.lists("list/", "a/z", names...),
		p.lists("list/", "list/11", names[3:]...), // not the name of an object
		p.lists("list/", "z/a"),
	}
	for i, after := range names {
		errs = append(errs, p.lists("list/", after, names[i+1:]...))
	}
	return errors.Join(errs...)
}

func listedMany(p bucketFixture) error {
	names := make([]string, 1010) // a page of S3 has 1,000 names
	for i := range names {
		names[i] = fmt.Sprint("many/", i)
	}
	if err := p.createAll(names...); err != nil {
		return err
	}
	slices.Sort(names)
	return errors.Join(
		p.lists("many/", "", names...),
		p.lists("many/", names[4], names[5:]...),
		p.lists("many/", names[1004], names[1005:]...),
	)
}

func listEndedEarly(p bucketFixture) error {
	if err := p.createAll("break/a", "break/b", "break/c"); err != nil {
		return err
	}

	// A range loop would panic if List continued.
	calls := 0
	p.bucket.List(p.ctx, "break/", "")(func(string, error) bool {
		calls++
		return false
	})
	if calls != 1 {
		return fmt.Errorf("List yielded %d times to a loop that ended at the first name", calls)
	}
	return p.lists("break/", "", "break/a", "break/b", "break/c")
}

func deletedObject(p bucketFixture) error {
	if err := p.createAll("delete/a", "delete/ab"); err != nil {
		return err
	}
	if err := p.reopened().bucket.Delete(p.ctx, "delete/a"); err != nil {
		return fmt.Errorf("Delete: %w", err)
	}
	if err := errors.Join(p.lacks("delete/a"), p.lists("delete/", "", "delete/ab")); err != nil {
		return err
	}
	return errors.Join(p.create("delete/a", []byte("new")), p.holds("delete/a", []byte("new")))
}

func deletedMissing(p bucketFixture) error {
	if err := p.createAll("deleted/a"); err != nil {
		return err
	}
	for _, name := range []string{"deleted/b", "deleted/a", "deleted/a", "never/a"} {
		if err := p.bucket.Delete(p.ctx, name); err != nil {
			return fmt.Errorf("Delete(%q): %w", name, err)
		}
	}
	return nil
}

func bucketCanceledBefore(p bucketFixture) error {
	if err := p.createAll("canceled/a"); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(p.ctx)
	cancel()

	errs := []error{
		failedPlainly("Create", p.bucket.Create(ctx, "canceled/b", bytes.NewReader(nil), 0)),
		failedPlainly("Delete", p.bucket.Delete(ctx, "canceled/c")),
	}
	r, err := p.bucket.Open(ctx, "canceled/a")
	if err == nil {
		errs = append(errs, r.Close())
	}
	errs = append(errs, failedPlainly("Open", err))

	var listErr error
	for _, err := range p.bucket.List(ctx, "canceled/", "") {
		if listErr != nil {
			return errors.New("List continued after an error")
		}
		listErr = err
	}
	return errors.Join(append(errs, failedPlainly("List", listErr))...)
}

func bucketCanceledWhile(p bucketFixture) error {
	content := objectOf(1, 8<<20) // more than an implementation is likely to buffer
	writing, cancelWrite := context.WithCancel(p.ctx)
	defer cancelWrite()
	if err := failedPlainly("Create", p.createWatched(writing, "interrupted/a", content, cancelWrite)); err != nil {
		return err
	}

	if err := p.create("interrupted/b", content); err != nil {
		return err
	}
	reading, cancelRead := context.WithCancel(p.ctx)
	defer cancelRead()
	r, err := p.bucket.Open(reading, "interrupted/b")
	if err != nil {
		return fmt.Errorf("Open: %w", err)
	}
	defer func() { _ = r.Close() }() // it may report the cancellation
	cancelRead()
	_, err = io.Copy(io.Discard, r)
	return failedPlainly("Read", err)
}
