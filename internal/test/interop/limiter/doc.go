// Package limiter tests package types/limiter on every kind of store, and compares its speed with redis_rate. It has
// only tests and benchmarks.
package limiter
