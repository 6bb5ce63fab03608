package persist

import (
	"context"
	"io"
)

// Archive stores completed log segments. Together with an earlier snapshot, they allow recovery to any later
// position or time. A log calls its Archive from a single background goroutine, in segment order.
type Archive interface {
	// Put stores content under name, a file name with no directory. When Put returns nil, the segment must be
	// durable, because the log may then delete it. After an error or a restart, Put may be called again with the
	// same name and content, and must replace any existing copy. ctx is canceled when the log is closed.
	Put(ctx context.Context, name string, content io.Reader) error
}
