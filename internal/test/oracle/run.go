package oracle

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// RunAll runs every script that matches the glob pattern, in RESP2 and RESP3. For each run it calls start, which
// returns the server's address and an optional function to call after each case.
func RunAll(t *testing.T, pattern string, start func(t *testing.T) (addr string, done func(t *testing.T))) {
	paths, err := filepath.Glob(pattern)
	if err != nil || len(paths) == 0 {
		t.Fatalf("no scripts match %s: %v", pattern, err)
	}
	for _, path := range paths {
		f, err := Parse(path)
		if err != nil {
			t.Fatal(err)
		}
		for proto := 2; proto <= 3; proto++ {
			t.Run(fmt.Sprintf("%s/RESP%d", filepath.Base(path), proto), func(t *testing.T) {
				addr, done := start(t)
				Run(t, f, addr, proto, done)
			})
		}
	}
}

// Run runs every case of a script against the server at addr, each as a subtest.
//
// The replies of a case with TTLs or timeouts depend on the server's clock, which a test cannot stop. If such a case
// fails and the clock can be the cause, Run repeats it a few times. done, if not nil, is called after each run of a
// case.
func Run(t *testing.T, f *File, addr string, proto int, done func(t *testing.T)) {
	for _, c := range f.Cases {
		t.Run(strings.ReplaceAll(c.Name, " ", "_"), func(t *testing.T) {
			for run := 1; ; run++ {
				r := &runner{addr: addr, proto: proto, conns: map[string]*Client{}}
				t.Cleanup(r.close)
				repeat := r.run(t, f.Path, c, run < maxRuns)
				if done != nil {
					done(t)
				}
				if !repeat {
					return
				}
				r.close()
			}
		})
	}
}

const (
	maxRuns     = 8                     // of one case
	shortestTTL = 20 * time.Millisecond // that a script expects to outlast a command
)

// timedCommand matches the commands that set or read a TTL, an idle time or a timeout.
var timedCommand = regexp.MustCompile(`(?i)TTL\b|EXPIRE\b|\bPX\b|IDLE|SLEEP|\bBLOCK [1-9]|^B.* 0\.\d`)

// wholeSecondsCommand matches the commands that report the difference of two times, each truncated to seconds. The
// difference grows by one when a new second begins, however little time has elapsed.
var wholeSecondsCommand = regexp.MustCompile(`(?i)^(OBJECT IDLETIME|DEBUG OBJECT|CLIENT INFO|CLIENT LIST)\b`)

// dependsOnClock reports whether the server's clock can explain a wrong reply to the last of steps, which took
// elapsed to run.
func dependsOnClock(steps []Step, elapsed time.Duration) bool {
	if wholeSecondsCommand.MatchString(steps[len(steps)-1].Text) {
		return true
	}
	if elapsed < shortestTTL {
		return false
	}
	return slices.ContainsFunc(steps, func(s Step) bool { return timedCommand.MatchString(s.Text) })
}

// run runs the case c of the script at path, and reports wrong replies to t. If mayRepeat is set and the clock can
// explain a wrong reply, it stops there and returns true instead.
func (r *runner) run(t *testing.T, path string, c Case, mayRepeat bool) (repeat bool) {
	if err := r.start(); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	for i, s := range c.Steps {
		got, replied, err := r.step(s)
		if err != nil {
			t.Fatalf("%s:%d: %s: %v", path, s.Line+1, s.Text, err)
		}
		want := s.want(r.proto)
		if !replied || s.matches(got, want) {
			continue
		}
		wrong := fmt.Sprintf("%s:%d: RESP%d: %s\n got %s\nwant %s", path, s.Line+1, r.proto, s.Text, s.format(got), want)
		if mayRepeat && !t.Failed() && dependsOnClock(c.Steps[:i+1], time.Since(began)) {
			t.Log("repeating the case after ", wrong)
			return true
		}
		t.Error(wrong)
	}
	return false
}

func (s *Step) want(proto int) string {
	if proto == 3 {
		return s.Want3
	}
	return s.Want2
}

// format formats the reply v as it is written in test scripts. It sorts the elements if the step ignores their
// order.
func (s *Step) format(v Value) string {
	if s.Unordered {
		v = v.Sorted()
	}
	return v.String()
}

func (s *Step) matches(got Value, want string) bool {
	if s.Regex {
		re, err := regexp.Compile("^(?:" + strings.Trim(want, "/") + ")$")
		return err == nil && re.MatchString(got.String())
	}
	return s.format(got) == want
}

// runner holds the connections of a running case.
type runner struct {
	addr  string
	proto int
	conns map[string]*Client
	admin *Client
}

func (r *runner) start() error {
	var err error
	if r.admin, err = Dial(r.addr, 2); err != nil {
		return err
	}
	v, err := r.admin.Do("FLUSHALL")
	if err == nil && v.Kind == '-' {
		err = fmt.Errorf("FLUSHALL: %s", v)
	}
	return err
}

func (r *runner) close() {
	for _, c := range r.conns {
		if c != nil {
			c.hangUp()
		}
	}
	if r.admin != nil {
		r.admin.Close()
	}
}

func (r *runner) conn(name string) (*Client, error) {
	if c := r.conns[name]; c != nil {
		return c, nil
	}
	c, err := Dial(r.addr, r.proto)
	r.conns[name] = c
	return c, err
}

// step executes one script step. The result replied is false if there is no reply to compare.
func (r *runner) step(s Step) (got Value, replied bool, err error) {
	c, err := r.conn(s.Conn)
	if err != nil {
		return got, false, err
	}
	switch {
	case s.Blocks:
		return got, false, r.block(c, s)
	case s.Send == nil:
		got, err = c.Receive()
	default:
		got, err = c.Do(s.Send...)
	}
	return got, true, err
}

// block sends a blocking command and waits until the server's count of blocked clients increases.
func (r *runner) block(c *Client, s Step) error {
	before, err := r.admin.Blocked()
	if err != nil {
		return err
	}
	if err := c.Send(s.Send...); err != nil {
		return err
	}
	end := time.Now().Add(replyTimeout)
	for time.Now().Before(end) {
		if now, err := r.admin.Blocked(); err != nil || now > before {
			return err
		}
		time.Sleep(time.Millisecond)
	}
	return errors.New("oracle: timed out waiting for the client to block")
}
