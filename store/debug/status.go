package debug

import (
	"fmt"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
)

// maxRows limits the caches, the replicas and the clients of a server that are listed.
const maxRows = 200

// status holds the current state of a store, apart from its keys.
type status struct {
	stats       store.Stats
	keys        int64
	limit       int64
	policy      store.Policy
	noVictim    bool // the store is full, and the policy may evict none of its keys
	persistent  bool
	notSynced   bool // the store awaits its first sync
	persistence store.PersistenceStatus
	diskErr     error
	snapshotErr error     // of the last snapshot
	isRewrite   bool      // that snapshot was for a log rewrite
	backupLoss  time.Time // when the bucket was last found to have lost objects
	feed        store.ReplicationStatus
	link        psync.Status
	servers     []server.Summary
	caches      cacheTable
}

func (h *Handler) readStatus() *status {
	config := h.eng.Config()
	s := &status{
		stats: h.store.Stats(), limit: config.MaxMemory, policy: store.Policy(config.Policy),
		noVictim:   h.eng.NothingToEvict(),
		notSynced:  h.eng.CheckSynced() != nil,
		persistent: bridge.Persistence(h.store) != nil, persistence: h.store.PersistenceStatus(),
		diskErr: h.eng.DiskError(), feed: h.store.ReplicationStatus(), link: psync.StatusOf(h.store),
		caches: *h.caches(),
	}
	if s.persistent {
		s.isRewrite, s.snapshotErr = bridge.Persistence(h.store).LastSnapshot()
		s.backupLoss = bridge.Persistence(h.store).LastBackupLoss()
	}
	for db := range h.eng.Databases() {
		s.keys += h.eng.Len(db)
	}
	for _, srv := range h.servers() {
		s.servers = append(s.servers, srv.Summary())
	}
	return s
}

type overview struct {
	Tiles                    []fact
	Plots                    []plot
	Persistence, Replication []fact
	Primary                  *text // the address of the primary, or nil
	Dropped                  *text // why a replica was last disconnected, or nil
	Replicas                 []replicaRow
	Caches                   *cacheTable
}

type replicaRow struct {
	Addr   text
	Online bool
	Behind int64 // bytes
	Silent time.Duration
}

type cacheTable struct {
	Rows []cacheRow // at most maxRows
	More int
}

// caches lists the store's caches. Those of a remote store belong to the engine of its client.
func (h *Handler) caches() *cacheTable {
	all := bridge.Handles(h.store).Caches.All()
	t := &cacheTable{More: max(len(all)-maxRows, 0)}
	for _, c := range all[:len(all)-t.More] {
		s := c.Summary()
		t.Rows = append(t.Rows, cacheRow{s, s.LoadTime / time.Duration(max(s.Loads, 1))})
	}
	return t
}

type cacheRow struct {
	handles.CacheSummary
	MeanLoad time.Duration
}

func (h *Handler) overview(status *status) *overview {
	var clients int64
	for _, srv := range status.servers {
		clients += int64(srv.Clients)
	}
	overview := &overview{
		Tiles: []fact{
			{"Keys", formatCount(status.keys)},
			{"Memory", formatBytes(status.stats.Memory)},
			{"Hit ratio", formatRatio(status.stats.Hits, status.stats.Misses)},
			{"Expired", formatCount(status.stats.Expired)},
			{"Evicted", formatCount(status.stats.Evicted)},
			{"Clients", formatCount(clients)},
			{"Blocked calls", formatCount(status.stats.Waiting)},
		},
		Plots:       plots(h.history.all(), status.limit),
		Persistence: persistenceFacts(status, h.eng.Now()),
		Replication: replicationFacts(status),
		Caches:      &status.caches,
	}
	if n := status.stats.Panics; n > 0 {
		overview.Tiles = append(overview.Tiles, fact{"Contained panics", formatCount(n)})
	}
	if status.link.Address != "" {
		primary := lineOf(status.link.Address)
		overview.Primary = &primary
	}
	if status.link.Dropped != nil {
		dropped := h.linkErrorText(status.link.Dropped)
		overview.Dropped = &dropped
	}
	for _, r := range status.link.Replicas[:min(len(status.link.Replicas), maxRows)] {
		overview.Replicas = append(overview.Replicas, replicaRow{lineOf(r.Address), r.Online, max(status.link.Offset-r.Offset, 0), r.Lag})
	}
	return overview
}

// persistenceFacts describes the snapshots and the log. now is the store's time in Unix milliseconds.
func persistenceFacts(s *status, now int64) []fact {
	if !s.persistent {
		return []fact{{"Mode", "in memory only"}}
	}
	p := s.persistence
	last := formatDuration(time.Duration(now-p.LastSave)*time.Millisecond) + " ago"
	if p.Save.Count+p.Rewrite.Count == 0 {
		last = "none since the store was opened"
	}
	facts := []fact{{"Mode", "snapshots"}, {"Last snapshot", last}, {"Transactions since", formatCount(p.Changes)}}
	if p.Save.Count > 0 && p.Save.Err == nil {
		facts = append(facts, fact{"Duration of the last save", formatDuration(p.Save.Took)})
	}
	if p.Saving {
		facts = append(facts, fact{"Snapshot in progress",
			fmt.Sprintf("%s of %s keys in %s", formatCount(p.Keys), formatCount(p.Total), formatDuration(p.Begun))})
	}
	if p.LogOn {
		facts[0].Value = "snapshots and append log"
		facts = append(facts, fact{"Log size", formatBytes(p.LogSize)},
			fact{"Transactions not yet synced", formatCount(max(p.Position-p.Durable, 0))})
	}
	if p.Backup.On {
		facts = append(facts, fact{"Backup lag", formatDuration(p.Backup.Lag)})
	}
	return facts
}

func replicationFacts(s *status) []fact {
	facts := []fact{{"Role", "primary"}}
	if s.feed.Follower {
		facts[0].Value = "replica"
	}
	if l := s.link; l.Address != "" {
		facts = append(facts, fact{"Link", l.Phase.String()}, fact{"Last caught up", caughtUp(l.Lag)})
		if l.Phase == psync.Loading {
			facts = append(facts, fact{"Full sync received", formatBytes(l.Loaded)})
		}
	}
	facts = append(facts, fact{"Replicas", formatCount(int64(len(s.link.Replicas)))},
		fact{"Followers (Store.Replicate)", formatCount(int64(s.feed.Followers))})
	if s.feed.Backlog > 0 {
		facts = append(facts, fact{"Backlog for followers", formatBytes(s.feed.Backlog)})
	}
	if s.link.Offset > 0 {
		facts = append(facts, fact{"Offset", formatCount(s.link.Offset)})
	}
	return facts
}

func caughtUp(lag time.Duration) string {
	if lag == 0 {
		return "never"
	}
	return formatDuration(lag) + " ago"
}

type clientsView struct {
	ShowNames bool
	Servers   []serverView
}

type serverView struct {
	Addrs   []text
	Tiles   []fact
	Clients []clientRow
	More    int // clients that are not listed
}

type clientRow struct {
	ID                  int64
	Addr, Name, Library text
	State, Command      string
	DB                  int
	Age, Idle           time.Duration
	Memory              int64
}

func (h *Handler) clients() *clientsView {
	view := &clientsView{ShowNames: h.opts.ShowKeys}
	for _, srv := range h.servers() {
		sum := srv.Summary()
		section := serverView{More: max(sum.Clients-maxRows, 0), Tiles: []fact{
			{"Clients", formatCount(int64(sum.Clients))},
			{"Accepted", formatCount(sum.Accepted)},
			{"Rejected", formatCount(sum.Rejected)},
			{"Commands", formatCount(sum.Calls)},
			{"Error replies", formatCount(sum.Errors)},
			{"Received", formatBytes(sum.Received)},
			{"Sent", formatBytes(sum.Sent)},
		}}
		for _, addr := range sum.Addrs {
			section.Addrs = append(section.Addrs, lineOf(addr))
		}
		for _, c := range srv.ClientSummaries(maxRows) {
			row := clientRow{
				ID: c.ID, Addr: lineOf(c.Addr), State: c.Class, Command: c.Command, DB: c.DB,
				Age: c.Age, Idle: c.Idle, Memory: c.Memory,
			}
			if c.Blocked {
				row.State = "blocked"
			}
			if view.ShowNames {
				row.Name = lineOf(c.Name)
				row.Library = lineOf(c.Library)
			}
			section.Clients = append(section.Clients, row)
		}
		view.Servers = append(view.Servers, section)
	}
	return view
}
