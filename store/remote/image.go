package remote

import (
	"context"
	"strconv"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// keyDump is a key as a server has it.
type keyDump struct {
	payload  []byte // of DUMP, nil if there is no such key
	deadline int64  // in unix milliseconds, 0 for none
}

// dumpCommands ask for one, and parseDump reads their replies.
func dumpCommands(k engine.Key) [][][]byte {
	return [][][]byte{{[]byte("DUMP"), k.B}, {[]byte("PEXPIRETIME"), k.B}}
}

func parseDump(v reply.Value) keyDump { return keyDump{v.At(0).Text, max(v.At(1).N, 0)} }

// restoreCommand is the command that makes a key of the image.
func (im keyDump) restoreCommand(k engine.Key) [][]byte {
	if im.payload == nil {
		return [][]byte{[]byte("UNLINK"), k.B}
	}
	return [][]byte{[]byte("RESTORE"), k.B, strconv.AppendInt(nil, im.deadline, 10), im.payload, []byte("REPLACE"), []byte("ABSTTL")}
}

// restoreInto makes it a key of an engine, which may be a replica.
func (im keyDump) restoreInto(e *engine.Engine, k engine.Key) error {
	_, err := runner.RunKey(context.Background(), e, 0, k, func(tx *engine.Tx) (err error) {
		if tx.SetReplaying(); im.payload == nil {
			_, err = tx.Delete(k)
			return err
		}
		return command.RestoreInTx(tx, command.RestoreArgs{Key: k, Payload: im.payload, TTL: im.deadline, AbsTTL: true, Replace: true})
	})
	return err
}
