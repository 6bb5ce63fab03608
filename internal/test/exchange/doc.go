// Package exchange tests that Reside and real servers read each other's RDB files. It has tests only.
package exchange
