package remote

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/obey"
	"github.com/residedb/reside/internal/phrase"
	"github.com/residedb/reside/internal/runner"
	"github.com/residedb/reside/internal/wire"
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
		if tx.Obey(); im.payload == nil {
			_, err = tx.Delete(k)
			return err
		}
		return command.Restored(tx, command.RestoreArgs{Key: k, Payload: im.payload, TTL: im.deadline, AbsTTL: true, Replace: true})
	})
	return err
}

// stoppedClock is the time of a server at one moment.
type stoppedClock time.Time

func (c stoppedClock) Now() time.Time                               { return time.Time(c) }
func (c stoppedClock) AfterFunc(time.Duration, func()) engine.Timer { return c }
func (c stoppedClock) Stop() bool                                   { return true }

// newDraft is an engine in which a change is worked out.
func newDraft(db int, now time.Time) *engine.Engine {
	return engine.New(engine.Options{Stripes: 1, Databases: max(db+1, 16), Clock: stoppedClock(now)})
}

// recorded are the commands that do on a server what change does to one database of an engine.
func recorded(e *engine.Engine, change func() error) (commands [][][]byte, err error) {
	var effects []byte
	e.Attach(e.Tap(func(r engine.Record) { effects = append(effects, r.Effects...) }))
	defer e.Attach(nil)
	if err := change(); err != nil {
		return nil, err
	}
	text, err := (&phrase.Writer{Version: phrase.Redis70}).Append(nil, effects)
	if errors.Is(err, phrase.ErrVersion) {
		text, err = (&phrase.Writer{Version: phrase.Redis74}).Append(nil, effects)
	}
	for in := wire.NewReader(bytes.NewReader(text)); err == nil; {
		var words [][]byte
		if words, err = in.Next(); err == io.EOF {
			return commands, nil
		}
		if err == nil && !obey.Is(words[0], "multi") && !obey.Is(words[0], "exec") && !obey.Is(words[0], "select") {
			commands = append(commands, cloned(words))
		}
	}
	return nil, err
}

func cloned(words [][]byte) (own [][]byte) {
	for _, w := range words {
		own = append(own, bytes.Clone(w))
	}
	return own
}
