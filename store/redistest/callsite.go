package redistest

import (
	"fmt"
	"net"
	"runtime"
	"strings"
	"sync/atomic"

	"github.com/residedb/reside/internal/wire/bufconn"
)

// A sender is a client address that also holds the call stack of the connection's most recent write.
type sender struct {
	addr
	calls atomic.Pointer[[]uintptr]
}

// traced wraps the client's end of a connection and records the call stack of each write.
type traced struct {
	*bufconn.Conn
	by *sender
}

// maxStackDepth is the number of frames recorded. It must cover a client library and its hooks.
const maxStackDepth = 64

func (t *traced) Write(p []byte) (int, error) {
	calls := make([]uintptr, maxStackDepth)
	calls = calls[:runtime.Callers(0, calls)]
	t.by.calls.Store(&calls)
	return t.Conn.Write(p)
}

// callSite returns the "file:line" in the user's code from which a client last sent data to the fake, or "" if that
// is unknown. The parameter client is the connection's remote address. For a traced connection, that address is a
// *sender, which holds the call stack of the client's last Write.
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
	first, _ := frames.Next() // the frame of runtime.Callers locates the standard library
	library := strings.TrimSuffix(first.File, "runtime/extern.go")
	_, more := frames.Next() // skip traced.Write
	for more {
		var f runtime.Frame
		f, more = frames.Next()
		if !isLibraryFrame(&f, library) {
			return fmt.Sprintf("%s:%d", f.File, f.Line)
		}
	}
	return ""
}

// isLibraryFrame reports whether f belongs to the standard library, whose source directory is library, or to a
// downloaded or vendored module.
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
