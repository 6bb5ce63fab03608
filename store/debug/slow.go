package debug

import (
	"math"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/residedb/reside/internal/engine"
)

// maxSlow is the number of slow typed calls that are retained, and of slow commands that are shown.
const maxSlow = 128

// slowCalls holds the last maxSlow slow typed calls.
type slowCalls struct {
	mu    sync.Mutex
	ring  [maxSlow]engine.SlowCall
	total int64
}

// observeCalls starts counting typed calls and recording the slow ones.
func (h *Handler) observeCalls() {
	threshold := h.opts.SlowThreshold
	if threshold < 0 {
		threshold = math.MaxInt64
	}
	h.observer = h.eng.ObserveCalls(threshold, func(c engine.SlowCall) {
		if isPageCall(c.Stack) {
			return
		}
		if !h.opts.ShowKeys {
			c.Key = nil
			c.KeyLen = -1
		}
		h.slow.mu.Lock()
		defer h.slow.mu.Unlock()
		h.slow.ring[h.slow.total%maxSlow] = c
		h.slow.total++
	})
}

// recent returns the retained calls, newest first, and the number of all slow calls.
func (s *slowCalls) recent() (calls []engine.SlowCall, total int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := s.total - 1; i >= max(s.total-maxSlow, 0); i-- {
		calls = append(calls, s.ring[i%maxSlow])
	}
	return calls, s.total
}

type slowView struct {
	Threshold            time.Duration
	Total                int64
	ShowKeys, ShowValues bool
	Calls                []slowCall
	HasServers           bool
	Commands             []slowCommand
}

type slowCall struct {
	callSite
	Time     time.Time
	Duration time.Duration
	Key      *text // nil if the call names no key, or keys are hidden
}

type slowCommand struct {
	Time         time.Time
	Duration     time.Duration
	Command      text
	Addr, Client text
}

func (h *Handler) slowView() *slowView {
	view := &slowView{Threshold: h.opts.SlowThreshold, ShowKeys: h.opts.ShowKeys, ShowValues: h.opts.ShowValues}
	calls, total := h.slow.recent()
	view.Total = total
	for _, c := range calls {
		row := slowCall{callSite: siteOf(c.Stack), Time: c.Time, Duration: c.Duration}
		if c.KeyLen >= 0 {
			key := clipped{c.Key, c.KeyLen}.line()
			row.Key = &key
		}
		view.Calls = append(view.Calls, row)
	}
	for _, s := range h.servers() {
		view.HasServers = true
		entries := s.SlowLog()
		for _, e := range entries[:min(len(entries), maxSlow)] {
			row := slowCommand{Time: e.Time, Duration: e.Duration, Addr: lineOf(e.Addr)}
			if !h.opts.ShowValues {
				e.Args = e.Args[:min(len(e.Args), 1)]
			}
			row.Command = lineOf(strings.Join(e.Args, " "))
			if h.opts.ShowKeys {
				row.Client = lineOf(e.Name)
			}
			view.Commands = append(view.Commands, row)
		}
	}
	slices.SortStableFunc(view.Commands, func(a, b slowCommand) int { return b.Time.Compare(a.Time) })
	view.Commands = view.Commands[:min(len(view.Commands), maxSlow)]
	return view
}

// callSite describes where a program has called Reside.
type callSite struct {
	Method   string // the function of Reside that was called, such as types.Hash.Set
	Function string // the caller
	File     string // "" if the caller is Reside itself
	Line     int
}

// ShortFile returns the name of the file and of its directory.
func (s callSite) ShortFile() string {
	return path.Join(path.Base(path.Dir(s.File)), path.Base(s.File))
}

// splitStack returns the innermost frame of stack that is outside Reside, and the frames of Reside inside it, innermost
// first. caller is zero for a call from one of Reside's own goroutines.
func splitStack(stack []uintptr) (library []runtime.Frame, caller runtime.Frame) {
	frames := runtime.CallersFrames(stack)
	for more := len(stack) > 0; more; {
		var f runtime.Frame
		f, more = frames.Next()
		if isLibrary(f) {
			library = append(library, f)
		} else if !patterns().relay.MatchString(f.Function) {
			return library, f
		}
	}
	return library, runtime.Frame{}
}

// isPageCall reports whether a debug page has made the call with the given stack.
func isPageCall(stack []uintptr) bool {
	library, _ := splitStack(stack)
	return slices.ContainsFunc(library, func(f runtime.Frame) bool {
		return strings.HasPrefix(f.Function, module+"store/debug.")
	})
}

// siteOf returns the call site of a call with the given stack.
func siteOf(stack []uintptr) callSite {
	library, caller := splitStack(stack)
	var method string
	for _, f := range library {
		// The outermost frames of a goroutine of Reside may only contain panics, and say nothing about its work.
		if !strings.HasPrefix(f.Function, module+"internal/engine.") {
			method = f.Function
		}
	}
	return callSite{functionName(method), functionName(caller.Function), caller.File, caller.Line}
}

// module is the start of the names of Reside's functions.
const module = "github.com/residedb/reside/"

// stackPatterns holds the expressions that interpret stack frames.
type stackPatterns struct {
	library *regexp.Regexp // the source files of Reside, whose location depends on the build
	relay   *regexp.Regexp // functions of the standard library that only call their argument
	noise   *regexp.Regexp // type arguments, receiver syntax and the suffixes of closures
}

var patterns = sync.OnceValue(func() stackPatterns {
	_, file, _, _ := runtime.Caller(0)
	root := regexp.QuoteMeta(strings.TrimSuffix(file, "store/debug/slow.go"))
	return stackPatterns{
		library: regexp.MustCompile(`^(` + root + `(internal|persist|replicate|store|types)/|<autogenerated>)`),
		relay:   regexp.MustCompile(`^(context|iter|maps|runtime|slices|sync|time)\.`),
		noise:   regexp.MustCompile(`\[\.\.\.\]|[(*)]|(\.func\d+|\.\d+|-range\d+|-fm)+$`),
	}
})

// isLibrary reports whether f is a frame of Reside. The name of the function is not enough, because an inlined closure
// is named after its caller. Nor is the file, because Reside's other modules have their own locations.
func isLibrary(f runtime.Frame) bool {
	name, inModule := strings.CutPrefix(f.Function, module)
	isNamed := inModule && !strings.HasPrefix(name, "examples/")
	isLocated := patterns().library.MatchString(f.File)
	return (isNamed || isLocated) && !strings.HasSuffix(f.File, "_test.go")
}

// functionName shortens the runtime's name of a function to the form in its documentation.
func functionName(name string) string {
	name = patterns().noise.ReplaceAllString(name[strings.LastIndexByte(name, '/')+1:], "")
	return strings.NewReplacer("store.keyspace.", "store.Store.", "types.handle.", "types.").Replace(name)
}
