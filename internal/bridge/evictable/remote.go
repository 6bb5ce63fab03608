package evictable

import (
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// retryInterval is the pause after a server has failed to answer.
const retryInterval = time.Minute

// await checks u once the server's rules are known. The first call starts to ask for them.
func (w *warnings) await(remote command.Remote, db int, who subject, u use) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if r := w.server.Load(); r != nil {
		w.check(*r, who, u)
		return
	}
	first := w.pending.Load() == nil
	add(&w.pending, who, u)
	if first {
		go w.eng.Contained("reading the eviction policy", func() { w.ask(remote, engine.StringKey(u.key).In(db)) })()
	}
}

func (w *warnings) check(r rules, who subject, u use) {
	if r.evicts(who, u.key, u.hasTTL) {
		w.warn(r, who, u.name)
	}
}

// ask reads the rules of the server that holds k, and checks the pending uses. It uses INFO, because managed services
// deny CONFIG. It retries until the server replies or the store is closed.
func (w *warnings) ask(remote command.Remote, k engine.Key) {
	q := &command.Request{
		Info: &command.Info{Name: "info"}, DB: k.DB, Keys: []engine.Key{k},
		Commands: [][][]byte{{[]byte("INFO"), []byte("memory")}},
	}
	for {
		if v, err := remote.Do(w.eng.Context(), q); err == nil || v.Kind == reply.Error {
			w.answered(parseRules(string(v.Text)))
			return
		}
		select {
		case <-w.eng.Done():
			return
		case <-time.After(retryInterval):
		}
	}
}

func (w *warnings) answered(r rules) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.server.Store(&r)
	for who, u := range *w.pending.Swap(nil) {
		w.check(r, who, u)
	}
}

// parseRules parses the reply to INFO. Any other text, such as an error, gives rules that evict nothing.
func parseRules(info string) rules {
	r := rules{config: new(engine.Config)}
	for line := range strings.Lines(info) {
		switch name, value, _ := strings.Cut(strings.TrimRight(line, "\r\n"), ":"); name {
		case "maxmemory":
			r.config.MaxMemory, _ = strconv.ParseInt(value, 10, 64)
		case "maxmemory_policy":
			r.config.Policy, _ = engine.ParsePolicy(value)
		case "reside_no_evict_keys":
			r.config.NoEvict = strings.Split(value, " ")
			r.protects = true
		}
	}
	return r
}
