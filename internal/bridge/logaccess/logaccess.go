// Package logaccess gives package durable the methods of an appendlog.Log that programs do not need, so that they need
// not be exported.
package logaccess

import "github.com/residedb/reside/persist"

// Methods holds unexported methods of an appendlog.Log, which documents them.
type Methods struct {
	Read         func(history string, after, upTo int64, apply func([]persist.Record) bool) error // reads records
	Retain       func(history string, after int64)                                                // delays Trim
	RetainedSize func() int64                                                                     // of Retain's segments
}

// Of returns the methods of log, or nil if it is not an *appendlog.Log. Package appendlog sets Of when it is initialized.
var Of func(log persist.Log) *Methods
