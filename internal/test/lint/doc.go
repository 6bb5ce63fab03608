// Package lint enforces the project's rules as tests. It has no other code. The rules are:
//
//	imports    packages import only the layers below them; see the table in imports_test.go
//	runner     transactions begin through package runner
//	engine     Engine gains no exported methods, and asks package protected only about its rules
//	clock      the engine, containers and ops get the time and random numbers from the engine
//	seeds      tests get their random numbers from package testenv or from a constant seed
//	time       tests set no upper bound on wall time, other than a hang guard of minutes
//	race       a test that is marked as sequential starts no goroutine
//	ci         go test compiles few packages twice, and the workflow runs every part of .ci/run
//	docs       exported names and packages have doc comments
//	deprecated no name is deprecated
//	examples   every public package has an Example with an Output comment
//	modules    the root module has few requirements, and all modules are in one workspace
//	tree       the top level has only the expected entries, and no file refers to a developer's environment
//	documents  their programs run, their links and paths resolve, and their lists are current
//
// A rule is a function from parsed files to findings. TestRulesFind gives each rule code that violates it.
package lint
