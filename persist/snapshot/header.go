package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"runtime"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/residedb/reside/persist"
)

// header is the payload of a file's first frame. Unknown fields are ignored, so that new ones can be added.
type header struct {
	History   string `msgpack:"history"`
	Position  int64  `msgpack:"position"`
	Clock     int64  `msgpack:"clock"`
	Databases int64  `msgpack:"databases"`
	Keys      int64  `msgpack:"keys"`
	Parts     int64  `msgpack:"parts"`
	Creator   string `msgpack:"creator"`
	Timed     int64  `msgpack:"timed,omitempty"`
	Imports   string `msgpack:"imports,omitempty"`
}

// ErrInvalid is returned when snapshot metadata or a chunk is invalid: a part is out of range, a count is negative,
// or a size exceeds the limits of the format.
var ErrInvalid = errors.New("snapshot: invalid argument")

func encodeHeader(about persist.Snapshot, creator string) ([]byte, error) {
	if creator == "" {
		creator = runtime.Version() + " " + runtime.GOOS + "/" + runtime.GOARCH
	}
	h := header{
		History:   about.History,
		Position:  about.Position,
		Clock:     about.Clock,
		Databases: int64(about.Databases),
		Keys:      about.Keys,
		Parts:     int64(about.Parts),
		Creator:   creator,
		Timed:     about.Timed,
		Imports:   about.Imports,
	}
	if why := h.validate(); why != "" {
		return nil, fmt.Errorf("%w: %s", ErrInvalid, why)
	}
	b, err := msgpack.Marshal(&h)
	if err != nil {
		return nil, err
	}
	if len(b) > maxHeader {
		return nil, fmt.Errorf("%w: header of %d bytes is too large", ErrInvalid, len(b))
	}
	return b, nil
}

// parseHeader decodes the msgpack snapshot header b. why describes the corruption, or is "" if b is valid.
func parseHeader(b []byte) (h header, why string) {
	r := bytes.NewReader(b)
	if err := msgpack.NewDecoder(r).Decode(&h); err != nil {
		return h, "the header is malformed: " + err.Error()
	}
	if r.Len() > 0 {
		return h, "unexpected data after the header"
	}
	return h, h.validate()
}

func (h *header) validate() string {
	switch {
	case h.Position < 0:
		return fmt.Sprintf("position %d is negative", h.Position)
	case h.Keys < 0:
		return fmt.Sprintf("key count %d is negative", h.Keys)
	case h.Timed < 0:
		return fmt.Sprintf("count %d of hashes with field TTLs is negative", h.Timed)
	case h.Databases < 0 || h.Databases > math.MaxInt32:
		return fmt.Sprintf("database count %d is out of range", h.Databases)
	case h.Parts < 0 || h.Parts > math.MaxInt32:
		return fmt.Sprintf("part count %d is out of range", h.Parts)
	}
	return ""
}

func (h *header) about() persist.Snapshot {
	return persist.Snapshot{
		History:   h.History,
		Position:  h.Position,
		Clock:     h.Clock,
		Databases: int(h.Databases),
		Keys:      h.Keys,
		Parts:     int(h.Parts),
		Timed:     h.Timed,
		Imports:   h.Imports,
	}
}
