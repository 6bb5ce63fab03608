package asynclog

import (
	"log/slog"
	"strings"
)

// maxScriptText is how many bytes of a script's text are told.
const maxScriptText = 1024

// Script tells what a script has written by redis.log, if that was asked for.
func (l *Log) Script(level slog.Level, text string) {
	if l != nil && l.Scripts {
		l.Emit("script "+level.String(), level, "script says", "text", strings.Clone(text[:min(len(text), maxScriptText)]))
	}
}
