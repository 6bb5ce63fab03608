package dump

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/cli/console"
)

// text is a string in JSON. One that is not UTF-8 is {"base64":"..."}.
type text string

type encoded struct {
	Base64 []byte `json:"base64"`
}

// MarshalJSON writes a text.
func (t text) MarshalJSON() ([]byte, error) { return console.Text(t).MarshalJSON() }

// UnmarshalJSON reads a text.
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
			return errors.New(`an object without "base64"`)
		}
		*t = text(e.Base64)
		return nil
	default:
		return fmt.Errorf(`neither a string nor {"base64":"..."}, but %s`, kindOf(b))
	}
}

// timestamp is a time as in "2026-11-29T12:00:00Z". Behind the year 9999, which this form does
// not have, it is a number: milliseconds since 1970.
type timestamp struct{ time.Time }

// lastYear ends that form.
const lastYear = 9999

// MarshalJSON writes a time.
func (m timestamp) MarshalJSON() ([]byte, error) {
	if m.UTC().Year() > lastYear {
		return strconv.AppendInt(nil, m.UnixMilli(), 10), nil
	}
	return m.UTC().MarshalJSON()
}

// UnmarshalJSON reads a time. A smaller number could be of seconds.
func (m *timestamp) UnmarshalJSON(b []byte) error {
	millis, err := strconv.ParseInt(string(b), 10, 64)
	if err != nil {
		return m.Time.UnmarshalJSON(bytes.Replace(b, []byte(" "), []byte("T"), 1))
	}
	if m.Time = time.UnixMilli(millis); m.UTC().Year() <= lastYear {
		return fmt.Errorf("a number where %q is expected", time.Unix(millis, 0).UTC().Format(time.RFC3339))
	}
	return nil
}
