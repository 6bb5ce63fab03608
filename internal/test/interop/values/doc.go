// Package values checks on every kind of store that a handle gives the right result or an error, also after its type
// has changed. It has only tests.
package values
