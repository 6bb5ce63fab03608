package replica

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/command/replay/omit"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/rdbfile"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/persist/rdb"
)

// markLength is the length of the EOF mark that ends an RDB transfer of unknown size.
const markLength = 40

// A frame specifies how an RDB transfer ends: after size bytes, or with an EOF mark.
type frame struct {
	size int64
	mark string
}

// load performs a full sync. It reads the primary's RDB file into a temporary engine, and then replaces the store's
// data.
func (c *follower) load(sess *session, primary repl.Ancestry) error {
	c.updateState(func(s *repl.LinkState) {
		s.Phase = repl.Loading
		s.Outdated = true
		s.Loaded = 0
		s.Total = 0
	})

	// The primary expects acknowledgements once it has sent the file, but loading and saving it can take longer than
	// its timeout. Newlines keep the connection alive until load returns.
	loading, loaded := context.WithCancel(sess.ctx)
	defer loaded()
	sess.everySecond(loading, nil, func() error { return sess.Send([]byte("\n")) })

	framing, err := sess.frame()
	if err != nil {
		return err
	}
	file, err := rdbfile.NewReader(sess.in, readerOptions(c.link.Part))
	if err != nil {
		return err
	}
	in := (*rdb.Reader)(file) // its errors reach programs, so they must have the public types

	omitted := omit.Keys{Limit: maxOmitted}
	var skipped int64
	if c.link.Part.Skip {
		file.SkipFunc(func(s rdbfile.Skipped) bool {
			skipped++
			return omitted.AddItem(s)
		})
	}

	// The store keeps its old data during the transfer, and retains it if the transfer fails.
	other, err := durable.LoadTemp(sess.ctx, c.eng, in, func(durable.Progress) {
		c.updateState(func(s *repl.LinkState) {
			s.Loaded = in.Report().Bytes
			s.Total = framing.size
		})
	})
	if err != nil {
		return err
	}

	// The RDB reader reads ahead, so it may hold the EOF mark and the first commands.
	sess.in = &stream{from: file.Rest()}

	// The end of the transfer is checked before the old data is given up. The check also consumes the EOF mark, which
	// is not part of the command stream.
	db, dbErr := c.streamDB(in.Report())
	frameErr := framing.check(sess.in, in.Report().Bytes)
	if err = cmp.Or(dbErr, frameErr); err != nil {
		other.Close()
		return err
	}

	c.forgetOmitted() // after an error, the store may have either the old or the new data
	if err := c.link.ReplaceData(other, primary, db); err != nil {
		return err
	}
	omitted.Commit()
	c.omitted = omitted
	c.link.Update(func(s *repl.LinkState) { s.Skipped = skipped })
	c.logSkipped(in.Report())
	return nil
}

// readerOptions returns the options for reading the keys in part from a primary's RDB file.
func readerOptions(part repl.Part) rdbfile.Options {
	o := rdbfile.Options{Name: "the primary's RDB file", Follows: true, SlotImports: true}
	if !part.Whole() {
		o.Keep = func(db int, key []byte, _ rdbfile.Kind) bool { return part.Has(db, key) }
	}
	return o
}

// frame reads the header of an RDB transfer, which holds its size or its EOF mark.
func (s *session) frame() (frame, error) {
	head, err := s.readReply()
	if err != nil {
		return frame{}, err
	}
	if mark, ok := strings.CutPrefix(head, "$EOF:"); ok && len(mark) == markLength {
		return frame{mark: mark}, nil
	}
	size, err := strconv.ParseUint(head[1:], 10, 63)
	if err != nil || head[0] != '$' {
		return frame{}, fmt.Errorf("%w: expected an RDB transfer header, got %.50q", ErrProtocol, head)
	}
	return frame{size: int64(size)}, nil
}

// check verifies that an RDB file of size bytes ended as announced: at the expected size, or with the EOF mark next
// in rest.
func (f frame) check(rest io.Reader, size int64) error {
	if f.mark == "" && size != f.size {
		return fmt.Errorf("%w: RDB file has %d bytes, but %d were announced", ErrProtocol, size, f.size)
	}
	end := make([]byte, len(f.mark))
	_, err := io.ReadFull(rest, end)
	if err == nil && string(end) != f.mark {
		return fmt.Errorf("%w: RDB file does not end with the announced EOF mark", ErrProtocol)
	}
	return err
}

// streamDB returns the database to which the commands after the RDB file apply, until the next SELECT. It reads the
// file's repl-stream-db field, and defaults to 0. The field is needed when the primary is itself a replica: it
// forwards the stream unchanged, and so cannot begin it with a SELECT.
func (c *follower) streamDB(of rdb.Report) (int, error) {
	db, _ := strconv.Atoi(of.Aux["repl-stream-db"])
	if db >= c.eng.Databases() {
		return 0, engine.ErrDB
	}
	return max(db, 0), nil
}
