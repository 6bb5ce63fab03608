// Package datatypes tests that every data type of the engine works in every feature that must know about it. It has
// no other code.
package datatypes
