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

	words := []string{
		"REPLCONF", "listening-port", strconv.Itoa(set.Port),
		"capa", "eof",
		"capa", "psync2",
		"capa", Capability + c.link.Name(),
		"capa", GuardCapability,
		"capa", Redis88Capability,
		"capa", ModulesCapability,
	}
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
func (c *follower) sync(sess *session, set Settings) error {
	// The primary decides on PSYNC with the capabilities and the claim that it has by then, so they are sent first.
	if err := c.sendReplconf(sess, set); err != nil {
		return err
	}

	at := c.link.ReplInfo()
	words := []string{"PSYNC", "?", "-1"}
	if c.needFullSync {
		at.ID = ""
		c.needFullSync = false
	}
	if at.ID != "" {
		// PSYNC names the first byte that the replica lacks.
		words = []string{"PSYNC", at.ID, strconv.FormatInt(at.Offset+1, 10)}
	}
	if c.Promoted != nil {
		words = append(words, "FAILOVER")
	}
	reply, err := sess.roundTrip(words...)

	// The reply tells whether the other server has become the primary, so a failover need not wait for the sync.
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
		// This precedes both kinds of sync, so that the store never replaces its data with its own replica's copy.
		return ErrCircle
	case full:
		return c.load(sess, primary)
	}

	// A diverged replica still sends its ID and offset. If the primary accepts them, Continue refuses, and the next
	// connection must ask for a full sync.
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
		// The empty ID fails the check below. A primary cannot continue a stream that the replica did not name.
		at.ID = ""
	case len(words) > 1:
		at.ID = words[1]
		rest = words[2:]
	}

	// Redis does not say where its last write ended, so the whole stream counts as written.
	primary = repl.Ancestry{ID: at.ID, Offset: at.Offset, Wrote: repl.Write{ID: at.ID, Offset: at.Offset}}
	ok := true
	if len(rest) > 0 {
		primary, ok = repl.ParseAncestry(rest[0])
		offsetMatches := !full || primary.Offset == at.Offset
		ok = ok && primary.ID == at.ID && offsetMatches
	}

	_, hexErr := hex.DecodeString(at.ID)
	validID := hexErr == nil && len(at.ID) == repl.IDLength
	if !ok || err != nil || !validID {
		return primary, full, fmt.Errorf("%w: unexpected PSYNC reply %.80q", ErrProtocol, reply)
	}
	return primary, full, nil
}
