package testenv

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"runtime/debug"
	"testing"
)

// packageDir is the directory of the package under test, even if a test changes the working directory.
var packageDir, _ = os.Getwd()

// testFrame matches a test function, or a closure in one, in a stack trace.
var testFrame = regexp.MustCompile(`(?m)^\S+\.((?:Test|Fuzz)[A-Z0-9_]\w*)[.(]`)

// isShort reports whether the tests run with -short. If so, and RESIDE_SHORT_LOG names a file, it appends the package's
// directory and the name of the calling test to that file, or "*" if the test is unknown. .ci/run then repeats only
// those tests without -short.
func isShort() bool {
	path := os.Getenv("RESIDE_SHORT_LOG")
	if !testing.Short() || path == "" {
		return testing.Short()
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err == nil {
		_, err = fmt.Fprintf(f, "%s\t%s\n", packageDir, callingTest())
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		panic(err)
	}
	return true
}

// callingTest returns the name of the outermost test function on the stack, or "*" if there is none.
func callingTest() string {
	frames := testFrame.FindAllStringSubmatch(string(debug.Stack()), -1)
	if len(frames) == 0 || frames[len(frames)-1][1] == "TestMain" {
		return "*"
	}
	return frames[len(frames)-1][1]
}
