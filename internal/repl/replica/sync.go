package replica

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/repl"
)

// Capability is what a store tells its primary, with the name of its relay behind it. Redis passes over it.
const Capability = "reside-"

// Capabilities for the data-loss guard, which Redis and Valkey ignore. GuardCapability asks for a repl.Ancestry in
// the reply to PSYNC. ClaimCapability is followed by a repl.Write.
const (
	GuardCapability = "guard"
	ClaimCapability = "claim:"
)

// sendReplconf tells the server of the replica. There is no PING: a primary that has lost data answers that with an
// error, and says more to PSYNC.
func (c *follower) sendReplconf(s *session, set Settings) error {
	if err := c.announceVersion(s); err != nil {
		return err
	}
	words := []string{"REPLCONF", "listening-port", strconv.Itoa(set.Port), "capa", "eof", "capa", "psync2", "capa", Capability + c.link.Name()}
	words = append(words, "capa", GuardCapability)
	if w, ok := c.link.Claim(); ok {
		words = append(words, "capa", ClaimCapability+w.String())
	}
	if set.Host != "" {
		words = append(words, "ip-address", set.Host)
	}
	_, err := s.roundTrip(words...)
	return err
}

// sync asks to go on from where the store is, and takes the whole content if that cannot be.
func (c *follower) sync(s *session, set Settings) error {
	if err := c.sendReplconf(s, set); err != nil {
		return err
	}
	at, words := c.link.ReplInfo(), []string{"PSYNC", "?", "-1"}
	if c.needFullSync {
		at.ID, c.needFullSync = "", false
	}
	if at.ID != "" {
		words = []string{"PSYNC", at.ID, strconv.FormatInt(at.Offset+1, 10)}
	}
	if c.Promoted != nil {
		words = append(words, "FAILOVER")
	}
	reply, err := s.roundTrip(words...)
	if c.promoted(err); err != nil {
		c.link.Refused(err)
		return err
	}
	primary, full, err := parseSync(reply, at)
	switch {
	case err != nil:
		return err
	case c.link.Circular(primary.ID):
		return ErrCircle
	case full:
		return c.load(s, primary)
	}
	err = c.link.Continue(primary)
	c.needFullSync = errors.Is(err, repl.ErrDiverged)
	return err
}

// parseSync parses the reply to the PSYNC of a store that is at a place. Of a primary that sends no ancestry, only
// the id and the offset are known.
func parseSync(reply string, at effect.ReplInfo) (primary repl.Ancestry, full bool, err error) {
	words, rest := strings.Split(reply, " "), []string(nil)
	switch full = words[0] == "+FULLRESYNC" && len(words) >= 3; {
	case full:
		var offset uint64
		offset, err = strconv.ParseUint(words[2], 10, 62)
		at, rest = effect.ReplInfo{ID: words[1], Offset: int64(offset)}, words[3:]
	case words[0] != "+CONTINUE" || at.ID == "":
		at.ID = ""
	case len(words) > 1:
		at.ID, rest = words[1], words[2:]
	}
	primary, ok := repl.Ancestry{ID: at.ID, Offset: at.Offset, Wrote: repl.Write{ID: at.ID, Offset: at.Offset}}, true
	if len(rest) > 0 {
		primary, ok = repl.ParseAncestry(rest[0])
		ok = ok && primary.ID == at.ID && (!full || primary.Offset == at.Offset)
	}
	if _, bad := hex.DecodeString(at.ID); !ok || err != nil || bad != nil || len(at.ID) != repl.IDLength {
		return primary, full, fmt.Errorf("%w: %.80q for PSYNC", ErrProtocol, reply)
	}
	return primary, full, nil
}
