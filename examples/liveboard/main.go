// Command liveboard pushes the changes of a table to browsers, as server-sent events.
//
//	go run ./examples/liveboard
//
// Each browser first receives all notes, and then each transaction. One that is too slow, or has lost its connection,
// connects again and starts over. It never delays a writer.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/table"
)

type notes = table.Table[string, string]

func main() {
	addr := flag.String("addr", "127.0.0.1:8080", "`host:port` to listen on")
	flag.Parse()
	s := store.New(store.Options{})
	board, err := table.Open[string, string](context.Background(), s, "notes")
	if err != nil {
		log.Fatal(err)
	}

	fmt.Printf("Open http://%s and run:\n", *addr)
	fmt.Printf("  curl -X PUT -d Hello %[1]s/notes/ada\n  curl -X DELETE %[1]s/notes/ada\n", *addr)
	server := http.Server{Addr: *addr, Handler: handler(board), ReadHeaderTimeout: time.Minute}
	log.Fatal(server.ListenAndServe())
}

func handler(board *notes) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, page) })
	mux.HandleFunc("GET /events", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		if err := stream(r.Context(), w, board); r.Context().Err() == nil {
			log.Print(err)
		}
	})
	mux.HandleFunc("PUT /notes/{name}", func(w http.ResponseWriter, r *http.Request) {
		text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 1<<10))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		if err := board.Set(r.Context(), r.PathValue("name"), string(text)); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	mux.HandleFunc("DELETE /notes/{name}", func(w http.ResponseWriter, r *http.Request) {
		if _, err := board.Remove(r.Context(), r.PathValue("name")); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	return mux
}

// An edit is the new text of a note, or nil if the note has been removed.
type edit struct {
	Name string
	Text *string
}

// stream sends all notes as the event "load", and each later transaction as the event "change", until an error occurs.
func stream(ctx context.Context, w http.ResponseWriter, board *notes) error {
	load := func(snapshot *notes) error {
		all := []edit{}
		for row, err := range snapshot.Range(ctx, snapshot.ByKey()) {
			if err != nil {
				return err
			}
			all = append(all, edit{row.Key, &row.Value})
		}
		return send(w, "load", all)
	}

	for changes, err := range board.Changes(ctx, load) {
		if err != nil {
			return err
		}
		var edits []edit
		for _, c := range changes {
			edits = append(edits, edit{c.Key, c.New})
		}
		if err := send(w, "change", edits); err != nil {
			return err
		}
	}
	return nil
}

func send(w http.ResponseWriter, event string, edits []edit) error {
	data, err := json.Marshal(edits)
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "event: %s\ndata: %s\n\n", event, data)
	return http.NewResponseController(w).Flush()
}

const page = `<!DOCTYPE html>
<meta charset="utf-8">
<title>Notes</title>
<pre id="board"></pre>
<script>
const notes = new Map();
function apply(event) {
  for (const {Name, Text} of JSON.parse(event.data)) {
    if (Text === null) notes.delete(Name);
    else notes.set(Name, Text);
  }
  document.getElementById("board").textContent = [...notes].map(note => note.join(": ")).sort().join("\n");
}
const source = new EventSource("/events");
source.addEventListener("load", event => { notes.clear(); apply(event); });
source.addEventListener("change", apply);
</script>
`
