package s3

import "syscall"

// killedWithParent ends a child process when the test binary dies, as it does after a timeout.
var killedWithParent = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
