package uplink

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/relay"
)

// Capability is what a store tells its primary, with the name of its relay behind it. Redis passes over it.
const Capability = "reside-"

// introduce tells the server of the replica. There is no PING: a primary that has lost data answers that with an
// error, and says more to PSYNC.
func (c *copier) introduce(s *session, set Settings) error {
	if err := s.announceVersion(); err != nil {
		return err
	}
	words := []string{"REPLCONF", "listening-port", strconv.Itoa(set.Port), "capa", "eof", "capa", "psync2", "capa", Capability + c.link.Name()}
	if set.Host != "" {
		words = append(words, "ip-address", set.Host)
	}
	_, err := s.ask(words...)
	return err
}

// sync asks to go on from where the store is, and takes the whole content if that cannot be. A store that has
// strayed names its place, too, so that a primary which has lost data finds that out.
func (c *copier) sync(s *session, set Settings) error {
	if err := c.introduce(s, set); err != nil {
		return err
	}
	at, words := c.link.Place(), []string{"PSYNC", "?", "-1"}
	if c.anew {
		at.ID, c.anew = "", false
	}
	if at.ID != "" {
		words = []string{"PSYNC", at.ID, strconv.FormatInt(at.Offset+1, 10)}
	}
	if c.Promoted != nil {
		words = append(words, "FAILOVER")
	}
	reply, err := s.ask(words...)
	if c.promoted(err); err != nil {
		return err
	}
	at, whole, err := placeOf(reply, at)
	switch {
	case err != nil:
		return err
	case c.link.Circular(at.ID):
		return ErrCircle
	case whole:
		return c.load(s, at)
	}
	err = c.link.Continue(at.ID)
	c.anew = errors.Is(err, relay.ErrStrayed)
	return err
}

// placeOf reads the reply to PSYNC of a store that is at a place.
func placeOf(reply string, at effect.Place) (_ effect.Place, whole bool, err error) {
	words := strings.Split(reply, " ")
	switch whole = words[0] == "+FULLRESYNC" && len(words) == 3; {
	case whole:
		var offset uint64
		offset, err = strconv.ParseUint(words[2], 10, 62)
		at = effect.Place{ID: words[1], Offset: int64(offset)}
	case words[0] != "+CONTINUE" || at.ID == "":
		at.ID = ""
	case len(words) > 1:
		at.ID = words[1]
	}
	if _, bad := hex.DecodeString(at.ID); err != nil || bad != nil || len(at.ID) != relay.IDLength {
		return at, whole, fmt.Errorf("%w: %.80q for PSYNC", ErrProtocol, reply)
	}
	return at, whole, nil
}
