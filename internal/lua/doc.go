// Package lua is the Lua 5.1 in which Redis's scripts and functions run, with the libraries
// and the sandbox that they find there. It knows neither server nor engine: what scripts
// call is a Host.
//
//	s, err := lua.Compile([]byte("return redis.call('GET', KEYS[1])"))
//	in := lua.New()
//	err = in.Run(ctx, host, s, keys, args, w) // writes the result in w's protocol
//
// A source is parsed to a tree (lex.go, parse.go), and each of its expressions and statements
// becomes a Go function (gen.go). So a Script does not change, and any number of
// interpreters run it at once. An Interp runs one script at a time; it is made once and
// used again. Libraries of functions are loaded into one Interp, which runs them.
//
// Tables, conversions and messages are C Lua's to the letter: the order of pairs and
// cjson.encode, the length of a table with holes, the steps of table.sort, the name and line
// in an error. The tests hold every function to redis-server.
//
// # Limits
//
// A script runs in its user's process, so its memory, stack and time are bounded. Each limit
// raises a Lua error.
//
//	resource                       limit        error
//	memory                         SetMemory    not enough memory
//	size of the result             SetMemory    not enough memory for the script result
//	length of a string             512 MiB      resulting string too large
//	calls in progress              20,000       stack overflow
//	Go stack, estimated            48 MiB       stack overflow
//	arguments or results           1,048,576    stack overflow
//	nested callbacks, resumes      200 each     C stack overflow
//	coroutines at once             5,000        too many coroutines
//	backtracking pattern items     50,000       pattern too complex
//	levels of JSON, MessagePack    4,000        (those of cjson and cmsgpack)
//	tokens in a source             1,000,000    chunk has more than 1000000 tokens
//	length of a name in a source   1 MiB        lexical element too long
//
// Memory includes values, coroutines, Go stacks, chunks of loadstring, values that a library function is
// building, and the variables that function libraries keep between calls. It is estimated, and is
// checked when enough has been allocated, so a script can exceed its limit by a quarter. Values
// that only unused registers refer to are dropped after a check; until then they may take as much
// again. Garbage that Go has not yet collected is not counted, nor is the code of a Script or a
// Library (see [Script.Size]). Compiling takes up to 200 MiB plus twice the size of the source.
//
// The limits on calls and on the Go stack apply to each coroutine. Go rounds a stack up to a power
// of two, so that of a goroutine stays within 64 MiB, or 128 MiB with the race detector.
//
// A result over 256 KiB is measured before it is written. It fails if it is too large or contains
// itself. In a smaller one, as in Redis, a table that is nested too deeply becomes an error element.
//
// # Cancellation
//
// The interpreter calls the context's Err method when a script starts, and then about every 1,000
// steps. A step is a call, a loop iteration, a table entry or 32 bytes of a string; long operations
// work in slices. Scripts cannot catch a cancellation. These are not interrupted: a call of the Host,
// one allocation by Go, ending the coroutines that a script leaves, and compiling in [Compile] and
// [Interp.Load]. Near a memory limit of 1 GiB, an allocation or the coroutines can take a few
// hundred milliseconds.
//
// # What differs
//
//   - Options of cjson and math.randomseed last until the script ends. In Redis the next
//     script finds them.
//   - Results of ^ and of the transcendental functions in math differ from those of glibc in the
//     last bits for about one argument in a thousand or fewer. 10^23 and 10^210 are such cases.
//   - Error and log messages are truncated to 1 MiB.
//   - The handler of xpcall runs after the stack has been unwound.
//   - string.dump fails, and load and loadstring take no compiled chunks.
//   - collectgarbage does nothing but count.
//   - redis.breakpoint and redis.debug do nothing, as in Redis without its debugger.
//   - os has clock only, as in Redis 8.0; 7.0 has no os.
package lua
