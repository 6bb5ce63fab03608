package vfs

import (
	"errors"
	"os"
	"syscall"
	"time"
)

// retry calls op, and repeats it for about four seconds while it fails because another program, such as a virus
// scanner, has the file open.
func retry(op func() error) error {
	err := op()
	for delay := time.Millisecond; isInUse(err) && delay < 4*time.Second; delay *= 2 {
		time.Sleep(delay)
		err = op()
	}
	return err
}

// isInUse reports whether err may be caused by an open file. Renaming onto such a file gives "access denied".
func isInUse(err error) bool {
	if errors.Is(err, errSharing) {
		return true
	}
	var rename *os.LinkError
	return errors.As(err, &rename) && errors.Is(err, syscall.ERROR_ACCESS_DENIED)
}
