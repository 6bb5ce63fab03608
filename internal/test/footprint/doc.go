// Package footprint tests what Reside adds to a user's build: the functions that the user's packages must compile, and
// the packages that a program links. It has no other code.
package footprint
