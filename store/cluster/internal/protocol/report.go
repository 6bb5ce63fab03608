package protocol

import (
	"fmt"
	"math/rand/v2"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
)

// Limits on the size of a cluster. They also bound the memory of a decoded report.
const (
	MaxNodes  = 256
	MaxShards = 256
	MaxCopies = 9
	MaxText   = 512 // bytes of an address or a fault
)

// A NodeID identifies a node for as long as it keeps its state. It is random, and at most MaxNodeID. Zero means no node.
type NodeID uint64

// A Raft member ID consists of a NodeID and a generation, which the node increments whenever it discards its copy of
// the shard. A member ID therefore lives exactly as long as one log and one vote.
const (
	generationBits        = 20
	MaxNodeID      NodeID = 1<<(63-generationBits) - 1 // Raft reserves the highest member IDs
)

// String returns the ID in hexadecimal.
func (id NodeID) String() string { return fmt.Sprintf("%011x", uint64(id)) }

// NewNodeID returns a random ID. Its last byte is 0 exactly if the node has no directory, so that even a peer that has
// never heard from the node can tell.
func NewNodeID(r *rand.Rand, durable bool) NodeID {
	id := NodeID(1+r.Uint64N(uint64(MaxNodeID>>8))) << 8
	if durable {
		id += NodeID(1 + r.Uint64N(255))
	}
	return id
}

// MaybeDurable reports whether the node may have a directory. The IDs in the directories of release
// e38dd3c are random in all bits.
func (id NodeID) MaybeDurable() bool { return id&0xff != 0 }

// FirstMember returns the member ID of the node's first copy of any shard.
func (id NodeID) FirstMember() uint64 { return uint64(id)<<generationBits | 1 }

// NodeOf returns the node that stores the given member.
func NodeOf(member uint64) NodeID { return NodeID(member >> generationBits) }

// A Phase is a node's progress in bootstrapping or joining a cluster.
type Phase uint8

// The phases, in order.
const (
	Searching Phase = iota // the node belongs to no cluster
	Proposed               // it has accepted a cluster, but may still choose another
	Committed              // it has seen Size nodes accept the cluster
	Active                 // Size nodes have committed to the cluster, and Raft runs
)

// A Cluster holds the settings that are fixed at bootstrap.
type Cluster struct {
	ID                   uint64 // 0 while the node is Searching
	Size, Shards, Copies int
	Founders             []NodeID // the initial nodes, sorted; determines the first members of each shard
}

// An Identity says which node this is, and to which cluster it belongs. It is persisted.
type Identity struct {
	Node    NodeID
	Phase   Phase
	Cluster Cluster
}

// A State says whether a node intends to stay in its cluster.
type State uint8

// The states of a node.
const (
	Up      State = iota
	Closing       // it gives up leadership, and will return with its copies
	Leaving       // it gives up its copies too
	Closed
)

// String returns the state's name in lower case.
func (s State) String() string { return [...]string{"up", "closing", "leaving", "closed"}[s] }

// A Report is the state of a node, which it sends to all others periodically and after each change.
type Report struct {
	Identity
	Seq        uint64 // orders the reports of one run of the node
	Effects    uint64 // the highest feature level that the node supports
	Addr       string
	State      State
	Durable    bool
	Everywhere bool
	Joining    bool     // the node has started without data, and has not seen the cluster complete yet
	Fault      string   // the reason why the node cannot write to its disk, or empty
	Peers      []string // the addresses of the other reachable members
	Copies     []Copy   // indexed by shard; empty unless the node is Active
	Extension
}

// A Copy is the state of a node's member of one shard.
type Copy struct {
	Member                  uint64
	Epoch                   uint64 // increases when the shard is recovered from a lost majority
	Term                    uint64
	LastTerm, LastIndex     uint64        // the end of the log
	Applied                 uint64        // 0 if the copy has not received the shard's data
	Config                  *pb.ConfState // the shard's members as of Applied; immutable, and may be nil
	ConfigTerm, ConfigIndex uint64        // the committed entry or the snapshot that Config comes from
	Keys, Memory            int64
	Busy                    bool // the copy's data is far behind Applied, or Config is not on disk yet

	// Only a leader sets these:
	Serving  bool
	Incoming uint64 // the member that is about to become a voter, or 0
	Progress []Progress

	CopyExtension
}

// Progress is a leader's knowledge of one member.
type Progress struct {
	Member   uint64
	Lag      uint64 // committed entries that the member lacks
	CaughtUp bool
}

// ProgressOf returns the progress of a member, or the zero Progress if it is unknown.
func (c *Copy) ProgressOf(member uint64) Progress {
	if i := slices.IndexFunc(c.Progress, func(p Progress) bool { return p.Member == member }); i >= 0 {
		return c.Progress[i]
	}
	return Progress{}
}

// Encode returns the persistent form of id.
func (id Identity) Encode() []byte {
	var c codec
	id.walk(&c)
	return c.buf
}

// DecodeIdentity is the inverse of [Identity.Encode].
func DecodeIdentity(b []byte) (id Identity, err error) {
	c := codec{buf: b, decoding: true}
	id.walk(&c)
	return id, c.err
}

func (id *Identity) walk(c *codec) {
	node := func(id *NodeID) { bounded(c, id, 1, MaxNodeID) }
	node(&id.Node)
	bounded(c, &id.Phase, Searching, Active)
	c.numbers(&id.Cluster.ID)
	bounded(c, &id.Cluster.Size, 1, MaxNodes)
	bounded(c, &id.Cluster.Shards, 1, MaxShards)
	bounded(c, &id.Cluster.Copies, 1, MaxCopies)
	list(c, &id.Cluster.Founders, MaxNodes, node)
	searching := id.Phase == Searching
	c.check(searching == (id.Cluster.ID == 0) && searching == (len(id.Cluster.Founders) == 0))
	c.check(ascending(id.Cluster.Founders))
}

func (r *Report) walk(c *codec) {
	r.Identity.walk(c)
	c.numbers(&r.Seq, &r.Effects)
	c.text(&r.Addr)
	bounded(c, &r.State, Up, Closed)
	c.flag(&r.Durable)
	c.flag(&r.Everywhere)
	c.flag(&r.Joining)
	c.text(&r.Fault)
	list(c, &r.Peers, MaxNodes, c.text)
	list(c, &r.Copies, MaxShards, func(p *Copy) {
		p.walk(c)
		c.check(NodeOf(p.Member) == r.Node)
	})
	c.check(r.Phase != Active || len(r.Copies) == r.Cluster.Shards)
}

func (p *Copy) walk(c *codec) {
	c.numbers(&p.Member, &p.Epoch, &p.Term, &p.LastTerm, &p.LastIndex, &p.Applied, &p.ConfigTerm, &p.ConfigIndex, &p.Incoming)
	c.flag(&p.Busy)
	if c.decoding {
		p.Config = pb.EnsureConfState(nil)
	}
	walkConfig(c, p.Config)
	bounded(c, &p.Keys, 0, 1<<53)
	bounded(c, &p.Memory, 0, 1<<53)
	c.flag(&p.Serving)
	list(c, &p.Progress, 2*MaxNodes, func(p *Progress) {
		c.numbers(&p.Member, &p.Lag)
		c.flag(&p.CaughtUp)
	})
}

// ascending reports whether ids is sorted and has no duplicates.
func ascending[T ~uint64](ids []T) bool {
	for i := 1; i < len(ids); i++ {
		if ids[i-1] >= ids[i] {
			return false
		}
	}
	return true
}
