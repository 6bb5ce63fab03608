package simulation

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
	"time"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/persisttest"
)

// A cloud is a bucket in memory. Its own methods never fail, and those of its connections do.
type cloud struct {
	mu      sync.Mutex
	objects map[string]object
	limit   int64 // of the size of all objects, or 0
	full    error // the result of exceeding it
}

type object struct {
	content []byte
	created time.Time
}

func newCloud() *cloud { return &cloud{objects: map[string]object{}} }

func TestCloudIsABucket(t *testing.T) {
	c := newCloud()
	persisttest.TestBucket(t, func() persist.Bucket { return c })
}

func (c *cloud) Create(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	b, err := readAll(ctx, content, size)
	if err != nil {
		return err
	}
	return c.create(name, b)
}

func readAll(ctx context.Context, content io.ReaderAt, size int64) ([]byte, error) {
	b := make([]byte, size)
	_, err := io.ReadFull(io.NewSectionReader(content, 0, size), b)
	return b, errors.Join(err, ctx.Err())
}

func (c *cloud) create(name string, content []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, exists := c.objects[name]; exists {
		return fs.ErrExist
	}
	if c.limit != 0 && c.sizeLocked()+int64(len(content)) > c.limit {
		return c.full
	}
	c.objects[name] = object{content, time.Now()}
	return nil
}

func (c *cloud) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sizeLocked()
}

func (c *cloud) sizeLocked() (total int64) {
	for _, o := range c.objects {
		total += int64(len(o.content))
	}
	return total
}

// setLimit makes the uploads fail with err that would take the size of c beyond limit. 0 is no limit.
func (c *cloud) setLimit(limit int64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limit = limit
	c.full = err
}

// flip changes one bit of the named object.
func (c *cloud) flip(name string, offset int) {
	o, _ := c.get(name)
	content := slices.Clone(o.content)
	content[offset%len(content)] ^= 1
	c.put(name, content)
}

func (c *cloud) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	o, exists := c.get(name)
	if !exists {
		return nil, fs.ErrNotExist
	}
	return io.NopCloser(contextReader{ctx, bytes.NewReader(o.content)}), nil
}

type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (r contextReader) Read(b []byte) (int, error) {
	if r.ctx.Err() != nil {
		return 0, r.ctx.Err()
	}
	return r.r.Read(b)
}

func (c *cloud) List(ctx context.Context, prefix, after string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		if ctx.Err() != nil {
			yield("", ctx.Err())
			return
		}
		for _, name := range c.namesAfter(prefix, after) {
			if !yield(name, nil) {
				return
			}
		}
	}
}

func (c *cloud) Delete(ctx context.Context, name string) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	c.remove(name)
	return nil
}

func (c *cloud) get(name string) (o object, exists bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	o, exists = c.objects[name]
	return o, exists
}

func (c *cloud) put(name string, content []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.objects[name] = object{content, time.Now()}
}

func (c *cloud) remove(names ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range names {
		delete(c.objects, name)
	}
}

// names returns the sorted names that begin with prefix.
func (c *cloud) names(prefix string) []string { return c.namesAfter(prefix, "") }

func (c *cloud) namesAfter(prefix, after string) (names []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name := range c.objects {
		if name > after && strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// newest returns the last name that begins with prefix.
func (c *cloud) newest(prefix string) string { return slices.Max(c.names(prefix)) }

func (c *cloud) clone() *cloud {
	c.mu.Lock()
	defer c.mu.Unlock()
	return &cloud{objects: maps.Clone(c.objects)}
}

// replaceWith gives c the objects of other.
func (c *cloud) replaceWith(other *cloud) {
	objects := other.clone().objects
	c.mu.Lock()
	defer c.mu.Unlock()
	c.objects = objects
}

// A fate is what happens to a request.
type fate int

const (
	served      fate = iota
	refused          // it fails without effect
	replyLost        // it takes effect, and fails
	arrivesLate      // it fails, and takes effect after lateness
	ignored          // it waits until its context is done
	slow             // it is served after lateness
	overwrites       // Create ignores an existing object
)

const (
	latency  = 20 * time.Millisecond
	pageSize = 1000 // of a listing
	lateness = 3 * time.Second
)

var errNetwork = errors.New("simulated network failure")

// A conn is one process's connection to a cloud.
type conn struct {
	cloud *cloud

	mu       sync.Mutex
	decide   func(op, name string) fate // nil serves every request
	requests int
}

func (c *cloud) connect() *conn { return &conn{cloud: c} }

// inject makes decide choose the fate of each request. Its calls are serialized.
func (c *conn) inject(decide func(op, name string) fate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.decide = decide
}

// always gives all later requests the fate f.
func (c *conn) always(f fate) { c.inject(func(string, string) fate { return f }) }

// only gives the later requests of one kind for names with a prefix the fate f, and serves the others.
func (c *conn) only(op, prefix string, f fate) {
	c.inject(func(gotOp, name string) fate {
		if gotOp == op && strings.HasPrefix(name, prefix) {
			return f
		}
		return served
	})
}

func (c *conn) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.requests
}

func (c *conn) fateOf(op, name string) fate {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests++
	if c.decide == nil {
		return served
	}
	return c.decide(op, name)
}

// send calls effect, or not, as the fate f requires.
func send(ctx context.Context, f fate, effect func() error) error {
	var arrival <-chan time.Time
	if f != ignored {
		arrival = time.After(latency)
	}
	if f == slow {
		arrival = time.After(lateness)
	}
	select {
	case <-arrival:
	case <-ctx.Done():
		return ctx.Err()
	}

	switch f {
	case refused:
		return errNetwork
	case replyLost:
		_ = effect()
		return errNetwork
	case arrivesLate:
		time.AfterFunc(lateness, func() { _ = effect() })
		return errNetwork
	}
	return effect()
}

func (c *conn) Create(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	f := c.fateOf("create", name)
	if f == ignored {
		return send(ctx, f, nil)
	}
	b, err := readAll(ctx, content, size)
	if err != nil {
		return err
	}
	return send(ctx, f, func() error {
		if f == overwrites {
			c.cloud.remove(name)
		}
		return c.cloud.create(name, b)
	})
}

func (c *conn) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := send(ctx, c.fateOf("open", name), func() error { return nil }); err != nil {
		return nil, err
	}
	return c.cloud.Open(ctx, name)
}

func (c *conn) List(ctx context.Context, prefix, after string) iter.Seq2[string, error] {
	if err := send(ctx, c.fateOf("list", prefix), func() error { return nil }); err != nil {
		return func(yield func(string, error) bool) { yield("", err) }
	}
	return func(yield func(string, error) bool) {
		n := 0
		for name, err := range c.cloud.List(ctx, prefix, after) {
			if n++; n%pageSize == 0 {
				<-time.After(latency)
			}
			if !yield(name, err) {
				return
			}
		}
	}
}

func (c *conn) Delete(ctx context.Context, name string) error {
	return send(ctx, c.fateOf("delete", name), func() error {
		c.cloud.remove(name)
		return nil
	})
}

// A beforeCreate is a bucket that calls a function before each Create.
type beforeCreate struct {
	persist.Bucket
	call func()
}

func (b beforeCreate) Create(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	b.call()
	return b.Bucket.Create(ctx, name, content, size)
}
