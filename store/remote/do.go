package remote

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// maxConfirming is the number of writes that may wait for replicas or a sync at a time, each on a connection of its own.
const maxConfirming = 1024

func writes(q *command.Request) bool {
	return q.Info.Flags.Has(command.Write) || q.Info.Name == "publish"
}

func (s *servers) Do(ctx context.Context, q *command.Request) (reply.Value, error) {
	for _, k := range q.Keys {
		if k.DB != q.DB {
			return reply.Value{}, fmt.Errorf("%w: all keys of a call must be in the same database", store.ErrRemote)
		}
	}
	if s.near != nil && q.Info.Flags.Has(command.Write) {
		s.near.drop(q.Keys)
		defer s.near.drop(q.Keys)
	}
	v, err := s.dispatch(ctx, q)
	if q.PathRejected(err) {
		return s.doRejectedPath(ctx, q)
	}
	return v, s.count.call(err)
}

// dispatch runs a request on the node of its keys, or on several nodes of a cluster.
func (s *servers) dispatch(ctx context.Context, q *command.Request) (reply.Value, error) {
	if s.embedded != nil {
		if s.embedded.needsDispatch(q) {
			return s.embedded.dispatch(ctx, q)
		}
	} else if needsFanOut(q) {
		if cluster, err := s.isCluster(ctx); err != nil {
			return reply.Value{}, err
		} else if cluster {
			return s.fanOut(ctx, q)
		}
	}
	for {
		v, err := s.call(ctx, q)
		if err != nil {
			return s.afterRefusal(ctx, q, v, err)
		}
		if v.NotNull() || !q.Blocking || q.ReturnsOnTimeout {
			return v, nil
		}
	}
}

// afterRefusal runs q in another way if its result, v and err, shows a restriction of the server that allows one.
// Otherwise it returns that result.
func (s *servers) afterRefusal(ctx context.Context, q *command.Request, v reply.Value, err error) (reply.Value, error) {
	switch {
	case q.Info.Name == "time" && isDisabled(v):
		now, scriptErr := s.call(ctx, timeByScript(engine.StringKey("reside:time").In(q.DB)))
		if scriptErr != nil {
			return v, errors.Join(err, scriptErr)
		}
		return now, nil
	case errors.As(err, new(*SlotsError)):
		return s.fanOut(ctx, q)
	}
	return v, err
}

// call runs a request for one node, with retries. A blocking request returns null if its wait timed out.
func (s *servers) call(ctx context.Context, q *command.Request) (v reply.Value, err error) {
	// A consumer loop outlasts any outage, but a wrong address must not make it hang.
	p := policy{writes: writes(q), endless: consumes(q) && (s.embedded != nil || s.layout.Load() != nil)}
	err = s.retry(ctx, p, func(prev *failure) error {
		if usesChannel(q) {
			v, err = s.attemptChannel(ctx, q, prev)
			return err
		}
		r, err := s.route(ctx, q.DB, q.Keys, prev)
		v = (reply.Value{})
		if err == nil {
			v, err = s.attempt(ctx, q, r)
		}
		return s.explain(err, q.Keys)
	})
	return v, err
}

// consumes reports whether q is XREAD, XREADGROUP or XAUTOCLAIM. These commands may be retried without a time
// limit, because they are sent by the stream iterators Stream.Follow and Group.Messages, which must keep running
// through a server outage.
func consumes(q *command.Request) bool {
	return q.Info.Name == "xread" || q.Info.Name == "xreadgroup" || q.Info.Name == "xautoclaim"
}

// attempt sends the request q to the node chosen by r and returns the reply. It does not retry.
func (s *servers) attempt(ctx context.Context, q *command.Request, r route) (reply.Value, error) {
	traceServer(q, r.addr)
	if q.Info.Flags.Has(command.Write) {
		if err := r.gate.admit(ctx, r.shard); err != nil {
			return reply.Value{}, err
		}
	}
	sync := wantsSync(ctx, q)
	if sync {
		if err := s.embedded.checkSync(r.shard); err != nil {
			return reply.Value{}, err
		}
	}
	awaitsDisk := sync && s.usesWaitAOF()
	awaitsReplicas := s.opts.Wait > 0 && q.Info.Flags.Has(command.Write)
	if q.Blocking || awaitsDisk || awaitsReplicas {
		return s.attemptDedicated(ctx, q, r)
	}
	if addr := s.replicaFor(q, r); addr != "" {
		traceServer(q, addr)
		v, err := s.attemptShared(ctx, q, endpoint{addr, q.DB, replica}, route{})
		if err == nil || ctx.Err() != nil || failureOf(err).outcome == executed || errors.Is(err, errNoReadOnly) {
			return v, err
		}
		if failureOf(err).redirect == "" && !errors.Is(err, errReplicaTime) {
			s.avoid(addr)
		}
		traceServer(q, r.addr)
	}
	return s.attemptShared(ctx, q, endpoint{r.addr, q.DB, pipelined}, r)
}

func (s *servers) attemptShared(ctx context.Context, q *command.Request, e endpoint, r route) (reply.Value, error) {
	c, err := s.sharedConn(ctx, e)
	if err == nil && writes(q) && c.retireIfHungUp() { // a read can be retried even after it was sent
		c, err = s.sharedConn(ctx, e)
	}
	if err == nil {
		err = s.calls.enter()
	}
	if err != nil {
		return reply.Value{}, err
	}
	defer s.calls.leave()
	sent := r.gate.begin()
	v, err := attemptConn{conn: c, asking: r.asking, prefix: r.prefix}.run(ctx, q)
	r.gate.end(sent, q.Info.Flags.Has(command.Write), err)
	return v, err
}

// attemptDedicated sends req once on a connection of its own, because req blocks or must be confirmed, and would delay
// other commands on a shared connection. After a write it waits as store.WithSync and Options.Wait require.
func (s *servers) attemptDedicated(ctx context.Context, req *command.Request, r route) (value reply.Value, err error) {
	if !req.Blocking {
		select {
		case s.confirming <- struct{}{}:
			defer func() { <-s.confirming }()
		case <-ctx.Done():
			return value, ctx.Err()
		}
	}
	d, err := s.acquireAt(ctx, req.DB, r)
	if err != nil {
		return value, err
	}
	defer d.release()
	if err := s.calls.enter(); err != nil {
		return value, err
	}
	defer s.calls.leave()
	sync := wantsSync(ctx, req)
	if req.Info.Flags.Has(command.Write) {
		if err := d.checkConfirm(ctx, sync); err != nil {
			return value, err
		}
	}
	if req.Blocking {
		value, err = d.block(ctx, req)
	} else {
		value, err = d.run(ctx, req)
	}
	timedOut := req.Blocking && !value.NotNull()
	if err != nil || !req.Info.Flags.Has(command.Write) || timedOut {
		return value, err
	}
	if req.Blocking || removes(req) { // the caller gets the value, so there is no need to report the end of ctx
		ctx = context.WithoutCancel(ctx)
	}
	return value, d.confirm(ctx, req.Keys, sync)
}

// sendRequest sends a non-blocking request as a transaction, a script, a scan or a single command.
func (l attemptConn) sendRequest(ctx context.Context, q *command.Request) (reply.Value, error) {
	switch {
	case len(q.Commands) > 1:
		return l.exec(ctx, q.Commands)
	case q.Script != nil:
		return l.eval(ctx, q)
	case q.Scan != nil:
		return l.scan(ctx, q)
	}
	return l.do(ctx, q.Commands[0])
}

var removing = strings.Fields("lpop rpop lmpop lmove spop zpopmin zpopmax zmpop getdel getex hgetdel hgetex xreadgroup xautoclaim")

// removes reports whether the reply to q holds data that the server will not return again, such as a popped
// element. Such a reply is awaited even if the context is canceled.
func removes(q *command.Request) bool {
	if q.ReturnsOld {
		return true
	}
	return q.Info.Flags.Has(command.Write) && slices.Contains(removing, q.Info.Name)
}
