// Package registry provides a small concurrent set that is usually empty, such as that of the running loops.
package registry

import (
	"slices"
	"sync"
	"sync/atomic"
)

// A Set holds a few elements. The zero value is empty.
type Set[T comparable] struct {
	size     atomic.Int32 // the length of elements
	mu       sync.Mutex
	elements []T
}

// IsEmpty reports whether s has no elements. It takes no lock.
func (s *Set[T]) IsEmpty() bool { return s.size.Load() == 0 }

// Add adds e, which must not be in s.
func (s *Set[T]) Add(e T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.elements = append(s.elements, e)
	s.size.Add(1)
}

// Remove removes e, which must be in s.
func (s *Set[T]) Remove(e T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.elements, e)
	s.elements = slices.Delete(s.elements, i, i+1)
	s.size.Add(-1)
}

// Each calls f with each element, while s is locked. f must not block or use s.
func (s *Set[T]) Each(f func(T)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.elements {
		f(e)
	}
}
