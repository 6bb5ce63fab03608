package dump

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/base/timetext"
	"github.com/residedb/reside/internal/cli/console"
)

// text is a binary-safe string. Its JSON form is a string, or {"base64":"..."} if it is not valid UTF-8.
type text string

type encoded struct {
	Base64 []byte `json:"base64"`
}

// MarshalJSON implements json.Marshaler.
func (t text) MarshalJSON() ([]byte, error) { return console.Text(t).MarshalJSON() }

// UnmarshalJSON decodes a JSON string or a base64 object.
func (t *text) UnmarshalJSON(b []byte) error {
	var e encoded
	switch b[0] {
	case '"':
		s, err := unquote(b)
		*t = text(s)
		return err
	case '{':
		if err := unmarshal(b, &e); err != nil {
			return err
		}
		if e.Base64 == nil {
			return errors.New(`object has no "base64" member`)
		}
		*t = text(e.Base64)
		return nil
	default:
		return fmt.Errorf(`expected a string or {"base64":"..."}, got %s`, kindOf(b))
	}
}

// timestamp is a time whose JSON form is RFC 3339, as in "2026-11-29T12:00:00Z". After the year 9999, which RFC
// 3339 cannot represent, it is a number of Unix milliseconds.
type timestamp struct{ time.Time }

// lastYear is the last year that RFC 3339 can represent.
const lastYear = 9999

// MarshalJSON encodes the time in RFC 3339, or as Unix milliseconds after the year 9999.
func (m timestamp) MarshalJSON() ([]byte, error) {
	if m.UTC().Year() > lastYear {
		return strconv.AppendInt(nil, m.UnixMilli(), 10), nil
	}
	return m.UTC().MarshalJSON()
}

// UnmarshalJSON decodes a timestamp from a string or, for a time after the year 9999, from a number of
// Unix milliseconds. It rejects smaller numbers, because their author might have meant seconds.
func (m *timestamp) UnmarshalJSON(b []byte) error {
	if b[0] == '"' {
		s, err := unquote(b)
		if err == nil {
			m.Time, err = timetext.Parse(s)
		}
		return err
	}
	millis, err := strconv.ParseInt(string(b), 10, 64)
	if err != nil {
		return m.Time.UnmarshalJSON(b) // accepts only null
	}
	m.Time = time.UnixMilli(millis)
	if m.UTC().Year() <= lastYear {
		return fmt.Errorf("a time must be an RFC 3339 string such as %q, not a number", time.Unix(millis, 0).UTC().Format(time.RFC3339))
	}
	return nil
}
