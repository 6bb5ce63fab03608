// Package command implements Redis's data commands. Each command is written once and serves RESP clients, the typed
// Go API, scripts and log replay.
//
// # Ops
//
// An op is the function that implements a command. It takes a transaction and a struct of decoded arguments, and
// returns a Go value:
//
//	func get(tx *engine.Tx, a KeyArgs) ([]byte, error)
//
// An op does not lock, parse or write replies. An op that returns an error must not have changed any data. Its
// result may alias engine memory, which is valid until the transaction ends.
//
// # Command definitions
//
// A [Def] ties an op to its metadata ([Info]), to the walk method of its argument struct (see package arg), and to
// the codec of its reply (see package reply). A server finds definitions in a [Table] and executes them through a
// [Call]. Typed handles use [Do] and its variants. COMMAND derives its output from the same definitions.
//
// Redis checks the key of some commands before it validates the remaining arguments. Their argument structs have an
// argErr field, which holds the decoding error until the op has looked up the key.
//
// # Fast paths
//
// Frequent commands also have a fast path, named xFast or AcquireX, which works directly under the stripe lock
// without a transaction. A fast path handles only the common case. If it reports ok == false, it has changed
// nothing, and the caller must run the op instead. Its accessTime parameter is the Unix time in seconds to record
// as the key's last access; 0 leaves that time unchanged.
//
// # Remote forms
//
// If a [Target] has a [Remote], the same definition encodes the arguments, sends the command to a server, and
// decodes the reply with its codec. Where the typed API needs more than one Redis command provides, the argument
// struct has a remote method, which sends several commands or a Lua script instead.
//
// # Adding a command
//
// Write its test script in testdata. Then write the argument struct with its walk method, the op and the
// definition, and add the definition to its family's list, such as stringDefs.
package command
