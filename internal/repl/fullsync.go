package repl

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

// fullSync waits for the replica's snapshot and sends it as an RDB file.
func (p *Replica) fullSync() error {
	t := p.from
	defer p.release()

	// The transfer's result and offset may be read only after this wait.
	if err := p.awaitSnapshot(); err != nil {
		return err
	}
	if t.err != nil {
		p.locked(func() { p.setDropCause(t.err) })
		sendErr := p.sendLine("-%s %v", RefusalCode, t.err)
		return errors.Join(t.err, sendErr)
	}

	// The snapshot may include writes that the log does not have yet. If the replica received them first, a crash
	// would leave it ahead of its primary.
	if err := p.awaitLog(); err != nil {
		return err
	}
	if _, err := io.CopyBuffer(sender{p}, p.framed(), make([]byte, sendBytes)); err != nil {
		return err
	}

	// An online replica times out by lastSeen, so the duration of the transfer must not count against it.
	p.locked(func() {
		p.state = Online
		p.lastSeen = time.Now()
	})
	return nil
}

// framed returns a reader of the full sync reply: the +FULLRESYNC line, and the RDB file with its length prefix or
// EOF marks.
func (p *Replica) framed() io.Reader {
	t := p.from
	head := ""
	end := ""
	if p.ID != "" {
		head = fmt.Sprintf("+FULLRESYNC %s %d%s\r\n", t.at.ID, t.at.Offset, p.suffix(t.ancestry))
	}

	var file io.Reader = p.content
	if t.direct {
		end = newID()
		head += "$EOF:" + end + "\r\n"
	} else {
		file = io.NewSectionReader(t.file, 0, t.size)
		head += fmt.Sprintf("$%d\r\n", t.size)
	}

	// The wrapper hides WriteTo, which uses a small buffer.
	reply := io.MultiReader(strings.NewReader(head), file, strings.NewReader(end))
	return struct{ io.Reader }{reply}
}

// sender adapts a Replica to io.Writer.
type sender struct{ *Replica }

func (s sender) Write(b []byte) (int, error) { return len(b), s.send(b) }

// awaitSnapshot waits until the RDB file is ready to send. It sends a newline every second as a keepalive.
func (p *Replica) awaitSnapshot() (err error) {
	for err == nil {
		select {
		case <-p.from.ready:
			return nil
		case <-p.ctx.Done():
			return p.ctx.Err()
		case <-time.After(time.Second):
			err = p.send([]byte("\n"))
		}
	}
	return err
}

// release drops the replica's reference to its full sync transfer, which several replicas may share. Dropping the
// last reference cancels the transfer.
func (p *Replica) release() {
	// The transfer writes to the pipes in turn, so an open pipe without a reader would block the other replicas.
	if p.content != nil {
		_ = p.content.Close()
	}
	p.locked(func() {
		p.from.users--
		if p.from.users == 0 {
			// Closing under the same lock keeps a new replica from joining a canceled transfer.
			p.from.close()
			p.from.cancel()
		}
	})
}
