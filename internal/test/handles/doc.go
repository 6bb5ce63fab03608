// Package handles tests rules that apply to the handles of several packages or to many Go types. It has tests only.
// They need many type arguments, which would slow the compilation of the tests of package types.
//
// The files named deadlines end the context of every call that writes at every point, and check that the data agree
// with what the call has reported. The methods of the types in subjects are found by reflection, and get arguments by
// their types. All other calls that take a context must be in listedCalls or in exempt.
//
// panics_test.go lets a call's context panic at every point, and advice_test.go checks the remedies in ErrInTx.
//
// The files named members test how the handles in a process find members and list elements whose type has changed.
package handles
