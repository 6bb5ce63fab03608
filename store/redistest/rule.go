package redistest

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/store/resp"
)

// A Rule is an active Fault, returned by [Server.Fault].
type Rule struct {
	fault Fault
	name  string // canonical command name, such as "config|set"
	all   *faults

	matched int // number of matches; guarded by all.mu, as is rng
	rng     *rand.Rand
	fired   atomic.Int64
}

// Fired returns the number of commands or connections on which the fault has fired.
func (r *Rule) Fired() int { return int(r.fired.Load()) }

// Remove deactivates the fault. A delay already in progress is not interrupted.
func (r *Rule) Remove() {
	r.all.mu.Lock()
	defer r.all.mu.Unlock()
	r.all.rules = slices.DeleteFunc(r.all.rules, func(other *Rule) bool { return other == r })
	r.all.any.Store(len(r.all.rules) > 0)
}

// faults holds the active rules in the order in which they were added.
type faults struct {
	any   atomic.Bool // len(rules) > 0; readable without mu
	mu    sync.Mutex
	rules []*Rule
}

func (f *faults) add(fault Fault) *Rule {
	r := &Rule{
		fault: fault,
		name:  strings.Join(splitCommandName(strings.ToLower(fault.Command)), "|"),
		all:   f,
		rng:   rand.New(rand.NewPCG(fault.Seed, 0)),
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rules = append(f.rules, r)
	f.any.Store(true)
	return r
}

// refuses reports whether a fault refuses a new connection. It must be called once per connection, because every
// call advances the match counter of each Refuse rule, on which conditions such as Fault.Nth depend.
func (f *faults) refuses() (refused bool) {
	if !f.any.Load() {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range f.rules {
		if r.fault.Refuse && r.fire() {
			refused = true
		}
	}
	return refused
}

// verdict matches the command c against the injected faults, and returns the combined delay, error and
// disconnection of those that fire on it.
func (f *faults) verdict(c *resp.Call) (v resp.Verdict) {
	if !f.any.Load() || c.Refused != "" {
		return v
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range f.rules {
		if r.matches(c) && r.fire() {
			v = mergeVerdicts(v, resp.Verdict{Delay: r.fault.Delay, Error: r.fault.Error, Cut: r.fault.Cut})
		}
	}
	return v
}

// mergeVerdicts combines the effects of two injected faults, v and then w, on one command. The delays add up, v's
// error takes precedence, and the connection is cut at the earlier of the two Cut points.
func mergeVerdicts(v, w resp.Verdict) resp.Verdict {
	v.Delay += w.Delay
	if v.Error == "" {
		v.Error = w.Error
	}
	earlier := w.Cut != resp.CutNever && w.Cut < v.Cut
	if v.Cut == resp.CutNever || earlier {
		v.Cut = w.Cut
	}
	return v
}

// matches reports whether c satisfies the Command, Key and Client conditions of the rule's fault.
func (r *Rule) matches(c *resp.Call) bool {
	f := &r.fault
	switch {
	case f.Refuse:
		return false
	case r.name == "" && f.Error != "" && !c.Refusable(f.Error):
		return false
	case r.name != "" && !isCommandOrSubcommand(c.Name, r.name):
		return false
	case f.Client != "" && !matches(f.Client, []byte(c.ClientName)):
		return false
	}
	return f.Key == "" || slices.ContainsFunc(c.Keys(), func(k []byte) bool { return matches(f.Key, k) })
}

// isCommandOrSubcommand reports whether command is name or a subcommand of name, as "config|set" is of "config".
func isCommandOrSubcommand(command, name string) bool {
	return command == name || strings.HasPrefix(command, name+"|")
}

func matches(pattern string, s []byte) bool {
	return glob.All([]byte(pattern)) || glob.Match([]byte(pattern), s)
}

// fire counts a match and reports whether the fault fires on it, according to Nth, First, Every and Probability.
// The caller must hold r.all.mu.
func (r *Rule) fire() bool {
	f := &r.fault
	r.matched++
	switch {
	case f.Nth > 0 && r.matched != f.Nth,
		f.First > 0 && r.matched > f.First,
		f.Every > 0 && r.matched%f.Every != 0:
		return false
	}
	if f.Probability > 0 && r.rng.Float64() >= f.Probability {
		return false
	}
	r.fired.Add(1)
	return true
}

// splitCommandName splits a name such as "CONFIG SET" or "config|set" into its words.
func splitCommandName(name string) []string {
	return strings.FieldsFunc(name, func(r rune) bool { return r == ' ' || r == '|' })
}
