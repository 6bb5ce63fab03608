package console

import (
	"fmt"
	"strings"
	"time"
)

// redrawInterval is the shortest time between two updates of a progress bar.
const redrawInterval = 200 * time.Millisecond

// Meter is a progress bar. A nil Meter is valid and shows nothing.
type Meter struct {
	console     *Console
	label       string
	done, total int64
	began, last time.Time
}

// Meter starts a progress bar for total bytes or keys. If total is 0, it shows megabytes without a percentage. It
// returns nil if Err is not a terminal.
func (c *Console) Meter(label string, total int64) *Meter {
	if !IsTerminal(c.Err) {
		return nil
	}
	m := &Meter{console: c, label: label, total: total, began: time.Now()}
	m.Set(0)
	return m
}

// Add advances the progress by n.
func (m *Meter) Add(n int) { m.change(func() { m.done += int64(n) }) }

// Set sets the progress to the given number of bytes or keys.
func (m *Meter) Set(done int64) { m.change(func() { m.done = done }) }

func (m *Meter) change(count func()) {
	if m == nil {
		return
	}
	m.console.mu.Lock()
	defer m.console.mu.Unlock()
	count()
	if now := time.Now(); now.Sub(m.last) >= redrawInterval {
		line := m.line(now.Sub(m.began))
		fmt.Fprintf(m.console.Err, "\r%-*s", m.console.drawn, line)
		m.last = now
		m.console.drawn = len(line)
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

// Write advances the progress by len(b) and discards b.
func (m *Meter) Write(b []byte) (int, error) {
	m.Add(len(b))
	return len(b), nil
}

// End erases the progress bar.
func (m *Meter) End() {
	if m != nil {
		m.console.mu.Lock()
		defer m.console.mu.Unlock()
		m.console.erase()
	}
}
