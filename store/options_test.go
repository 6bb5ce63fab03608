package store

// WithStripes returns o for a store with n lock stripes.
func WithStripes(o Options, n int) Options {
	o.stripes = n
	return o
}
