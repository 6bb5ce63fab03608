package engine

import "context"

// taskKey is the context key under which WithTask stores its name.
type taskKey struct{}

// WithTask returns a context that names the work which uses it, such as "replication". If a slow transaction holds up
// that work, the warning in the log includes the name.
func WithTask(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, taskKey{}, name)
}
