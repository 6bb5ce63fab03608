package marshal

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/residedb/reside/internal/msgpack"
)

// AppendJSON appends the JSON encoding of the value that p points to. It takes a pointer so that methods with a
// pointer receiver apply, as they do in DecodeJSON.
func AppendJSON(dst []byte, p any) ([]byte, error) {
	out := bytes.NewBuffer(dst)
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	if err := e.Encode(p); err != nil {
		return dst, explainJSON(err)
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), nil
}

// DecodeJSON decodes b into the value that p points to. The text of its error quotes no data.
func DecodeJSON(b []byte, p any) error {
	if err := json.Unmarshal(b, p); err != nil {
		return explainJSON(err)
	}
	return nil
}

// explainJSON wraps err, an error of encoding/json, in an error whose text describes the cause without quoting any
// data. The text of err itself may contain the stored value, which must not appear in error messages.
func explainJSON(err error) error {
	var (
		syntax   *json.SyntaxError
		mismatch *json.UnmarshalTypeError
		noType   *json.UnsupportedTypeError
		noValue  *json.UnsupportedValueError
	)
	why := "part of the value cannot be converted to or from JSON"
	switch {
	case errors.As(err, &syntax):
		why = fmt.Sprintf("invalid JSON at offset %d", syntax.Offset)
	case errors.As(err, &mismatch):
		why = fmt.Sprintf("JSON value at offset %d cannot be decoded as %s", mismatch.Offset, mismatch.Type)
	case errors.As(err, &noType):
		why = fmt.Sprintf("JSON does not support type %s", noType.Type)
	case errors.As(err, &noValue):
		why = "JSON does not support NaN, infinities or cyclic values"
	}
	return msgpack.Explain(why, err)
}
