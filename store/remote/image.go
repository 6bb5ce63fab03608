package remote

import (
	"context"
	"strconv"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// image is a key as a server has it.
type image struct {
	payload  []byte // of DUMP, nil if there is no such key
	deadline int64  // in unix milliseconds, 0 for none
}

// imageCommands ask for one, and imageOf reads their replies.
func imageCommands(k engine.Key) [][][]byte {
	return [][][]byte{{[]byte("DUMP"), k.B}, {[]byte("PEXPIRETIME"), k.B}}
}

func imageOf(v reply.Value) image { return image{v.At(0).Text, max(v.At(1).N, 0)} }

// restore is the command that makes a key of the image.
func (im image) restore(k engine.Key) [][]byte {
	if im.payload == nil {
		return [][]byte{[]byte("UNLINK"), k.B}
	}
	return [][]byte{[]byte("RESTORE"), k.B, strconv.AppendInt(nil, im.deadline, 10), im.payload, []byte("REPLACE"), []byte("ABSTTL")}
}

// putInto makes it a key of an engine, which may be a replica.
func (im image) putInto(e *engine.Engine, k engine.Key) error {
	_, err := runner.RunKey(context.Background(), e, 0, k, func(tx *engine.Tx) (err error) {
		if tx.SetReplaying(); im.payload == nil {
			_, err = tx.Delete(k)
			return err
		}
		return command.RestoreInTx(tx, command.RestoreArgs{Key: k, Payload: im.payload, TTL: im.deadline, AbsTTL: true, Replace: true})
	})
	return err
}
