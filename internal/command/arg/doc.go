// Package arg decodes, encodes and describes the arguments of commands.
//
// The arguments of a command are a struct with a walk method, which visits each argument once, in Redis's order:
//
//	func (a *SetArgs) walk(w *arg.Walker) {
//		w.Key(&a.Key, arg.RW|arg.Access|arg.Update)
//		w.Bytes("value", &a.Value)
//		for w.Options() {
//			w.Choice("condition", (*uint8)(&a.Cond), "NX", "XX")
//			w.Flag("GET", &a.Get)
//		}
//	}
//
// A [Walker] runs this method in one of three modes. Decoding fills the struct from a client's arguments and
// collects the keys. Encoding converts the struct to arguments. Describing derives the arity, key positions and
// argument tree for COMMAND. The syntax that a command accepts, sends and documents therefore cannot diverge. To
// "walk" an argument means to decode, encode or describe it, depending on the mode.
//
// Permission checks and cluster routing get their keys from the same method; see [Walker.FindKeys]. It must declare
// every key that the command uses.
//
// Redis does not always report the leftmost error, so errors have two priorities. [Walker.Fail] stops the walk
// immediately. [Walker.Late] records an error that is reported only if there is no other. Where Redis checks a key
// before the remaining arguments, [Walker.Defer] stores the error in the struct for the command's implementation
// (its op) to return.
package arg
