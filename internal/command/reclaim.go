package command

import "context"

// ReclaimTable deletes the expired records of the table with the given key prefix and tag, and returns their number.
// Package table sets it, so it is nil in a program without tables.
var ReclaimTable func(ctx context.Context, t *Target, prefix, tag string) (n int, err error)
