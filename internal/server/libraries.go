package server

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/lua"
)

// functions are those of the engine's libraries, as this server runs them. They are compiled when
// somebody asks for one and the libraries have changed, by whatever way: a client, a primary, a dump file.
type functions struct {
	mu  sync.Mutex // of who compiles
	now atomic.Pointer[compiled]
}

// compiled is what one state of the libraries is. It is never modified.
type compiled struct {
	of        engine.Libraries
	libraries []*library           // by name
	functions map[string]*function // by name in lower case
}

// library is a library that was compiled.
type library struct {
	*engine.Library
	functions []*lua.Function

	memory atomic.Int64 // estimated bytes of its evaluators, with their variables

	mu   sync.Mutex
	idle []*evaluator // that have loaded it, the last one to be used last
}

// function is a function of a library.
type function struct {
	*lua.Function
	library *library
	index   int // among its functions
}

// loadTime is how long a library may take to register its functions.
const loadTime = 500 * time.Millisecond

// maxIdle is how many evaluators a library keeps.
const maxIdle = 16

// current is the functions that there are.
func (f *functions) current(e *engine.Engine) *compiled {
	all := e.Libraries()
	if c := f.now.Load(); c != nil && c.of.Same(all) {
		return c
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	c := f.now.Load().follow(e, all)
	f.now.Store(c)
	return c
}

// follow compiles what is new. A library that cannot be compiled, as one of a dump file of somebody else's,
// is there without functions.
func (c *compiled) follow(e *engine.Engine, all engine.Libraries) *compiled {
	next := &compiled{of: all, functions: map[string]*function{}}
	for _, l := range all {
		var made *library
		if c != nil {
			made = c.library(l.Name)
		}
		if made == nil || made.Library != l {
			made, _ = compileLibrary(e, l)
		}
		next.libraries = append(next.libraries, made)
		for i, f := range made.functions {
			if name := strings.ToLower(f.Name); next.functions[name] == nil {
				next.functions[name] = &function{f, made, i}
			}
		}
	}
	return next
}

// library is the one of a name, nil if there is none.
func (c *compiled) library(name string) *library {
	i, ok := slices.BinarySearchFunc(c.libraries, name, func(l *library, name string) int { return strings.Compare(l.Name, name) })
	if !ok {
		return nil
	}
	return c.libraries[i]
}

func (c *compiled) find(name []byte) *function {
	if f := c.functions[string(name)]; f != nil {
		return f
	}
	return c.functions[strings.ToLower(string(name))]
}

// taken tells whether there is a library of the name, which is not to be replaced.
func (c *compiled) taken(name string, replace bool) error {
	if !replace && c.library(name) != nil {
		return arg.Errf("Library '%s' already exists", name)
	}
	return nil
}

// collides tells whether libraries that are to come have a function that another one has: one of them, or
// one that stays, as it has none of their names.
func (c *compiled) collides(coming ...*library) error {
	taken, goes := map[string]bool{}, map[string]bool{}
	for _, l := range coming {
		goes[l.Name] = true
	}
	for _, l := range coming {
		for _, f := range l.functions {
			name := strings.ToLower(f.Name)
			if other := c.functions[name]; taken[name] || other != nil && !goes[other.library.Name] {
				return arg.Errf("Function %s already exists", f.Name)
			}
			taken[name] = true
		}
	}
	return nil
}

// fits returns an error if the libraries would take more than limit bytes once the coming ones are loaded.
func (c *compiled) fits(limit int64, coming ...*library) error {
	var size int64
	for _, l := range c.libraries {
		size += l.size()
	}
	for _, l := range coming {
		if size += l.size(); c.library(l.Name) != nil {
			size -= c.library(l.Name).size()
		}
	}
	if size > limit {
		return arg.Errf("function libraries exceed script-memory-limit (%d bytes)", limit)
	}
	return nil
}

// size estimates the bytes of the library's source, code and variables.
func (l *library) size() int64 { return int64(len(l.Source)) + l.memory.Load() }

// interpreterSize estimates the bytes of an interpreter that has loaded nothing.
const interpreterSize = 64 << 10

// measure brings an evaluator's part of the library's memory up to date, and reports whether it has grown.
func (l *library) measure(e *evaluator) (grown bool) {
	size := int64(interpreterSize + e.loaded.Size + e.in.Retained())
	if size == e.size {
		return false
	}
	l.memory.Add(size - e.size)
	grown, e.size = size > e.size, size
	return grown
}

// compileLibrary runs the source of a library, which registers its functions.
func compileLibrary(eng *engine.Engine, l *engine.Library) (*library, error) {
	made := &library{Library: l}
	e := &evaluator{in: lua.New()}
	if err := e.load(eng, made); err != nil {
		return made, err
	}
	for _, f := range e.loaded.Functions { // copies, which do not keep the evaluator's variables alive
		made.functions = append(made.functions, &lua.Function{Name: f.Name, Description: f.Description, HasDescription: f.HasDescription, Flags: f.Flags})
	}
	made.measure(e)
	made.idle = append(made.idle, e)
	return made, nil
}

// load makes the evaluator one that runs the functions of a library.
func (e *evaluator) load(eng *engine.Engine, l *library) error {
	e.in.SetMemory(int(eng.ScriptMemory()))
	ctx, cancel := context.WithTimeout(context.Background(), loadTime)
	defer cancel()
	var err error
	if e.loaded, err = e.in.Load(ctx, loading{}, l.Source); err != nil {
		return scriptError(err)
	}
	return nil
}

// loading is the host of a library that registers its functions, which can do nothing else.
type loading struct{}

func (loading) Do([][]byte, int) []byte                { return nil }
func (loading) Allowed([][]byte) (allowed, known bool) { return false, false }
func (loading) Log(int, string)                        {}

// take is an evaluator that has loaded the library: the one that was used last, so that calls one after
// another find what the library keeps in its variables. Those at the same time have variables of their own.
func (l *library) take(eng *engine.Engine) (*evaluator, error) {
	l.mu.Lock()
	if last := len(l.idle) - 1; last >= 0 {
		e := l.idle[last]
		l.idle = slices.Delete(l.idle, last, last+1)
		l.mu.Unlock()
		return e, nil
	}
	l.mu.Unlock()
	e := &evaluator{in: lua.New()}
	return e, e.load(eng, l)
}

// give keeps an evaluator for the next call. It drops the evaluator, and so its variables, if they have made all
// libraries together exceed the memory limit.
func (l *library) give(s *Server, e *evaluator) {
	keep := !l.measure(e) || s.functions.now.Load().fits(s.eng.ScriptMemory()) == nil
	if !keep {
		s.eng.Log().Tell("library memory", slog.LevelWarn, "variables of a function library dropped: script memory limit", "bytes", e.size)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if keep && len(l.idle) < maxIdle {
		l.idle = append(l.idle, e)
	} else {
		l.memory.Add(-e.size)
	}
}
