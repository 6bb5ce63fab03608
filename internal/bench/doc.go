// Package bench compares Reside with similar libraries (its peers) in one run, and Reside's server with
// redis-server. README.md has the results, the methodology and the commands. It is a separate module,
// so that the peers stay out of the library's go.mod.
//
// A workload models how an application uses one data type. Reside and each peer run the workload's steps in
// sequence: the first step inserts n elements, and each later step touches every element once, in a new random
// order. A peer that stores strings runs twice, with and without copying them. All results use Go's benchmark
// format, whether a benchmark prints them or a -table run stores them in testdata.
package bench
