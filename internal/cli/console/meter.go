package console

import (
	"fmt"
	"strings"
	"time"
)

// redrawInterval is how often a meter is drawn.
const redrawInterval = 200 * time.Millisecond

// Meter shows how far some work is. Without a terminal it is nil, which shows nothing.
type Meter struct {
	c           *Console
	label       string
	done, total int64
	began, last time.Time
}

// Meter begins to show work of so many bytes or keys. For 0 it shows megabytes without a percentage.
func (c *Console) Meter(label string, total int64) *Meter {
	if !IsTerminal(c.Err) {
		return nil
	}
	m := &Meter{c: c, label: label, total: total, began: time.Now()}
	m.Set(0)
	return m
}

// Add counts work that is done.
func (m *Meter) Add(n int) { m.change(func() { m.done += int64(n) }) }

// Set says how much is done.
func (m *Meter) Set(done int64) { m.change(func() { m.done = done }) }

func (m *Meter) change(count func()) {
	if m == nil {
		return
	}
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	count()
	if now := time.Now(); now.Sub(m.last) >= redrawInterval {
		line := m.line(now.Sub(m.began))
		fmt.Fprintf(m.c.Err, "\r%-*s", m.c.drawn, line)
		m.last, m.c.drawn = now, len(line)
	}
}

func (m *Meter) line(took time.Duration) string {
	if m.total <= 0 {
		return fmt.Sprintf("%s %.1f MB", m.label, float64(m.done)/1e6)
	}
	part := min(float64(m.done)/float64(m.total), 1)
	line := fmt.Sprintf("%s [%-20s] %3d%%", m.label, strings.Repeat("=", int(20*part)), int(100*part))
	if part > 0 {
		line += fmt.Sprintf(", %v left", time.Duration(float64(took)*(1-part)/part).Round(time.Second))
	}
	return line
}

// Write counts bytes.
func (m *Meter) Write(b []byte) (int, error) {
	m.Add(len(b))
	return len(b), nil
}

// End takes the line away.
func (m *Meter) End() {
	if m != nil {
		m.c.mu.Lock()
		defer m.c.mu.Unlock()
		m.c.erase()
	}
}
