package debug

import (
	"net/url"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/queue"
)

func TestSearchFindsWhatJobsShow(t *testing.T) {
	type order struct {
		OrderID int
		Total   float64
		Placed  time.Time
		ID      uuid.UUID
		Binary  [16]byte
		Body    []byte
		Note    string
	}
	const id = "f81d4fae-7dec-11d0-a765-00a0c91e6bf6"
	const binaryID = "919108f7-52d1-4320-9bac-f847db4148a8"
	s := newStore(t, store.Options{})
	q := queue.New[any](s, "q", queue.Options{})
	value := order{
		OrderID: 48207, Total: 19.99, Placed: time.Date(2026, 3, 14, 12, 0, 0, 0, time.UTC),
		ID: uuid.MustParse(id), Binary: uuid.MustParse(binaryID), Body: []byte(`{"a":"b"}`), Note: `a "c"`,
	}
	must(q.AddWith(t.Context(), value, queue.JobOptions{Headers: map[string]string{"request": "r-17"}}))
	must(q.Add(t.Context(), order{}))
	addForeign(t, s, "queue:{json}:ready", `ab 0 0 {"Body":"aGVsbG8sIHdvcmxkIQ=="}`)
	for _, o := range []Options{showAll, {ShowKeys: true}} {
		h := newHandler(t, s, o)
		for name, searches := range map[string][]string{
			"q": {
				`"OrderID": 48207`, "19.99", "2026-03-1", id, strings.ToUpper(id), binaryID,
				`"a": "b"`, `a "c"`, `a \"c\"`, "r-17",
			},
			"json": {"hello, world"},
		} {
			for _, search := range searches {
				page := get(t, h, queueLink(name)+"&q="+url.QueryEscape(search))
				require.Equal(t, o.ShowValues, strings.Contains(page, "Jobs shown: 1."), search)
			}
		}
	}
}
