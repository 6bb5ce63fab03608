package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
)

// Bucket is a minimal interface to a blob store. An object becomes visible atomically, when its writer is closed
// without an error.
type Bucket interface {
	Create(ctx context.Context, name string) (Object, error)
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	List(ctx context.Context, prefix string) ([]string, error) // sorted by name
	Delete(ctx context.Context, name string) error
}

// Object is an object that is being written. The caller must finish it with Close or Cancel.
type Object interface {
	io.WriteCloser
	Cancel()
}

// Memory is an in-memory Bucket. A real implementation would be a client of S3 or a similar service.
type Memory struct {
	mu      sync.Mutex
	objects map[string][]byte
}

// ErrNoObject is returned when the named object does not exist.
var ErrNoObject = errors.New("blobs: no such object")

// Create starts writing the named object.
func (m *Memory) Create(_ context.Context, name string) (Object, error) {
	return &memoryObject{in: m, name: name}, nil
}

// Open opens the named object for reading.
func (m *Memory) Open(_ context.Context, name string) (io.ReadCloser, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	b, ok := m.objects[name]
	if !ok {
		return nil, ErrNoObject
	}
	return io.NopCloser(bytes.NewReader(b)), nil
}

// List returns the sorted names of the objects that start with prefix.
func (m *Memory) List(_ context.Context, prefix string) ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	names := slices.Sorted(maps.Keys(m.objects))
	return slices.DeleteFunc(names, func(n string) bool { return !strings.HasPrefix(n, prefix) }), nil
}

// Delete deletes the named object if it exists.
func (m *Memory) Delete(_ context.Context, name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.objects, name)
	return nil
}

type memoryObject struct {
	bytes.Buffer
	in   *Memory
	name string
}

func (o *memoryObject) Close() error {
	o.in.mu.Lock()
	defer o.in.mu.Unlock()
	if o.in.objects == nil {
		o.in.objects = map[string][]byte{}
	}
	o.in.objects[o.name] = o.Bytes()
	return nil
}

func (o *memoryObject) Cancel() {}
