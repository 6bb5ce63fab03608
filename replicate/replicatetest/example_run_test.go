package replicatetest_test

import "testing"

// TestExampleFollowerConforms runs the test that the example shows. It has its own file because the documentation
// shows an example's whole file only if that file contains no test.
func TestExampleFollowerConforms(t *testing.T) { testFollower(t) }
