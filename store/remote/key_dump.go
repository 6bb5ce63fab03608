package remote

import (
	"context"
	"strconv"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// keyDump is the serialized value of a key with its expiration time.
type keyDump struct {
	payload  []byte // the reply to DUMP; nil if the key does not exist
	deadline int64  // in Unix milliseconds; 0 if the key has no TTL
}

// dumpCommands returns the DUMP and PEXPIRETIME commands that read the value and expiration time of k. Pass their
// replies to parseDump.
func dumpCommands(k engine.Key) [][][]byte {
	return [][][]byte{{[]byte("DUMP"), k.B}, {[]byte("PEXPIRETIME"), k.B}}
}

func parseDump(v reply.Value) keyDump { return keyDump{v.At(0).Text, max(v.At(1).N, 0)} }

// restoreCommand returns the RESTORE command that writes the dump to k, or UNLINK if the dumped key did not exist.
func (im keyDump) restoreCommand(k engine.Key) [][]byte {
	if im.payload == nil {
		return [][]byte{[]byte("UNLINK"), k.B}
	}
	return [][]byte{[]byte("RESTORE"), k.B, strconv.AppendInt(nil, im.deadline, 10), im.payload, []byte("REPLACE"), []byte("ABSTTL")}
}

// restoreInto writes the dump to key k of e, or deletes k if the dumped key did not exist. e may be a replica.
func (im keyDump) restoreInto(e *engine.Engine, k engine.Key) error {
	_, err := runner.RunKey(context.Background(), e, 0, k, func(tx *engine.Tx) (err error) {
		tx.SetReplaying()
		if im.payload == nil {
			_, err = tx.Delete(k)
			return err
		}
		return command.RestoreInTx(tx, command.RestoreArgs{
			Key:     k,
			Payload: im.payload,
			TTL:     im.deadline,
			AbsTTL:  true,
			Replace: true,
		})
	})
	return err
}
