// Package openloop tests that a busy store recovers from a pause. It has tests only.
//
// Its load is an open loop: requests arrive at a fixed rate whether or not earlier ones have finished, as they do in a
// service. A closed loop of workers slows down with the store, so it never builds the backlog that can keep a store from
// recovering. The test measures wall time, so it runs only with a flag, and needs an idle machine:
//
//	go test ./internal/test/openloop -v -rate 10000
package openloop
