// Package timetext parses times as people type them and other programs print them.
package timetext

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

var (
	// dateTimeLayouts holds the forms of ISO 8601, SQL and RFC 1123, without the zone. Seconds may have a fraction.
	dateTimeLayouts = []string{
		"2006-01-02T15:04:05", "2006-01-02 15:04:05", "2006-01-02T15:04", "2006-01-02 15:04", "20060102T150405",
		"Mon, 2 Jan 2006 15:04:05",
	}
	// zoneLayouts has no other names than those of UTC, because names such as CST are ambiguous.
	zoneLayouts = []string{"Z07:00", "Z0700", "Z07", "UTC", "GMT"}
	// zoneName matches an offset and the name that Go or Java prints after it.
	zoneName = regexp.MustCompile(`(Z|[+-]\d\d:?\d\d)( [A-Z]+| [+-]\d+|\[[^]]+\])$`)
)

// Parse parses a time in RFC 3339, or in another common form that has a date, a time of day and an offset from UTC.
func Parse(s string) (time.Time, error) {
	if t, err := time.Parse(time.RFC3339, s); err == nil { // fast path
		return t, nil
	}
	text := zoneName.ReplaceAllString(strings.ToUpper(strings.TrimSpace(s)), "$1")
	for _, dateTime := range dateTimeLayouts {
		for _, zone := range zoneLayouts {
			for _, space := range []string{"", " "} {
				if t, err := time.Parse(dateTime+space+zone, text); err == nil {
					return t, nil
				}
			}
		}
	}
	return time.Time{}, fmt.Errorf("invalid time %.64q: use RFC 3339 with a time zone, such as 2026-11-29T12:00:00Z", s)
}
