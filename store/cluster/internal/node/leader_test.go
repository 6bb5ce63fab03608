package node

import (
	"context"
	"io"
	"log"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/internal/test/history"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

// scenario runs a test on a newly bootstrapped cluster with a reliable network.
func scenario(t *testing.T, o simOptions, test func(*testing.T, *sim)) {
	simulate(t, testenv.Seed(t), o, func(s *sim) {
		s.bootstrap()
		test(s.t, s)
	})
}

var (
	incr = history.Call{Kind: history.Incr, Key: "n", Arg: 1}
	get  = incr.Read()
)

func (s *sim) script(fork *engine.Engine, source string) *call {
	return s.begin(func(ctx context.Context) error {
		_, err := script.New[int64](source).Run(ctx, on(fork, nil), []string{"n"})
		return err
	})
}

func (s *sim) others(m *machine) (list []*machine) {
	for _, o := range s.running() {
		if o != m {
			list = append(list, o)
		}
	}
	return list
}

func TestDeposedLeaderFailsReads(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		old := s.leader(0)
		s.isolate(old)
		old.paused = true
		s.do(incr, old)
		old.paused = false
		require.Equal(t, engine.ErrNotLeader, s.finish(s.record(old.fork(0), get)))
	})
}

func TestReadWaitsForLaterRound(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		old := s.leader(0)
		early := s.record(old.fork(0), get)
		old.process()
		old.paused = true // the confirmations of the early read wait in its inbox
		s.run(simTick)
		s.isolate(old)
		s.do(incr, old)
		late := s.record(old.fork(0), get)
		old.paused = false
		require.NoError(t, s.finish(early))
		require.Equal(t, engine.ErrNotLeader, s.finish(late))
	})
}

type inbox []string

func (b *inbox) Take(m *pubsub.Message) { *b = append(*b, string(m.Payload)) }

func (m *machine) subscribe() *inbox {
	b := new(inbox)
	m.broker.hub.Subscribe(pubsub.Channel, "c", b)
	return b
}

const incrAndPublish = `return redis.call('PUBLISH', 'c', redis.call('INCR', 'n'))`

func TestUncommittedDataIsNotExposed(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		old := s.leader(0)
		fork, messages := old.fork(0), old.subscribe()
		s.isolate(old)
		write := s.script(fork, incrAndPublish)
		for name, c := range map[string]*call{
			"value":             s.record(fork, get),
			"transaction error": s.record(fork, history.Call{Kind: history.RolledBack, Key: "n"}),
			"type error":        s.record(fork, history.Call{Kind: history.Range, Key: "n"}),
			"script error":      s.script(fork, `error(redis.call('GET', 'n'))`),
		} {
			require.ErrorIs(t, s.finish(c), engine.ErrNotLeader, name)
		}
		require.ErrorIs(t, s.finish(write), engine.ErrUnknown)
		require.NotErrorIs(t, write.err, engine.ErrNotLeader)
		require.Empty(t, *messages)
		require.Zero(t, old.Copy(0).Len(0))
	})
}

func TestForkWaitsForWholeLog(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		old := s.leader(0)
		commit := old.groups[0].state.Commit
		s.filter = func(from, _ *machine, m *protocol.Message) bool { return from != old || m.Raft.GetCommit() <= commit }
		s.do(incr) // the followers have the entry, but do not know that it is committed
		old.crash()
		require.Equal(t, "1", s.do(get))
	})
}

func TestMessagesArriveOnceOrWithGap(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		leader := s.leader(0)
		follower := s.others(leader)[0]
		near, far := leader.subscribe(), follower.subscribe()
		var first protocol.Message
		s.filter = func(_, _ *machine, m *protocol.Message) bool {
			if m.Kind == protocol.KindPublish && m.Seq == 1 {
				first, first.Published = *m, pubsub.Message{Channel: []byte("c")}
			}
			return m.Kind != protocol.KindPublish || m.Seq != 2
		}
		for gaps := range 2 {
			require.NoError(t, s.finish(s.script(leader.fork(0), incrAndPublish)))
			s.run(time.Second)
			follower.Receive(leader.id, first.Append(leader.header().Append(nil)))
			require.Equal(t, gaps, follower.gaps)
		}
		require.Equal(t, inbox{"1", "2"}, *near)
		require.Equal(t, inbox{"1"}, *far)
		leader.crash()
		s.run(2 * time.Second)
		require.Equal(t, 2, follower.gaps)
	})
}

func TestSlowerClockDoesNotReviveExpiredKey(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		old := s.leader(0)
		require.NoError(t, s.finish(s.begin(func(ctx context.Context) error {
			return types.NewString[int](on(old.fork(0), nil), "n").SetFor(ctx, 7, time.Hour)
		})))
		old.skew = 2 * time.Hour
		require.Equal(t, "0", s.do(get))
		old.crash()
		require.Equal(t, "0", s.do(get))
	})
}

func TestFailoverTime(t *testing.T) {
	scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
		// If the ticks of two nodes coincide, a quarter of their elections end in a split vote.
		const failovers = 10
		var splitVotes int
		for range failovers {
			old, start := s.leader(0), s.now
			term := old.groups[0].state.Term
			old.crash()
			s.do(incr)
			elections := s.leader(0).groups[0].state.Term - term
			require.Less(t, s.now-start, time.Duration(elections+1)*1500*time.Millisecond)
			splitVotes += int(elections) - 1
			old.start()
			s.settle()
		}
		require.Less(t, splitVotes, failovers)
	})
}

func TestFullDisks(t *testing.T) {
	scenario(t, simOptions{durable: true}, func(t *testing.T, s *sim) {
		full, first := vfstest.Fail(syscall.ENOSPC, vfstest.OpWrite), s.leader(0)
		first.faults.Inject(full)
		require.Equal(t, "1", s.do(incr))
		require.Equal(t, "2", s.do(incr, first), "another node must take over when the leader's disk is full")
		second := s.leader(0)
		require.Contains(t, second.Status().Problems[0], syscall.ENOSPC.Error())

		second.faults.Inject(full)
		require.ErrorIs(t, s.finish(s.record(second.fork(0), incr)), engine.ErrUnknown)
		s.run(5 * time.Second)
		require.Equal(t, "2", s.do(get), "reads must return the committed data")
		require.ErrorContains(t, s.finish(s.record(second.fork(0), incr)), syscall.ENOSPC.Error())
		s.each(func(m *machine) {
			require.Contains(t, m.problems(), "shard 0 is read-only")
			m.faults.Inject(nil)
		})
		s.settle()
		require.Equal(t, "4", s.do(incr), "the write with an unknown outcome must have been committed")
		s.verify()
	})
}

func TestLogsStayBounded(t *testing.T) {
	scenario(t, simOptions{durable: true, shards: 2}, func(t *testing.T, s *sim) {
		absent := s.machines[0]
		absent.crash()
		for range 1000 {
			s.do(incr)
		}
		for _, m := range s.running() {
			require.Less(t, m.cfg.Dir.Size(), 4*m.cfg.CheckpointBytes)
			for _, g := range m.groups {
				first, _ := g.log.FirstIndex()
				require.Less(t, sizeOf(g.log.between(first, g.applied.index)), 3*m.cfg.RetainBytes)
			}
		}
		absent.start()
		s.settle()
		require.Positive(t, absent.Status().SnapshotsReceived)
		s.each((*machine).crash)
		s.each((*machine).start)
		require.Equal(t, "1000", s.do(get))
	})
}

func TestMisaddressedMessagesAreDropped(t *testing.T) {
	scenario(t, simOptions{}, func(t *testing.T, s *sim) {
		from, to := s.machines[0], s.machines[1]
		g := to.groups[0]
		deliver := func(change func(*protocol.Header, *protocol.Message)) (accepted bool) {
			h, m := from.header(), protocol.Message{Kind: protocol.KindRaft}
			m.Raft = &pb.Message{
				Type: new(pb.MsgHeartbeat), From: new(from.groups[0].member), To: new(g.member), Term: new(uint64(100)),
			}
			change(&h, &m)
			to.Receive(from.id, m.Append(h.Append(nil)))
			to.process()
			return g.state.Term == 100
		}
		require.False(t, deliver(func(h *protocol.Header, _ *protocol.Message) { h.Cluster++ }))
		require.False(t, deliver(func(_ *protocol.Header, m *protocol.Message) { *m.Raft.To++ }))
		require.False(t, deliver(func(_ *protocol.Header, m *protocol.Message) { m.Epoch++ }))
		require.False(t, deliver(func(_ *protocol.Header, m *protocol.Message) { m.Shard++ }))
		require.True(t, deliver(func(*protocol.Header, *protocol.Message) {}))
	})
}

func TestFatalErrorStopsOnlyTheNode(t *testing.T) {
	t.Setenv(asynclog.ContainEnv, "1")
	defer log.SetOutput(log.Writer())
	log.SetOutput(io.Discard)
	for want, cause := range map[string]func(*group){
		"cannot apply log entry 9": func(g *group) {
			data := protocol.AppendRecord(nil, engine.Record{Effects: []byte{0xff}})
			g.data.apply([]*pb.Entry{{Index: new(uint64(9)), Data: data}})
		},
		"Raft loop": func(g *group) {
			g.step(&pb.Message{Type: new(pb.MsgHeartbeat), Term: new(uint64(100)), Commit: new(uint64(1000))})
		},
	} {
		scenario(t, simOptions{}, func(t *testing.T, s *sim) {
			m := s.leader(0)
			n := m.Node
			m.mayFail = true
			n.post(func() { cause(n.groups[0]) })
			s.do(incr, m)
			require.Contains(t, n.Status().Problems[0], want)
			require.Nil(t, n.View().Shards[0].Fork)
			require.False(t, n.Status().Ready)
		})
	}
}
