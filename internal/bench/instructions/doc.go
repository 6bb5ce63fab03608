// Package instructions limits the number of processor instructions of the most frequent calls. Unlike a time, that
// number does not depend on the machine's load, so it reveals a slowdown of a few percent. The package has only tests,
// which need Valgrind:
//
//	go test ./internal/bench/instructions -v -valgrind valgrind
package instructions
