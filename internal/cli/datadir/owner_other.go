//go:build !unix

package datadir

// CheckOwner returns nil, because files have no owner that this package knows.
func CheckOwner(string) error { return nil }
