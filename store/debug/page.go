package debug

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	_ "embed" // for the template and the style sheet
	"encoding/base64"
	"errors"
	"html/template"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"

	"github.com/residedb/reside/internal/ds/jsondoc"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store"
)

var (
	//go:embed page.html
	pageHTML string
	//go:embed queues.html
	queuesHTML string
	//go:embed tables.html
	tablesHTML string
	//go:embed style.css
	styleCSS string
)

// compiledAssets holds the parsed template and the Content-Security-Policy, which allows only the style sheet.
type compiledAssets struct {
	template *template.Template
	policy   string
}

// assets compiles the embedded files on first use.
var assets = sync.OnceValue(func() compiledAssets {
	digest := sha256.Sum256([]byte(styleCSS))
	return compiledAssets{
		template: template.Must(template.New("page").Funcs(template.FuncMap{
			"style": func() template.CSS { return template.CSS(styleCSS) },
			"bytes": formatBytes, "count": formatCount, "duration": formatDuration, "clock": formatClock,
			"ratio": formatRatio,
		}).Parse(pageHTML + queuesHTML + tablesHTML)),
		policy: "default-src 'none'; style-src 'sha256-" + base64.StdEncoding.EncodeToString(digest[:]) + "'; " +
			"img-src data:; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
	}
})

// page is the data of the template. One of the fields from Message to Removals is set.
type page struct {
	Name     string // of the selected tab
	Tabs     []tab
	Refresh  bool
	Problems []problem
	Outcome  *outcome      // of the action that has redirected to the page, or nil
	Rejected *rejectedForm // follows the Message of a form that has failed, or is nil

	Message  *messageError
	Cluster  *clusterView
	Overview *overview
	Caches   *cacheTable // of a remote store, which has no overview
	Memory   *memoryView
	Slow     *slowView
	Clients  *clientsView
	Keys     *keysView
	Key      *keyView
	Queues   *queuesView
	Jobs     *jobsView
	Tables   *tablesView
	Records  *recordsView
	Record   *recordView
	Removals *removalsView
}

type tab struct{ Name, Title string }

var (
	tablesTab = tab{"tables", "Tables"}
	queuesTab = tab{"queues", "Queues"}
)

var tabs = []tab{
	{"overview", "Overview"}, {"memory", "Memory"}, {"slow", "Slow calls"}, {"clients", "Clients"}, {"keys", "Keys"},
	tablesTab, queuesTab,
}

// A messageError is a page that consists of an explanation.
type messageError struct {
	status      int
	Title, Text string
	Cause       text // follows Text
	Facts       []fact
}

func (m *messageError) Error() string { return m.Title }

func message(status int, title, text string) *messageError {
	return &messageError{status: status, Title: title, Text: text}
}

// A fact is a labeled figure. It never contains a key or a value.
type fact struct{ Label, Value string }

// render returns the status and the HTML of the page that the query q selects.
func (h *Handler) render(ctx context.Context, q url.Values) (status int, body []byte, err error) {
	p := &page{Name: cmp.Or(q.Get("page"), "overview"), Outcome: h.outcomes.selected(q)}
	p.Message = h.unavailable()
	if p.Message == nil {
		p.Tabs = tabs
		err := h.fill(ctx, p, q)
		if err != nil && !errors.As(err, &p.Message) {
			interrupted := message(http.StatusServiceUnavailable, interruption(err), "Reload the page.")
			p.Message = cmp.Or(h.unavailable(), interrupted)
		}
	}
	if h.remote && p.Name == "overview" && !h.eng.Closed() {
		p.Caches = h.caches()
	}
	status = http.StatusOK
	if p.Message != nil {
		status = p.Message.status
	}
	var b bytes.Buffer
	err = assets().template.Execute(&b, p)
	return status, b.Bytes(), err
}

// interruption describes the end of a request whose context has returned err.
func interruption(err error) string {
	if isTimeout(err) {
		return "The request has timed out"
	}
	return "The request was canceled"
}

// fill collects the data of the page that page.Name selects.
func (h *Handler) fill(ctx context.Context, page *page, query url.Values) (err error) {
	forQueues := page.Name == "queues" || page.Name == "queue"
	if forQueues || page.Name == "overview" {
		h.queues.update(ctx, true)
	}
	if h.remote {
		return h.fillRemote(ctx, page, query, forQueues)
	}
	s := h.readStatus()
	page.Problems = slices.Concat(h.problems(s), h.programProblems(), h.queueProblems())
	switch page.Name {
	case "overview":
		page.Overview = h.overview(s)
		page.Refresh = query.Has("refresh")
	case "memory":
		page.Memory, err = h.memory(ctx)
	case "slow":
		page.Slow = h.slowView()
	case "clients":
		page.Clients = h.clients()
	case "keys":
		page.Keys, err = h.keys(ctx, query)
	case "key":
		page.Name = "keys"
		page.Key, err = h.key(query)
	case "queues", "queue":
		err = h.fillQueues(ctx, page, query)
	case "tables", "table", "record", removalsPage:
		err = h.fillTables(ctx, page, query)
	default:
		err = message(http.StatusNotFound, "There is no such page", "Choose one of the tabs above.")
	}
	return err
}

// fillRemote is like fill for a remote store or a cluster node, which have only an overview, tables and queues.
func (h *Handler) fillRemote(ctx context.Context, p *page, q url.Values, forQueues bool) error {
	p.Tabs = []tab{tabs[0], tablesTab, queuesTab}
	var status sharding.Status
	if h.node != nil {
		status = h.node.Status()
		p.Tabs[0].Title = "Cluster"
		p.Problems = h.clusterProblems(status)
	} else {
		p.Problems = h.remoteProblems()
	}
	p.Problems = slices.Concat(p.Problems, h.programProblems(), h.queueProblems())
	if forQueues {
		return h.fillQueues(ctx, p, q)
	}
	if p.Name == "tables" || p.Name == "table" || p.Name == "record" || p.Name == removalsPage {
		return h.fillTables(ctx, p, q)
	}
	p.Name = "overview"
	if h.node == nil {
		return remoteMessage(h.store.Stats())
	}
	h.fillCluster(p, status)
	p.Refresh = q.Has("refresh")
	return nil
}

// fillQueues collects the list of queues, or the jobs of one.
func (h *Handler) fillQueues(ctx context.Context, p *page, q url.Values) (err error) {
	if p.Name == "queues" {
		p.Queues = h.queuesView(h.queues.report())
		p.Refresh = q.Has("refresh")
		return nil
	}
	p.Name = "queues"
	p.Jobs, err = h.jobs(ctx, q)
	return err
}

// unavailable returns the reason why the handler has nothing to show, or nil.
func (h *Handler) unavailable() *messageError {
	select {
	case <-h.closed:
		return message(http.StatusServiceUnavailable, "The debug page is closed",
			"The program has called Handler.Close.")
	default:
	}
	switch {
	case h.eng.Failure() != nil:
		return message(http.StatusServiceUnavailable, "The store has failed",
			"A panic interrupted a change, so the store has closed itself. The program's log has the details.")
	case h.eng.Closed():
		return message(http.StatusServiceUnavailable, "The store is closed", "The program has called Store.Close.")
	}
	return nil
}

func remoteMessage(s store.Stats) *messageError {
	m := message(http.StatusOK, "This is a remote store",
		"Its keys, memory and slow calls are on another server. These are the counters of this program's client.")
	m.Facts = append(clientFacts(s.Remote),
		fact{"Near cache hit ratio", formatRatio(s.Hits, s.Misses)},
		fact{"Near cache memory", formatBytes(s.Memory)})
	return m
}

func clientFacts(s store.RemoteStats) []fact {
	return []fact{
		{"Calls", formatCount(s.Calls)},
		{"Errors", formatCount(s.Errors)},
		{"Writes with an unknown outcome", formatCount(s.Unknown)},
		{"Retries", formatCount(s.Retries)},
		{"Open connections", formatCount(s.Connections)},
		{"Failed connection attempts", formatCount(s.DialFailures)},
	}
}

// errKeysHidden is the page of the key browser without Options.ShowKeys.
var errKeysHidden = &messageError{
	status: http.StatusForbidden, Title: "Keys are hidden",
	Text: "Set Options.ShowKeys to browse keys, and also Options.ShowValues to see their values. " +
		"In reside serve, set debug-page-show to keys or values.",
}

func badParameter(name string) error {
	return message(http.StatusBadRequest, "The address is invalid",
		"Its parameter "+name+" is malformed or too large.")
}

// number returns the query parameter name as a number in the given base, or 0 if it is absent.
func number(q url.Values, name string, base int) (uint64, error) {
	n, err := strconv.ParseUint(cmp.Or(q.Get(name), "0"), base, 64)
	if err != nil {
		return 0, badParameter(name)
	}
	return n, nil
}

// database returns the database that q selects. The default is the selected database of the handler's store.
func (h *Handler) database(q url.Values) (int, error) {
	if q.Get("db") == "" {
		return h.defaultDB, nil
	}
	db, err := number(q, "db", 10)
	if err != nil || db >= uint64(h.eng.Databases()) {
		return 0, badParameter("db")
	}
	return int(db), nil
}

// processID marks the addresses that hold the hash of a key or an error, or a scan cursor, because hashes are seeded per process.
var processID = sync.OnceValue(func() string { return rand.Text()[:8] })

// errOtherProcess is the page for an address with another processID.
var errOtherProcess = message(http.StatusNotFound, "The link has expired",
	"The program has restarted, or another process served the link. Open its tab again.")

// keyLink returns the address of a key's page. It identifies the key by its hash, which works for keys of any length
// and keeps their names out of access logs.
func keyLink(db int, hash uint64) string {
	return "?page=key&db=" + strconv.Itoa(db) + "&id=" + strconv.FormatUint(hash, 16) + "&process=" + processID()
}

// length returns the number of elements in e, or of bytes if it is a string.
func length(e *engine.Entry) int64 {
	switch e.Kind() {
	case engine.String:
		return int64(len(e.Bytes()))
	case engine.Stream:
		return int64(e.Stream().Entries())
	case engine.JSON:
		if root := e.JSON().Root(); root.Kind() >= jsondoc.Array {
			return int64(root.Len())
		}
	case engine.Bloom:
		return e.Bloom().Items()
	}
	return int64(e.Collection().Len())
}
