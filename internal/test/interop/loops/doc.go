// Package loops tests that the batches of every loop are bounded in bytes, in the process and on a server. It has tests
// only.
package loops
