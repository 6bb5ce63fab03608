package persist

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
)

// MemoryLog is an in-memory [Log] for tests and for stores that need not outlive their process. The zero value is
// an empty log that is ready to use. It retains the records after the last trimmed position, or after the last gap
// created by Begin. After Close it can be replayed and used again, which simulates a restart.
type MemoryLog struct {
	mu      sync.Mutex
	history string // "" before the first Begin
	base    int64  // records[0] follows this position
	records []Record
	size    int64
	begun   bool
}

// Errors for calls made in the wrong order.
var (
	errNotBegun = errors.New("persist: log is not ready for writes: call Begin first, and again after an error")
	errOrder    = errors.New("persist: position does not directly follow the last log record: positions must be consecutive")
)

// Replay implements [Log] by calling apply with a copy of each record after the given position.
func (m *MemoryLog) Replay(ctx context.Context, history string, after int64, apply func(Record) error) (Recovery, error) {
	found := Recovery{Position: after}
	list, err := m.find(history, after, &found)
	if err != nil {
		return found, err
	}
	for _, r := range list {
		if err := ctx.Err(); err != nil {
			return found, err
		}
		if err := apply(Record{r.Position, r.Clock, bytes.Clone(r.Effects)}); err != nil {
			return found, err
		}
		found.Position = r.Position
		found.Records++
	}
	return found, ctx.Err()
}

func (m *MemoryLog) find(history string, after int64, found *Recovery) ([]Record, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.history == "":
		return nil, nil
	case history != "" && history != m.history:
		return nil, fmt.Errorf("%w: the log's history ID is %s, but the snapshot's is %s, so the log does not continue the snapshot", ErrHistory, m.history, history)
	case after < m.base:
		return nil, fmt.Errorf("%w: the log has no records up to position %d, but replay needs every record after position %d", ErrGap, m.base, after)
	}
	found.History = m.history
	return m.records[min(after-m.base, int64(len(m.records))):], nil
}

// Begin implements [Log]. It discards the existing records unless the given history ID and position continue from
// them.
func (m *MemoryLog) Begin(history string, position int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if history == m.history && position < m.last() {
		return errOrder
	}
	if history != m.history || position != m.last() {
		m.history = history
		m.base = position
		m.records = nil
		m.size = 0
	}
	m.begun = true
	return nil
}

// last returns the position of the last record. The caller must hold m.mu.
func (m *MemoryLog) last() int64 { return m.base + int64(len(m.records)) }

// Append implements [Log] by storing copies of the records.
func (m *MemoryLog) Append(records []Record) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.begun {
		return errNotBegun
	}
	for i, r := range records {
		if r.Position != m.last()+1+int64(i) {
			m.begun = false
			return errOrder
		}
	}
	for _, r := range records {
		r.Effects = bytes.Clone(r.Effects)
		m.records = append(m.records, r)
		m.size += recordSize(r)
	}
	return nil
}

// recordSize returns the approximate memory used by r, in bytes.
func recordSize(r Record) int64 { return int64(len(r.Effects)) + 40 }

// Sync implements [Log]. It only checks that Begin has been called, since there is nothing to flush.
func (m *MemoryLog) Sync() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.begun {
		return errNotBegun
	}
	return nil
}

// Trim implements [Log] by discarding the records up to and including position upTo.
func (m *MemoryLog) Trim(upTo int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := min(upTo-m.base, int64(len(m.records)))
	if n <= 0 {
		return nil
	}
	for _, r := range m.records[:n] {
		m.size -= recordSize(r)
	}
	m.records = append([]Record(nil), m.records[n:]...)
	m.base += n
	return nil
}

// Size returns the approximate memory used by the records, in bytes.
func (m *MemoryLog) Size() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.size
}

// Close implements [Log]. The records are retained for a later Replay.
func (m *MemoryLog) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.begun = false
	return nil
}
