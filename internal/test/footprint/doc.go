// Package footprint tests what Reside adds to a user's build: the functions that the user's packages must compile, and
// the code that a program links. It has no other code.
//
// The compiler instantiates all methods of a generic type in every package that can reach the type, even through
// unexported fields. It also generates a wrapper for each method of an embedded type. To limit these costs:
//
//   - A typed method only converts values, and calls a function without type parameters; see types/handle.go. If that
//     function is small enough to be inlined and calls generic code, mark it with the directive go:noinline.
//   - Write the helpers of a generic type as functions, not as methods. The compiler generates up to four functions for
//     each method, whether it is called or not.
//   - Hold a B-tree through a btreeref.Ref, which hides the generic tree type from importing packages.
//   - Do not embed a type that has hundreds of methods, such as the server's conn or engine.Tx.
//   - Run Reside's own Lua scripts with internal/bridge/scriptrun, because store/script links the server. They can call
//     the data commands and TIME.
//   - Do not import net below store and types. It brings cgo and dynamic linking.
//
// A byte of machine code costs about three bytes of a binary, and go build -ldflags=-dumpdep names the reason for each
// symbol. To let the linker drop unused code:
//
//   - Initialize a table or a command's definition with only constants, functions and addresses. A call, a method value
//     or a map in an initializer retains all that the variable refers to. So does sync.OnceValue.
//   - Let an option that needs much code carry that code, as store.RedisData does. A string or a bool cannot.
//   - Keep optional components out of the fields of a struct that becomes an interface, as package bridge does for a
//     store. The linker retains methods such as Close for all types that those fields lead to.
//   - Keep data that every program needs out of tables of functions.
package footprint
