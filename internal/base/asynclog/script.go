package asynclog

import (
	"log/slog"
	"strings"
)

// maxScriptText is the number of bytes of a script's message that are logged.
const maxScriptText = 1024

// Script logs a message that a script passed to redis.log, if l.Scripts is set.
func (l *Log) Script(level slog.Level, text string) {
	if l != nil && l.Scripts {
		l.emit("script "+level.String(), level, "script called redis.log", "text", strings.Clone(text[:min(len(text), maxScriptText)]))
	}
}
