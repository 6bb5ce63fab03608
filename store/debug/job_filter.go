package debug

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"uuid"
)

// A jobFilter selects the jobs that a page lists or that a form retries. The zero value selects all.
type jobFilter struct {
	search   string
	patterns []pattern // if there are any, a job's error must have one of them
}

const patternFormat = "%x-%x" // the hash and the mask

func parseJobFilter(q url.Values) (jobFilter, error) {
	if len(q.Get("q")) > maxPattern {
		return jobFilter{}, badParameter("q")
	}
	f := jobFilter{search: strings.TrimSpace(q.Get("q"))}
	for _, s := range q["cause"] {
		var p pattern
		_, err := fmt.Sscanf(s, patternFormat, &p.hash, &p.mask)
		if err != nil || len(f.patterns) == maxCauses {
			return jobFilter{}, badParameter("cause")
		}
		f.patterns = append(f.patterns, p)
	}
	if f.patterns != nil && q.Get("process") != processID() {
		return jobFilter{}, errOtherProcess
	}
	return f, nil
}

// query returns the parameters that add f to an address.
func (f jobFilter) query() (s string) {
	if f.search != "" {
		s += "&q=" + url.QueryEscape(f.search)
	}
	for _, p := range f.patterns {
		s += "&cause=" + fmt.Sprintf(patternFormat, p.hash, p.mask)
	}
	if f.patterns != nil {
		s += "&process=" + processID()
	}
	return s
}

// matches reports whether f selects j, which must be redacted.
func (f jobFilter) matches(j job) bool {
	if f.patterns != nil && !f.hasPatternOf(j.lastError) {
		return false
	}
	return f.search == "" || j.contains(f.search)
}

func (f jobFilter) hasPatternOf(message string) bool {
	if len(message) > maxErrorLen {
		return false
	}
	var buf [maxParts]part
	parts := appendParts(buf[:0], message)
	return slices.ContainsFunc(f.patterns, func(p pattern) bool { return patternOf(message, parts, p.mask) == p })
}

// contains reports whether s is a part of j's IDs, error, headers or value. The value matches as it is shown, and also
// as it is stored, where its strings have no escape sequences.
func (j job) contains(s string) bool {
	if strings.Contains(j.ID, s) || strings.Contains(j.UniqueID, s) || strings.Contains(j.lastError, s) ||
		bytes.Contains(j.Value.head, []byte(s)) {
		return true
	}
	for name, value := range j.Headers() {
		if strings.Contains(name+": "+value, s) {
			return true
		}
	}
	shown := decode(j.Value, false).Text.String()
	if strings.Contains(shown, s) {
		return true
	}

	// A UUID is shown in lower case, and without hyphens if it is stored as bytes.
	id, err := uuid.Parse(s)
	return err == nil && strings.Contains(strings.ReplaceAll(shown, "-", ""), hex.EncodeToString(id[:]))
}
