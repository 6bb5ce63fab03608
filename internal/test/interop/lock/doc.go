// Package lock tests package types/lock on every kind of store, under faults, and against redislock and redsync. It has
// only tests and benchmarks.
package lock
