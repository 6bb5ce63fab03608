package repl

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

// fullSync sends the replica the content of its transfer.
func (p *Replica) fullSync() error {
	t := p.from
	defer p.release()
	if err := p.awaitSnapshot(); err != nil {
		return err
	}
	if t.err != nil {
		p.locked(func() { p.setDropCause(t.err) })
		return errors.Join(t.err, p.sendLine("-%s %v", RefusalCode, t.err))
	}
	if err := p.awaitCommit(t.position); err != nil {
		return err
	}
	if _, err := io.CopyBuffer(sender{p}, p.framed(), make([]byte, sendBytes)); err != nil {
		return err
	}
	p.locked(func() { p.state, p.lastSeen = Online, time.Now() })
	return nil
}

// framed is the dump file with what stands before and behind it.
func (p *Replica) framed() io.Reader {
	t, head, end := p.from, "", ""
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
	return struct{ io.Reader }{io.MultiReader(strings.NewReader(head), file, strings.NewReader(end))} // without WriteTo and its small buffer
}

// sender is a replica as an io.Writer.
type sender struct{ *Replica }

func (s sender) Write(b []byte) (int, error) { return len(b), s.send(b) }

// awaitSnapshot gives a sign of life each second until there is something to send.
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

// release lets go of the transfer, which ends with its last user.
func (p *Replica) release() {
	if p.content != nil {
		_ = p.content.Close()
	}
	p.locked(func() {
		if p.from.users--; p.from.users == 0 {
			p.from.close()
			p.from.cancel()
		}
	})
}
