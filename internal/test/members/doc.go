// Package members tests how the handles in a process find members and list elements whose type has changed. It has
// tests only. They need many type arguments, which would slow the compilation of the tests of package types.
package members
