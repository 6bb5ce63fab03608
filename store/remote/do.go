package remote

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/store"
)

func writes(q *command.Request) bool {
	return q.Of.Flags.Has(command.Write) || q.Of.Name == "publish"
}

func (s *servers) Do(ctx context.Context, q *command.Request) (reply.Value, error) {
	for _, k := range q.Keys {
		if k.DB != q.DB {
			return reply.Value{}, fmt.Errorf("%w: a server takes keys of one database in a call", store.ErrRemote)
		}
	}
	if s.near != nil && q.Of.Flags.Has(command.Write) {
		s.near.drop(q.Keys)
		defer s.near.drop(q.Keys)
	}
	return s.doAt(ctx, q, "")
}

// doAt is Do on one node, or where it belongs for "".
func (s *servers) doAt(ctx context.Context, q *command.Request, node string) (v reply.Value, err error) {
	var c *client
	err = s.retry(ctx, writes(q), q.Cursor || node != "", func() (answered bool, err error) {
		if c, err = s.client(ctx, route{db: q.DB, node: node}); err != nil || c.cluster && spreads(q) {
			return true, err
		}
		v, err = s.try(ctx, c, q)
		return v.Kind == reply.Error, err
	})
	if err == nil && c.cluster && spreads(q) {
		return s.spread(ctx, q)
	}
	return v, err
}

// retry calls try until it succeeds, or to call it again would be of no use or could write twice. Try says whether
// its error is a server's answer.
func (s *servers) retry(ctx context.Context, writes, once bool, try func() (answered bool, err error)) error {
	var end time.Time
	for pause := time.Millisecond; ; pause = min(2*pause, 200*time.Millisecond) {
		if err := s.ended(ctx); err != nil {
			return err
		}
		answered, err := try()
		if err == nil {
			return nil
		}
		again, err := s.judge(err, answered, writes)
		if end.IsZero() {
			end = time.Now().Add(s.o.Patience)
		}
		if !again || once || time.Now().After(end) {
			return err
		}
		select {
		case <-time.After(pause):
		case <-s.life.Done():
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		}
	}
}

// ended says why no call can be made any more.
func (s *servers) ended(ctx context.Context) error {
	if s.copies.Closed() {
		return store.ErrClosed
	}
	return ctx.Err()
}

// passing are the codes of errors by which a server says that it has not run a command, and may do so later.
var passing = strings.Fields("MOVED ASK TRYAGAIN CLUSTERDOWN LOADING MASTERDOWN UNBLOCKED")

// judge says what an error means to the caller, and whether the call can be made again.
func (s *servers) judge(err error, answered, writes bool) (again bool, _ error) {
	var unsent unsentError
	var said arg.Error
	isUnsent, isSaid := errors.As(err, &unsent), errors.As(err, &said)
	switch {
	case errors.Is(err, ErrUnknown):
		return false, err
	case isSaid:
		return slices.Contains(passing, said.Code), err
	case isUnsent:
		var untrusted *tls.CertificateVerificationError
		return !errors.As(err, &untrusted), unsent.error
	case answered:
		return s.o.Sentinel != "" && (err == store.ErrReplica || err == store.ErrBehind), err
	case writes && err != rueidis.ErrNoSlot:
		return false, unknown(err)
	}
	return true, err
}

// try sends a request once.
func (s *servers) try(ctx context.Context, c *client, q *command.Request) (v reply.Value, err error) {
	confirmed := s.o.Wait > 0 && q.Of.Flags.Has(command.Write)
	if !q.Waits && !confirmed {
		s.calls.Add(1)
		defer s.calls.Add(-1)
		return send(ctx, line{c.Client, q.Keys}, q)
	}
	own, release := c.Dedicate() // others do not wait behind it, and WAIT is about it
	defer release()
	l := line{own, q.Keys}
	if q.Waits {
		v, err = s.block(ctx, c, l, q)
	} else if _, err = l.ask(ctx, "ECHO", ""); err != nil { // one that has rested may be dead
		return v, unsentError{err}
	} else {
		v, err = send(ctx, l, q)
	}
	if err == nil && confirmed {
		err = s.confirm(context.WithoutCancel(ctx), l)
	}
	return v, err
}

func send(ctx context.Context, l line, q *command.Request) (reply.Value, error) {
	if len(q.Commands) > 1 {
		return l.together(ctx, q.Commands)
	}
	words, m := q.Commands[0], plain
	if q.Of.Flags&(command.ReadOnly|command.MayReplicate) == command.ReadOnly && q.Script == nil && !strings.HasSuffix(q.Of.Name, "scan") {
		m = onReplica
	}
	v, err := l.do(ctx, words, m)
	if q.Script != nil && v.Kind == reply.Error && bytes.HasPrefix(v.Text, []byte("NOSCRIPT")) {
		return l.do(ctx, append(wordsOf("EVAL", q.Script.Source), words[2:]...), plain)
	}
	return v, err
}

// confirm waits until replicas have what was written on a connection.
func (s *servers) confirm(ctx context.Context, l line) error {
	v, err := l.ask(ctx, "WAIT", strconv.Itoa(s.o.Wait), strconv.FormatInt(s.o.Timeout.Milliseconds()/2+1, 10))
	if err == nil && v.N < int64(s.o.Wait) {
		err = fmt.Errorf("%d of %d replicas have the write", v.N, s.o.Wait)
	}
	if err != nil {
		return unknown(err)
	}
	return nil
}
