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

// Capability is the prefix of the REPLCONF capability by which a Reside replica identifies itself. The name of its
// repl.Node follows. Redis ignores it.
const Capability = "reside-"

// Redis88Capability announces that a Reside replica reads the stream encodings of Redis 8.8.
const Redis88Capability = "redis-8.8"

// ModulesCapability announces that a Reside replica has the JSON and Bloom types.
const ModulesCapability = "json-bloom"

// Capabilities for the data-loss guard, which Redis and Valkey ignore. GuardCapability asks for a repl.Ancestry in
// the reply to PSYNC. ClaimCapability is followed by a repl.Write.
const (
	GuardCapability = "guard"
	ClaimCapability = "claim:"
)

// sendReplconf sends the replica's address and capabilities to the primary. Unlike Redis it sends no PING first,
// because a primary that has lost data answers PING with an error, and gives a more useful reply to PSYNC.
func (c *follower) sendReplconf(s *session, set Settings) error {
	if err := c.announceVersion(s); err != nil {
		return err
	}
	words := []string{"REPLCONF", "listening-port", strconv.Itoa(set.Port), "capa", "eof", "capa", "psync2", "capa", Capability + c.link.Name()}
	words = append(words, "capa", GuardCapability, "capa", Redis88Capability, "capa", ModulesCapability)
	if w, ok := c.link.Claim(); ok {
		words = append(words, "capa", ClaimCapability+w.String())
	}
	if set.Host != "" {
		words = append(words, "ip-address", set.Host)
	}
	_, err := s.roundTrip(words...)
	return err
}

// sync performs the handshake and requests a partial resync from the store's offset. If the primary answers with a
// full sync, it loads the RDB file.
func (c *follower) sync(s *session, set Settings) error {
	if err := c.sendReplconf(s, set); err != nil {
		return err
	}
	at := c.link.ReplInfo()
	words := []string{"PSYNC", "?", "-1"}
	if c.needFullSync {
		at.ID = ""
		c.needFullSync = false
	}
	if at.ID != "" {
		words = []string{"PSYNC", at.ID, strconv.FormatInt(at.Offset+1, 10)}
	}
	if c.Promoted != nil {
		words = append(words, "FAILOVER")
	}
	reply, err := s.roundTrip(words...)
	c.promoted(err)
	if err != nil {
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

// parseSync parses the reply to a PSYNC that was sent with at.ID and at.Offset. full reports whether a full sync
// follows. If the reply lacks Reside's list of former replication IDs, primary holds only the current ID and
// offset.
func parseSync(reply string, at effect.ReplInfo) (primary repl.Ancestry, full bool, err error) {
	words := strings.Split(reply, " ")
	var rest []string
	full = words[0] == "+FULLRESYNC" && len(words) >= 3
	switch {
	case full:
		var offset uint64
		offset, err = strconv.ParseUint(words[2], 10, 62)
		at = effect.ReplInfo{ID: words[1], Offset: int64(offset)}
		rest = words[3:]
	case words[0] != "+CONTINUE" || at.ID == "":
		at.ID = ""
	case len(words) > 1:
		at.ID, rest = words[1], words[2:]
	}
	primary = repl.Ancestry{ID: at.ID, Offset: at.Offset, Wrote: repl.Write{ID: at.ID, Offset: at.Offset}}
	ok := true
	if len(rest) > 0 {
		primary, ok = repl.ParseAncestry(rest[0])
		ok = ok && primary.ID == at.ID && (!full || primary.Offset == at.Offset)
	}
	if _, bad := hex.DecodeString(at.ID); !ok || err != nil || bad != nil || len(at.ID) != repl.IDLength {
		return primary, full, fmt.Errorf("%w: unexpected PSYNC reply %.80q", ErrProtocol, reply)
	}
	return primary, full, nil
}
