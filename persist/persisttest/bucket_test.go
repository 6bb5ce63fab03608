package persisttest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
)

// faultyBucket is a Bucket in memory that breaks the contract in the way that fault names.
type faultyBucket struct {
	fault   string
	mu      sync.Mutex
	objects map[string][]byte
}

func (b *faultyBucket) contextErr(ctx context.Context, method string) error {
	if b.fault == method+" ignores the context" {
		return nil
	}
	return ctx.Err()
}

func (b *faultyBucket) Create(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	if b.fault == "ignores size" {
		size += 10
	}
	if b.fault == "visible early" && b.put(name, nil, false) != nil {
		return fs.ErrExist
	}
	data, err := io.ReadAll(io.NewSectionReader(content, 0, size))
	if err != nil && b.fault == "stores a part" {
		_ = b.put(name, data, false) // the read error is returned
	}
	acceptsShort := b.fault == "accepts short content" || b.fault == "ignores size"
	if int64(len(data)) < size && !acceptsShort {
		err = errors.Join(err, io.ErrUnexpectedEOF)
	}
	if err := errors.Join(err, b.contextErr(ctx, "Create")); err != nil {
		return err
	}
	if size == 0 && b.fault == "drops empty objects" {
		return nil
	}
	overwritesLarge := b.fault == "overwrites large objects" && size > 16<<20
	return b.put(name, data, overwritesLarge || b.fault == "overwrites" || b.fault == "visible early")
}

func (b *faultyBucket) put(name string, data []byte, overwrite bool) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, exists := b.objects[name]
	if !exists || overwrite || b.fault == "overwrites and fails" {
		b.objects[name] = data
	}
	if exists && !overwrite {
		return fs.ErrExist
	}
	return nil
}

type faultyObject struct {
	ctx     context.Context
	bucket  *faultyBucket
	content *bytes.Reader
}

func (o faultyObject) Read(b []byte) (int, error) {
	if err := o.bucket.contextErr(o.ctx, "Read"); err != nil {
		return 0, err
	}
	return o.content.Read(b)
}

func (o faultyObject) Close() error {
	if o.bucket.fault == "early Close fails" && o.content.Len() > 0 {
		return errAny
	}
	return nil
}

func (b *faultyBucket) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := b.contextErr(ctx, "Open"); err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	data, exists := b.objects[name]
	if !exists && b.fault != "opens missing objects" {
		return nil, fs.ErrNotExist
	}
	if b.fault == "truncates" {
		data = data[:min(len(data), 1<<16)]
	}
	return faultyObject{ctx, b, bytes.NewReader(data)}, nil
}

func (b *faultyBucket) List(ctx context.Context, prefix, after string) iter.Seq2[string, error] {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.fault == "ignores the slash" {
		prefix = strings.TrimSuffix(prefix, "/")
	}
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(b.objects)), func(name string) bool {
		if name == after && b.fault == "includes after" {
			return false
		}
		return !strings.HasPrefix(name, prefix) || name <= after
	})
	switch b.fault {
	case "one page":
		names = names[:min(len(names), 1000)]
	case "descending":
		slices.Reverse(names)
	}
	return func(yield func(string, error) bool) {
		if err := b.contextErr(ctx, "List"); err != nil {
			yield("", err)
			return
		}
		for _, name := range names {
			if !yield(name, nil) && b.fault != "ignores break" {
				return
			}
		}
	}
}

func (b *faultyBucket) Delete(ctx context.Context, name string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, exists := b.objects[name]; !exists && b.fault == "Delete needs an object" {
		return fs.ErrNotExist
	}
	if b.fault != "never deletes" {
		delete(b.objects, name)
	}
	return b.contextErr(ctx, "Delete")
}

// TestBucketSuiteDetectsFaults runs each case on implementations that break the part of the contract that it checks.
func TestBucketSuiteDetectsFaults(t *testing.T) {
	detected := map[string][]string{
		"a missing object is reported by Open":       {"opens missing objects"},
		"Open returns the created object":            {"truncates"},
		"Create stores only size bytes":              {"ignores size"},
		"Create does not overwrite":                  {"overwrites", "overwrites and fails"},
		"an object may be empty":                     {"drops empty objects"},
		"a large object is not overwritten":          {"overwrites large objects"},
		"one of concurrent calls of Create succeeds": {"overwrites", "overwrites and fails"},
		"an object is invisible while it is written": {"visible early"},
		"failing content leaves no object":           {"stores a part"},
		"short content leaves no object":             {"accepts short content"},
		"an object can be closed early":              {"early Close fails"},
		"List selects by prefix and after":           {"ignores the slash", "includes after"},
		"List yields many names in order":            {"one page", "descending"},
		"a loop over List can end early":             {"ignores break"},
		"Delete removes only its object":             {"never deletes"},
		"Delete accepts a missing object":            {"Delete needs an object"},
		"calls fail with a canceled context": {
			"Create ignores the context", "Open ignores the context", "List ignores the context", "Delete ignores the context",
		},
		"cancellation fails reads and writes in progress": {"Create ignores the context", "Read ignores the context"},
	}
	for _, c := range bucketCases() {
		t.Run(c.name, func(t *testing.T) {
			check := func(fault string) error {
				b := &faultyBucket{fault: fault, objects: map[string][]byte{}}
				return c.check(bucketFixture{t.Context(), b, func() persist.Bucket { return b }})
			}
			require.NoError(t, check("none"))
			require.NotEmpty(t, detected[c.name])
			for _, fault := range detected[c.name] {
				require.Error(t, check(fault), fault)
			}
		})
	}
}
