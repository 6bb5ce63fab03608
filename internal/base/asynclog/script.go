package asynclog

import (
	"log/slog"
	"strings"
)

// longestText is how many bytes of a script's text are told.
const longestText = 1024

// Script tells what a script has written by redis.log, if that was asked for.
func (l *Log) Script(level slog.Level, text string) {
	if l != nil && l.Scripts {
		l.Tell("script "+level.String(), level, "script says", "text", strings.Clone(text[:min(len(text), longestText)]))
	}
}
