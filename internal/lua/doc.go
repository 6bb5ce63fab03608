// Package lua implements Lua 5.1 for Redis scripts and functions, with Redis's libraries and sandbox. It does not
// depend on the server or the engine: scripts run commands through a [Host].
//
//	s, err := lua.Compile([]byte("return redis.call('GET', KEYS[1])"))
//	in := lua.New()
//	err = in.Run(ctx, host, s, keys, args, w) // writes the result in w's protocol
//
// Source code is parsed into a syntax tree (lex.go, parse.go), and each expression and statement is compiled to a
// Go closure (gen.go). A [Script] is immutable, so any number of interpreters can run it concurrently. An [Interp]
// runs one script at a time and is meant to be reused. A function library is loaded into one Interp, and only that
// Interp can run its functions.
//
// # Why not a library
//
// Reside has its own interpreter, rather than using gopher-lua, for three reasons:
//
//   - It was measured to be ten times faster on short scripts.
//   - It supports cancellation through a context without a check on every instruction.
//   - It matches C Lua exactly where scripts can observe the implementation: the order of pairs and cjson.encode,
//     the length of a table with holes, the comparisons made by table.sort, number formatting, and the text, name
//     and line of an error. The tests compare every function with redis-server.
//
// # Limits
//
// Scripts run in the user's process, so their memory, stack and time are bounded. Exceeding a limit raises a Lua
// error.
//
//	resource                       limit        error
//	memory                         SetMemory    not enough memory
//	size of the result             SetMemory    not enough memory for the script result
//	length of a string             512 MiB      resulting string too large
//	calls in progress              20,000       stack overflow
//	Go stack, estimated            48 MiB       stack overflow
//	arguments or results           1,048,576    stack overflow
//	nested callbacks, resumes      200 each     C stack overflow
//	live coroutines                5,000        too many coroutines
//	backtracking pattern items     50,000       pattern too complex
//	levels of JSON, MessagePack    4,000        (those of cjson and cmsgpack)
//	tokens in a source             1,000,000    chunk has more than 1000000 tokens
//	length of a name in a source   1 MiB        lexical element too long
//
// Memory includes values, coroutines, Go stacks, chunks compiled by loadstring, values that a library function is
// building, and the variables that function libraries keep between calls. It is an estimate and is measured only
// after enough allocation, so a script can exceed its limit by a quarter. Values referenced only by unused
// registers are dropped after a measurement; until then they may use the same amount again. Garbage that Go has not
// yet collected is not counted, nor is the code of a Script or a Library (see [Script.Size]). Compiling uses up to
// 200 MiB plus twice the size of the source.
//
// The limits on calls and on the Go stack apply to each coroutine. Go rounds stack sizes up to a power of two, so a
// goroutine's stack stays within 64 MiB, or 128 MiB with the race detector.
//
// A result over 256 KiB is measured before it is written, and fails if it is too large or cyclic. In a smaller
// result, as in Redis, a table that is nested too deeply becomes an error element.
//
// # Cancellation
//
// The interpreter calls the context's Err method when a script starts, and then about every 1,000 steps. A step is
// a call, a loop iteration, a table entry or 32 bytes of a string; long operations work in slices. Scripts cannot
// catch a cancellation. The following cannot be interrupted: a call to the Host, a single Go allocation, closing a
// script's remaining coroutines, and compiling in [Compile] and [Interp.Load]. Near a memory limit of 1 GiB, an
// allocation or closing the coroutines can take a few hundred milliseconds.
//
// # Differences from Redis
//
//   - cjson options and math.randomseed last until the script ends. In Redis they persist into the next script.
//   - Results of ^ and of the transcendental functions in math differ from those of glibc in the last bits for
//     about one argument in a thousand or fewer. 10^23 and 10^210 are such cases.
//   - Error and log messages are truncated to 1 MiB.
//   - The handler of xpcall runs after the stack has been unwound.
//   - string.dump fails, and load and loadstring do not accept binary chunks.
//   - collectgarbage only reports memory usage.
//   - redis.breakpoint and redis.debug do nothing, as in Redis without its debugger.
//   - The os library has only clock, as in Redis 8.0; Redis 7.0 has no os library.
package lua
