//go:build !linux

package s3

import "syscall"

// killedWithParent has no effect on this system.
var killedWithParent *syscall.SysProcAttr
