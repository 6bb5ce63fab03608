package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"log/slog"
	"net/http"
	"regexp"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/limiter"
	"github.com/residedb/reside/types/queue"
)

const (
	sessionCookie = "session"
	sessionTTL    = 24 * time.Hour
)

// validWord matches the words that can be played, and the names of players.
var validWord = regexp.MustCompile(`^[a-z]{1,32}$`)

// A play is the job of scoring one word.
type play struct{ Player, Word string }

// A game handles requests and jobs. No call spans two handles, so the keys need no hash tags on a cluster.
type game struct {
	store *store.Store
	best  types.ZSet[string] // each player's best score
	plays *queue.Queue[play]
	log   *slog.Logger
}

func newGame(s *store.Store, log *slog.Logger) *game {
	return &game{
		store: s,
		best:  types.NewZSet[string](s, "leaderboard"),
		plays: queue.New[play](s, "plays", queue.Options{}),
		log:   log,
	}
}

// session returns the handle for the player's name in the session with the given ID.
func (g *game) session(id string) types.String[string] {
	return types.NewString[string](g.store, "session:"+id)
}

// handler returns the game's routes, with one rate limit per IP address for all of them.
func (g *game) handler(limit limiter.Limit) (http.Handler, error) {
	perIP, err := limiter.New(g.store, "rate:", limit)
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /login", g.login)
	mux.HandleFunc("POST /words", g.submit)
	mux.HandleFunc("GET /leaderboard", g.leaderboard)
	return perIP.Middleware(mux, limiter.HTTPOptions{
		Key: limiter.KeyByIP, // behind a proxy, read the header that it sets instead
		OnError: func(_ *http.Request, err error) (allow bool) {
			g.log.Error("rate limiter failed", "err", err)
			return false
		},
	}), nil
}

// login starts a session. The session's key expires, so no cleanup is needed.
func (g *game) login(w http.ResponseWriter, r *http.Request) {
	name, ok := formWord(w, r, "name")
	if !ok {
		return
	}
	id := rand.Text()
	if err := g.session(id).SetFor(r.Context(), name, sessionTTL); err != nil {
		g.unavailable(w, r, err)
		return
	}
	http.SetCookie(w, &http.Cookie{
		Name: sessionCookie, Value: id, Path: "/", MaxAge: int(sessionTTL.Seconds()),
		HttpOnly: true, SameSite: http.SameSiteStrictMode,
	})
	w.WriteHeader(http.StatusNoContent)
}

// submit adds a job that scores a word. After an error the job may exist, but the client can safely try again.
func (g *game) submit(w http.ResponseWriter, r *http.Request) {
	player, ok := g.player(w, r)
	if !ok {
		return
	}
	word, ok := formWord(w, r, "word")
	if !ok {
		return
	}
	if _, err := g.plays.Add(r.Context(), play{player, word}); err != nil {
		g.unavailable(w, r, err)
		return
	}
	w.WriteHeader(http.StatusAccepted)
}

// score runs one job. A job can run more than once, and jobs can finish in any order. Neither affects the result,
// because the only write raises the player's score to a value that depends on the word alone (Redis: ZADD GT).
// Incrementing the score would not be idempotent.
func (g *game) score(ctx context.Context, job queue.Job[play]) error {
	entry := types.Scored[string]{Member: job.Value.Player}
	for _, letter := range job.Value.Word { // stands for work that is too slow for a request
		entry.Score += float64(letter - 'a' + 1)
	}
	if _, _, err := g.best.AddWith(ctx, types.AddOptions{Only: types.Higher}, entry); err != nil {
		g.log.Error("job failed", "job", job.ID, "attempt", job.Attempt, "err", err)
		return err // the queue retries the job
	}
	g.log.Info("scored", "player", entry.Member, "points", entry.Score)
	return nil
}

// leaderboard responds with the ten best players.
func (g *game) leaderboard(w http.ResponseWriter, r *http.Request) {
	top, err := g.best.Range(r.Context(), types.ByRank(0, 9).Reverse())
	if err != nil {
		g.unavailable(w, r, err)
		return
	}
	if top == nil {
		top = []types.Scored[string]{} // encoded as [], not as null
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(top)
}

// player returns the name in the request's session. If there is none, it responds with an error and returns false.
func (g *game) player(w http.ResponseWriter, r *http.Request) (name string, ok bool) {
	if cookie, err := r.Cookie(sessionCookie); err == nil {
		if name, ok, err = g.session(cookie.Value).Get(r.Context()); err != nil {
			g.unavailable(w, r, err)
			return "", false
		}
	}
	if !ok {
		http.Error(w, "not logged in", http.StatusUnauthorized)
	}
	return name, ok
}

// unavailable logs an error of the store, and responds without revealing it.
func (g *game) unavailable(w http.ResponseWriter, r *http.Request, err error) {
	g.log.Error("request failed", "route", r.Pattern, "err", err)
	http.Error(w, "try again later", http.StatusServiceUnavailable)
}

// formWord returns a field of the request's form. If it is invalid, formWord responds with an error and returns false.
func formWord(w http.ResponseWriter, r *http.Request, field string) (word string, ok bool) {
	if err := r.ParseForm(); err != nil {
		http.Error(w, "the form is malformed or too large", http.StatusBadRequest)
		return "", false
	}
	word = r.PostForm.Get(field)
	if !validWord.MatchString(word) {
		http.Error(w, field+" must be 1 to 32 letters from a to z", http.StatusBadRequest)
		return "", false
	}
	return word, true
}
