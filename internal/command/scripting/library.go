package scripting

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/redisver"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/lua/shebang"
)

// A Registry compiles and changes the function libraries of one engine. It is safe for concurrent use.
type Registry struct {
	eng       *engine.Engine
	compileMu sync.Mutex // serializes updates of catalog
	catalog   atomic.Pointer[Catalog]
	version   atomic.Uint32 // see SetRedisVersion
}

// SetRedisVersion sets the Redis version that scripts see, and libraries that are compiled afterwards.
func (r *Registry) SetRedisVersion(v redisver.Version) { r.version.Store(uint32(v)) }

// NewRegistry returns a registry for the libraries of eng.
func NewRegistry(eng *engine.Engine) *Registry { return &Registry{eng: eng} }

// A Catalog is the compiled form of one version of the engine's function libraries. It is immutable.
type Catalog struct {
	Libraries []*Library // sorted by name

	source    engine.Libraries
	functions map[string]*Function // by lower-case name
}

// A Library is a compiled function library.
type Library struct {
	*engine.Library
	version   uint32 // the Redis version that the source sees in every interpreter that loads it
	Functions []*lua.Function

	memory atomic.Int64 // estimated bytes of its evaluators, including their variables

	mu   sync.Mutex
	idle []*Evaluator // evaluators that have loaded the library, most recently used last
}

// A Function is a function that a library has registered.
type Function struct {
	*lua.Function
	library *Library
	index   int // in library.Functions
}

const (
	loadTimeout     = 500 * time.Millisecond // time limit for a library to register its functions
	maxIdle         = 16                     // idle evaluators per library
	interpreterSize = 64 << 10               // estimated bytes of an interpreter that has loaded nothing
)

// Catalog returns the current libraries. It compiles them on first use after any change, whether that came
// from a client, a primary or a dump file. It includes the uncommitted changes of tx, which may be nil.
func (r *Registry) Catalog(tx *engine.Tx) *Catalog {
	all := r.eng.Libraries()
	if tx != nil && tx.Engine() == r.eng {
		all = tx.Libraries()
	}
	if c := r.catalog.Load(); c != nil && c.source.Same(all) {
		return c
	}
	r.compileMu.Lock()
	defer r.compileMu.Unlock()
	c := r.newCatalog(all, r.catalog.Load())
	r.catalog.Store(c)
	return c
}

// newCatalog compiles the given function libraries into a Catalog. It reuses unchanged libraries from the previous
// catalog old, which may be nil. A library that does not compile, such as one from another server's dump file, is
// listed without functions.
func (r *Registry) newCatalog(all engine.Libraries, old *Catalog) *Catalog {
	c := &Catalog{source: all, functions: map[string]*Function{}}
	for _, source := range all {
		var l *Library
		if old != nil {
			l = old.library(source.Name)
		}
		if l == nil || l.Library != source {
			l, _ = r.compileLibrary(source)
		}
		c.Libraries = append(c.Libraries, l)
		for i, f := range l.Functions {
			if name := strings.ToLower(f.Name); c.functions[name] == nil {
				c.functions[name] = &Function{f, l, i}
			}
		}
	}
	return c
}

// Union returns a catalog of the libraries and functions in any of the given catalogs. If several have the same
// name, the first one wins.
func Union(catalogs []*Catalog) *Catalog {
	union := &Catalog{functions: map[string]*Function{}}
	libraries := map[string]*Library{}
	for _, c := range slices.Backward(catalogs) {
		maps.Copy(union.functions, c.functions)
		for _, l := range c.Libraries {
			libraries[l.Name] = l
		}
	}
	for _, name := range slices.Sorted(maps.Keys(libraries)) {
		union.Libraries = append(union.Libraries, libraries[name])
	}
	return union
}

// library returns the library with the given name, or nil.
func (c *Catalog) library(name string) *Library {
	i, ok := slices.BinarySearchFunc(c.Libraries, name, func(l *Library, name string) int {
		return strings.Compare(l.Name, name)
	})
	if !ok {
		return nil
	}
	return c.Libraries[i]
}

// Lookup returns the function with the given name, ignoring case, or nil.
func (c *Catalog) Lookup(name []byte) *Function {
	if f := c.functions[string(name)]; f != nil {
		return f
	}
	return c.functions[strings.ToLower(string(name))]
}

// NumFunctions returns the number of functions in all libraries.
func (c *Catalog) NumFunctions() int { return len(c.functions) }

// checkName returns an error if a library with the given name exists and may not be replaced.
func (c *Catalog) checkName(name string, replace bool) error {
	if !replace && c.library(name) != nil {
		return arg.Errf("Library '%s' already exists", name)
	}
	return nil
}

// checkFunctions returns an error if loading the libraries in added would define a function name twice. The
// functions of existing libraries that they replace do not count.
func (c *Catalog) checkFunctions(added ...*Library) error {
	seen := map[string]bool{}
	replaced := map[string]bool{}
	for _, l := range added {
		replaced[l.Name] = true
	}
	for _, l := range added {
		for _, f := range l.Functions {
			name := strings.ToLower(f.Name)
			other := c.functions[name]
			taken := other != nil && !replaced[other.library.Name]
			if seen[name] || taken {
				return arg.Errf("Function %s already exists", f.Name)
			}
			seen[name] = true
		}
	}
	return nil
}

// checkSize returns an error if the libraries would take more than limit bytes once the added ones are loaded.
func (c *Catalog) checkSize(limit int64, added ...*Library) error {
	var size int64
	for _, l := range c.Libraries {
		size += l.size()
	}
	for _, l := range added {
		size += l.size()
		if c.library(l.Name) != nil {
			size -= c.library(l.Name).size()
		}
	}
	if size > limit {
		return arg.Errf("function libraries exceed script-memory-limit (%d bytes)", limit)
	}
	return nil
}

// CompileLibrary compiles a library for Load or Restore, and retains source. Unless replace is true,
// it fails without running the source if a library with the same name exists.
func (r *Registry) CompileLibrary(source []byte, replace bool) (*Library, error) {
	return r.CompileLibraryIn(nil, source, replace)
}

// CompileLibraryIn is like CompileLibrary, but also sees the uncommitted libraries of tx, which may be nil.
func (r *Registry) CompileLibraryIn(tx *engine.Tx, source []byte, replace bool) (*Library, error) {
	name, err := shebang.Library(source)
	if err != nil {
		return nil, replyError(err)
	}
	if !replace {
		if err := r.Catalog(tx).checkName(name, false); err != nil {
			return nil, err
		}
	}
	return r.compileLibrary(&engine.Library{Name: name, Source: source})
}

// Load implements FUNCTION LOAD: it stores l in tx.
func (r *Registry) Load(tx *engine.Tx, l *Library, replace bool) error {
	if err := tx.NeedAll(); err != nil {
		return err
	}
	c := r.Catalog(tx)
	if err := c.checkName(l.Name, replace); err != nil {
		return err
	}
	if err := c.checkFunctions(l); err != nil {
		return err
	}
	if err := c.checkSize(r.eng.ScriptMemory(), l); err != nil {
		return err
	}
	return tx.PutLibrary(l.Library)
}

// A RestorePolicy tells Restore how to treat existing libraries. The zero value acts like Append.
type RestorePolicy uint8

// The policies of FUNCTION RESTORE.
const (
	Flush   RestorePolicy = iota + 1 // delete all existing libraries
	Append                           // fail if a library exists
	Replace                          // replace libraries with the same name
)

// Restore implements FUNCTION RESTORE: it stores libs in tx. It checks all of them before it changes anything.
func (r *Registry) Restore(tx *engine.Tx, libs []*Library, policy RestorePolicy) error {
	if err := tx.NeedAll(); err != nil {
		return err
	}
	c := r.Catalog(tx)
	if policy == Flush {
		c = &Catalog{}
	}
	for _, l := range libs {
		if policy != Replace && c.library(l.Name) != nil {
			return arg.Errf("Library %s already exists", l.Name)
		}
	}
	if err := c.checkFunctions(libs...); err != nil {
		return err
	}
	if err := c.checkSize(r.eng.ScriptMemory(), libs...); err != nil {
		return err
	}
	if policy == Flush {
		if err := tx.DropLibraries(); err != nil {
			return err
		}
	}
	for _, l := range libs {
		if err := tx.PutLibrary(l.Library); err != nil {
			return err
		}
	}
	return nil
}

// size estimates the memory of the library's source, code and variables, in bytes.
func (l *Library) size() int64 { return int64(len(l.Source)) + l.memory.Load() }

// measure recomputes the memory that the evaluator e retains for the library, and updates the library's total. It
// reports whether e's memory has grown since the last call.
func (l *Library) measure(e *Evaluator) (grown bool) {
	size := int64(interpreterSize + e.loaded.Size + e.in.Retained())
	if size == e.libraryMemory {
		return false
	}
	l.memory.Add(size - e.libraryMemory)
	grown = size > e.libraryMemory
	e.libraryMemory = size
	return grown
}

// compileLibrary runs the source of a function library and returns a Library with the functions that the source
// registered. If that fails, it returns the error together with a non-nil Library that has no functions.
func (r *Registry) compileLibrary(source *engine.Library) (*Library, error) {
	l := &Library{Library: source, version: r.version.Load()}
	e, err := l.newEvaluator(r.eng)
	if err != nil {
		return l, err
	}
	for _, f := range e.loaded.Functions { // copies, which do not keep the evaluator's variables alive
		l.Functions = append(l.Functions, &lua.Function{
			Name:           f.Name,
			Description:    f.Description,
			HasDescription: f.HasDescription,
			Flags:          f.Flags,
		})
	}
	l.measure(e)
	l.idle = append(l.idle, e)
	return l, nil
}

// newEvaluator loads the library into a new interpreter.
func (l *Library) newEvaluator(eng *engine.Engine) (*Evaluator, error) {
	in := lua.New()
	in.SetRedisVersion(l.version)
	in.SetMemory(int(eng.ScriptMemory()))
	ctx, cancel := context.WithTimeout(context.Background(), loadTimeout)
	defer cancel()
	loaded, err := in.Load(ctx, loadHost{}, l.Source)
	if err != nil {
		return nil, replyError(err)
	}
	return &Evaluator{in: in, loaded: loaded}, nil
}

// loadHost is the lua.Host of a library that is being loaded, which may only register functions.
type loadHost struct{}

func (loadHost) Do([][]byte, int) []byte        { return nil }
func (loadHost) Allowed([][]byte) (bool, error) { return false, errCheckedUnknown }
func (loadHost) Log(int, string)                {}

// acquire returns an evaluator that has loaded the library, creating one if none is idle. Each evaluator has its
// own copy of the library's Lua variables. acquire prefers the most recently used evaluator, so sequential calls
// see the same variables, whereas concurrent calls do not.
func (l *Library) acquire(eng *engine.Engine) (*Evaluator, error) {
	l.mu.Lock()
	if last := len(l.idle) - 1; last >= 0 {
		e := l.idle[last]
		l.idle = slices.Delete(l.idle, last, last+1)
		l.mu.Unlock()
		return e, nil
	}
	l.mu.Unlock()
	return l.newEvaluator(eng)
}

// release returns the evaluator e to the library's idle pool for the next call. If e's Lua variables have grown so
// that all libraries together exceed the memory limit, it discards e and those variables instead.
func (l *Library) release(r *Registry, e *Evaluator) {
	keep := !l.measure(e) || r.catalog.Load().checkSize(r.eng.ScriptMemory()) == nil
	if !keep {
		r.eng.Log().Emit("library memory", slog.LevelWarn, "variables of a function library reset: script memory limit exceeded", "bytes", e.libraryMemory)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if keep && len(l.idle) < maxIdle {
		l.idle = append(l.idle, e)
	} else {
		l.memory.Add(-e.libraryMemory)
	}
}
