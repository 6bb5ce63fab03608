// Package queue tests package types/queue on every kind of store and with killed processes, and compares its speed
// with asynq. It has no other code.
package queue
