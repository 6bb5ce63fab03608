package persisttest_test

import "testing"

// TestExampleLogConforms runs the test that the example shows. It has its own file because the documentation shows
// an example's whole file only if that file contains no test.
func TestExampleLogConforms(t *testing.T) { testLog(t) }
