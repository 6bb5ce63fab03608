package redistest

import (
	"fmt"
	"net"
	"runtime"
	"strings"
	"sync/atomic"

	"github.com/residedb/reside/internal/wire/bufconn"
)

// sender is the address of a client that tells which code has used the connection last.
type sender struct {
	addr
	calls atomic.Pointer[[]uintptr]
}

// traced is a client's end of a connection whose sender looks who writes.
type traced struct {
	*bufconn.Conn
	by *sender
}

// maxStackDepth is how many calls are looked at: a client library is among them, with its hooks.
const maxStackDepth = 64

func (t *traced) Write(p []byte) (int, error) {
	calls := make([]uintptr, maxStackDepth)
	calls = calls[:runtime.Callers(0, calls)]
	t.by.calls.Store(&calls)
	return t.Conn.Write(p)
}

// callSite is the line of the user's program that has sent what a client said last, "" if that is not
// known.
func callSite(client net.Addr) string {
	s, ok := client.(*sender)
	if !ok {
		return ""
	}
	calls := s.calls.Load()
	if calls == nil {
		return ""
	}
	frames := runtime.CallersFrames(*calls)
	first, _ := frames.Next() // runtime.Callers itself tells where Go's library is
	library := strings.TrimSuffix(first.File, "runtime/extern.go")
	_, more := frames.Next() // Write
	for more {
		var f runtime.Frame
		if f, more = frames.Next(); !isLibraryFrame(&f, library) {
			return fmt.Sprintf("%s:%d", f.File, f.Line)
		}
	}
	return ""
}

// isLibraryFrame reports whether a function is of Go's library or of a module that was downloaded.
func isLibraryFrame(f *runtime.Frame, library string) bool {
	if strings.Contains(f.File, "@v") || strings.Contains(f.File, "/vendor/") {
		return true
	}
	if library != "" {
		return strings.HasPrefix(f.File, library)
	}
	first, _, _ := strings.Cut(f.File, "/") // built with -trimpath
	return !strings.Contains(first, ".")
}
