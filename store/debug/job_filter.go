package debug

import (
	"bytes"
	"encoding/hex"
	"net/url"
	"strconv"
	"strings"
	"uuid"
)

// A jobFilter selects the jobs that a page lists or that a form retries. The zero value selects all.
type jobFilter struct {
	search string
	cause  causeID // or 0
}

func parseJobFilter(q url.Values) (jobFilter, error) {
	if len(q.Get("q")) > maxPattern {
		return jobFilter{}, badParameter("q")
	}
	cause, err := number(q, "cause", 16)
	if err == nil && cause != 0 && q.Get("process") != processID() {
		return jobFilter{}, errOtherProcess
	}
	return jobFilter{search: strings.TrimSpace(q.Get("q")), cause: causeID(cause)}, err
}

// query returns the parameters that add f to an address.
func (f jobFilter) query() (s string) {
	if f.search != "" {
		s += "&q=" + url.QueryEscape(f.search)
	}
	if f.cause != 0 {
		s += "&cause=" + strconv.FormatUint(uint64(f.cause), 16) + "&process=" + processID()
	}
	return s
}

// matches reports whether f selects j, which must not be redacted.
func (h *Handler) matches(j job, f jobFilter) bool {
	if f.cause != 0 && !f.cause.matches(j.lastError) {
		return false
	}
	return f.search == "" || h.redact(j).contains(f.search)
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
