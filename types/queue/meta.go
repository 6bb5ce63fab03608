package queue

import (
	"net/url"
	"strconv"
	"strings"
	"time"
)

// metadata is the part of a job that is stored outside its record. Most jobs have none.
type metadata struct {
	uniqueID  string
	timeout   time.Duration
	limit     string // see Limit.encode
	scheduled int64  // see Job.Scheduled; in Unix milliseconds, or 0
	headers   string // encoded as a URL's query, and decoded only when they are needed
	crashed   bool   // a lease has expired, and the next attempt is the last
}

// maxMetadata is the size limit of a job's encoded metadata.
const maxMetadata = 16 << 10

// headerPrefix distinguishes the headers from the other parameters of encoded metadata.
const headerPrefix = "h."

// encode returns m as a URL's query, with the unique ID first and the headers last. The result is empty if m is zero.
func (m metadata) encode() string {
	var parts []string
	if m.uniqueID != "" {
		parts = append(parts, "unique="+url.QueryEscape(m.uniqueID))
	}
	if m.timeout != 0 {
		parts = append(parts, "timeout="+strconv.FormatInt(millis(m.timeout), 10))
	}
	if m.limit != "" {
		parts = append(parts, "limit="+m.limit)
	}
	if m.scheduled != 0 {
		parts = append(parts, "scheduled="+strconv.FormatInt(m.scheduled, 10))
	}
	if m.crashed {
		parts = append(parts, "crashed=1")
	}
	if m.headers != "" {
		parts = append(parts, m.headers)
	}
	return strings.Join(parts, "&")
}

// parseMetadata is the inverse of metadata.encode. It ignores unknown and malformed parameters.
func parseMetadata(text string) (m metadata) {
	for text != "" && !strings.HasPrefix(text, headerPrefix) {
		var parameter string
		parameter, text, _ = strings.Cut(text, "&")
		switch name, value, _ := strings.Cut(parameter, "="); name {
		case "unique":
			m.uniqueID, _ = url.QueryUnescape(value)
		case "timeout":
			ms, _ := strconv.ParseInt(value, 10, 64)
			m.timeout = time.Duration(min(max(ms, 0), maxTimeout.Milliseconds())) * time.Millisecond
		case "limit":
			m.limit = value
		case "scheduled":
			m.scheduled, _ = strconv.ParseInt(value, 10, 54)
		case "crashed":
			m.crashed = true
		}
	}
	m.headers = text
	return m
}

func (m metadata) scheduledTime() time.Time {
	if m.scheduled == 0 {
		return time.Time{}
	}
	return time.UnixMilli(m.scheduled)
}

// maxTimeout replaces longer timeouts, so that sums of durations cannot overflow.
const maxTimeout = 100 * 365 * 24 * time.Hour

func encodeHeaders(headers map[string]string) string {
	if len(headers) == 0 {
		return ""
	}
	values := make(url.Values, len(headers))
	for name, value := range headers {
		values.Set(headerPrefix+name, value)
	}
	return values.Encode()
}

// Headers returns a copy of the job's [JobOptions.Headers], or nil if it has none.
func (j Job[T]) Headers() map[string]string { return decodeHeaders(j.headers) }

// decodeHeaders is the inverse of encodeHeaders.
func decodeHeaders(encoded string) map[string]string {
	if encoded == "" {
		return nil
	}
	values, _ := url.ParseQuery(encoded) // it skips malformed parameters
	headers := make(map[string]string, len(values))
	for name := range values {
		headers[strings.TrimPrefix(name, headerPrefix)] = values.Get(name)
	}
	return headers
}
