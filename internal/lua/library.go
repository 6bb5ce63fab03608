package lua

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/lua/shebang"
	"github.com/residedb/reside/internal/wire"
)

// A Library is a function library loaded by FUNCTION LOAD. Its functions share the local variables of its source,
// and only the Interp that loaded it can run them.
type Library struct {
	Name      string
	Functions []*Function // in the order in which they were registered
	Size      int         // estimated bytes of the compiled code
}

// Function is a function that a library has registered.
type Function struct {
	Name           string
	Description    string
	HasDescription bool
	Flags          Flags
	fn             *function
}

// Load runs the source of a library, which registers its functions, and returns the library. ctx sets the time
// limit. The error texts are those of redis-server.
func (in *Interp) Load(ctx context.Context, h Host, source []byte) (*Library, error) {
	name, err := shebang.Library(source)
	if err != nil {
		return nil, &Error{Text: err.Error()}
	}
	body := source[max(bytes.IndexByte(source, '\n'), 0):]
	p, err := compileSource(nil, stringOf(body), "@user_function")
	if err != nil {
		return nil, &Error{Text: "ERR Error compiling function: " + err.Error()}
	}
	in.globals = in.loadGlobals
	in.library = &Library{Name: name, Size: p.chunk.size}
	defer func() { in.library = nil }()
	l := in.library
	before := len(in.registered)
	register := func() value {
		in.call(&function{proto: p}, in.chunks[0][:0])
		return value{}
	}
	if err := in.run(ctx, h, "", &wire.Writer{}, register); err != nil {
		in.registered = slices.Delete(in.registered, before, len(in.registered))
		return nil, loadError(err)
	}
	if len(l.Functions) == 0 {
		return nil, &Error{Text: "ERR No functions registered"}
	}
	return l, nil
}

func loadError(e *Error) error {
	if e.cause != nil {
		e.Text = "ERR FUNCTION LOAD timeout"
	}
	text, _, _ := strings.Cut(e.Text, " script: , on ")
	return &Error{Text: "ERR Error registering functions: " + text, cause: e.cause}
}

// Call calls the library function f with keys and args, and writes its result to w. On failure it writes nothing
// and returns an *Error. A panic propagates to the caller; see Run.
func (in *Interp) Call(ctx context.Context, h Host, f *Function, keys, args [][]byte, w *wire.Writer) error {
	return asError(in.run(ctx, h, f.Name, w, func() value {
		in.globals = in.callGlobals
		k := in.newTable(0, 0)
		a := in.newTable(0, 0)
		in.pin(tableOf(k))
		in.pin(tableOf(a))
		in.fillArray(k, keys)
		in.fillArray(a, args)
		return first(in.call(f.fn, append(in.chunks[0][:0], tableOf(k), tableOf(a))))
	}))
}

// redisRegister implements redis.register_function. It accepts a name and a function, or a table of named
// arguments.
func redisRegister(in *Interp, args []value) []value {
	fn := &Function{}
	errMsg := ""
	switch len(args) {
	case 1:
		errMsg = fn.parseNamedArgs(in, args[0])
	case 2:
		var ok bool
		if fn.Name, ok = toText(args[0]); !ok {
			errMsg = "first argument to redis.register_function must be a string"
		} else if args[1].bits != kindFunction {
			errMsg = "second argument to redis.register_function must be a function"
		} else {
			fn.fn = args[1].fn()
		}
	default:
		errMsg = "wrong number of arguments to redis.register_function"
	}
	l := in.library
	switch {
	case errMsg != "":
	case l == nil:
		errMsg = "redis.register_function can only be called on FUNCTION LOAD command"
	case !in.validName(fn.Name):
		errMsg = strings.TrimPrefix(shebang.ErrName.Error(), "ERR ")
	case slices.ContainsFunc(l.Functions, func(o *Function) bool {
		in.spend(1)
		return in.equalStrings(o.Name, fn.Name)
	}):
		errMsg = "Function already exists in the library"
	}
	if errMsg != "" {
		in.throw(tableOf(in.redisError(errMsg)))
	}
	in.registered = append(in.registered, funcOf(fn.fn), in.text(fn.Name), in.text(fn.Description))
	l.Functions = append(l.Functions, fn)
	return nil
}

// validName reports whether name is a valid function name, as shebang.ValidName does. It also counts its work and
// polls for cancellation.
func (m *meter) validName(name string) bool {
	for {
		head, rest := m.nextSlice(name)
		if valid := shebang.ValidName(head); !valid || rest == "" {
			return valid
		}
		name = rest
	}
}

// lowerName returns an option or flag name in lower case, truncated to 64 bytes, which is longer than any valid
// name.
func lowerName(name string) string { return strings.ToLower(name[:min(len(name), 64)]) }

// parseNamedArgs fills in f from the table form of redis.register_function's arguments. It returns an error
// message, or "" on success.
func (f *Function) parseNamedArgs(in *Interp, args value) (errMsg string) {
	if args.bits != kindTable {
		return "calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments)."
	}
	t := args.table()
	for k, v, at := t.entryFrom(0); !k.isNil(); k, v, at = t.entryFrom(at) {
		name, ok := toText(k)
		if !ok {
			return "named argument key given to redis.register_function is not a string"
		}
		switch lowerName(name) {
		case "function_name":
			if f.Name, ok = toText(v); !ok {
				return "function_name argument given to redis.register_function must be a string"
			}
		case "description":
			f.Description, f.HasDescription = toText(v)
			if !f.HasDescription {
				return "description argument given to redis.register_function must be a string"
			}
		case "callback":
			if v.bits != kindFunction {
				return "callback argument given to redis.register_function must be a function"
			}
			f.fn = v.fn()
		case "flags":
			if v.bits != kindTable {
				return "flags argument to redis.register_function must be a table representing function flags"
			}
			if !f.setFlags(in, v.table()) {
				return "unknown flag given"
			}
		default:
			return "unknown argument given to redis.register_function"
		}
	}
	switch {
	case f.Name == "":
		return "redis.register_function must get a function name argument"
	case f.fn == nil:
		return "redis.register_function must get a callback argument"
	}
	return ""
}

func (f *Function) setFlags(in *Interp, t *table) bool {
	for i := 1; !t.getInt(i).isNil(); i++ {
		name, _ := toText(t.getInt(i))
		in.spend(5)
		flag, ok := flagOf(lowerName(name))
		if !ok {
			return false
		}
		f.Flags |= flag
	}
	return true
}
