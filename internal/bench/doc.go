// Package bench compares Reside with its peers in one run, and the server with
// redis-server. README.md and HANDLES.md have the results, the methodology and the
// commands that measure. It is a module of its own, so that the peers stay out of the
// library's go.mod.
//
// A contest is what an application does with one kind of data. Its entrants are Reside and
// the peers; each plays the contest's steps, which follow one another: the first fills the
// entrant with n elements, each further one touches every element once, in another random
// order. What is measured becomes a result in Go's benchmark format, whether a benchmark
// prints it or a table stores it in testdata.
package bench
