package replica

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/persist/rdb"
)

// markLength is that of the mark which a server sends behind a content whose length it does not know.
const markLength = 40

// frame says where a content ends: behind so many bytes, or with a mark.
type frame struct {
	size int64
	mark string
}

// load takes the whole content of the server at a place of its stream.
func (c *follower) load(s *session, primary repl.Ancestry) error {
	c.updateState(func(s *repl.LinkState) { s.Phase, s.Outdated, s.Loaded, s.Total = repl.Loading, true, 0, 0 })
	loading, loaded := context.WithCancel(s.ctx)
	defer loaded()
	s.everySecond(loading, nil, func() error { return s.Send([]byte("\n")) }) // the server sees that somebody is there
	f, err := s.frame()
	if err != nil {
		return err
	}
	o := rdb.Options{Name: "the server's content", Follows: true, SlotImports: true}
	if part := c.link.Part; !part.Whole() {
		o.Keep = func(db int, key []byte, _ rdb.Kind) bool { return part.Has(db, key) }
	}
	in, err := rdb.NewReader(s.in, o)
	if err != nil {
		return err
	}
	other, err := durable.LoadTemp(s.ctx, c.eng, in, func(durable.Progress) {
		c.updateState(func(s *repl.LinkState) { s.Loaded, s.Total = in.Report().Bytes, f.size })
	})
	if err != nil {
		return err
	}
	s.in = &stream{from: in.Rest()}
	db, err := c.streamDB(in.Report())
	if err = cmp.Or(err, f.check(s.in, in.Report().Bytes)); err != nil {
		other.Close()
		return err
	}
	return c.link.ReplaceData(other, primary, db)
}

// frame reads what stands before a content.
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
		return frame{}, fmt.Errorf("%w: %.50q where the content should be", ErrProtocol, head)
	}
	return frame{size: int64(size)}, nil
}

// check makes sure that a content of so many bytes has ended as was said.
func (f frame) check(rest io.Reader, size int64) error {
	if f.mark == "" && size != f.size {
		return fmt.Errorf("%w: a content of %d bytes, and it was to have %d", ErrProtocol, size, f.size)
	}
	end := make([]byte, len(f.mark))
	_, err := io.ReadFull(rest, end)
	if err == nil && string(end) != f.mark {
		return fmt.Errorf("%w: the content does not end with its mark", ErrProtocol)
	}
	return err
}

// streamDB is the database in which the stream goes on behind a content: a replica cannot add a SELECT to what it
// passes on.
func (c *follower) streamDB(of rdb.Report) (int, error) {
	db, _ := strconv.Atoi(of.Aux["repl-stream-db"])
	if db >= c.eng.Databases() {
		return 0, engine.ErrDB
	}
	return max(db, 0), nil
}
