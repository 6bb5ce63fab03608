package console

import (
	"bytes"
	"log/slog"
)

// Logger returns a logger that prints each record as a notice, without a timestamp.
func (c *Console) Logger() *slog.Logger {
	omitTime := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}
	return slog.New(slog.NewTextHandler(noticeWriter{c}, &slog.HandlerOptions{ReplaceAttr: omitTime}))
}

// A noticeWriter prints each write, which must be one line, as a notice.
type noticeWriter struct{ console *Console }

func (w noticeWriter) Write(line []byte) (int, error) {
	w.console.Notef("%s", bytes.TrimSuffix(line, []byte("\n")))
	return len(line), nil
}
