package debug

import (
	"errors"
	"fmt"
	"html"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/queue"
)

var people = strings.Fields("alice bob carol dave erin frank grace heidi")

// expand replaces NAME, PERSON and NUM in a message with the i-th of their values.
func expand(message string, i int) string {
	name := people[i%len(people)]
	person := strings.ToUpper(name[:1]) + name[1:] + " " + []string{"Smith", "Li Wei"}[i%2]
	return strings.NewReplacer("NAME", name, "PERSON", person, "NUM", strconv.Itoa(397+i*3)).Replace(message)
}

// addDeadLetters adds n dead letters to q for each message, which is also their value.
func addDeadLetters(t testing.TB, q *queue.Queue[string], n int, messages ...string) {
	for _, message := range messages {
		for i := range n {
			must(q.Add(t.Context(), expand(message, i)))
		}
	}
	bury(t, q, errors.New)
}

// distinctCauses has one message for each of many causes.
var distinctCauses = []string{
	"send to NAME@example.com: connection refused",
	"send to NAME@example.com: i/o timeout",
	"send to NAME: dial tcp: lookup mx.NAME.org on 10.0.0.2:53: no such host",
	"user NAME not found",
	"order NUM not found",
	"unknown account: NAME",
	"customer PERSON has no payment method",
	"no such recipient: PERSON",
	`Post "https://NAME.example.com/hooks/NUM?sig=NAME": EOF`,
	`Post "https://NAME.example.com/hook": context deadline exceeded (Client.Timeout exceeded while awaiting headers)`,
	"post order NUM: status 500",
	"post order NUM: status 502",
	"post order NUM: status 503",
	"post order NUM: status 404",
	"GET https://api.example.com/users/NAME: 429 Too Many Requests",
	"GET https://api.example.com/users/NAME: 403 Forbidden",
	"HTTP 500: upstream failed for NAME@example.com",
	"HTTP 504: upstream failed for NAME@example.com",
	"webhook NUM returned 410",
	"webhook NUM returned 401",
	"open /var/data/NAME/report NUM.pdf: no such file or directory",
	`open C:\Users\NAME\a.txt: Access is denied.`,
	`template "NAME's welcome" is not defined`,
	"Error 1062 (23000): Duplicate entry 'PERSON' for key 'users.name'",
	`charge cus_NUM: 402: {"error": {"code": "card_declined", "request": "req_NUM"}}`,
	`charge cus_NUM: 402: {"error": {"code": "expired_card", "request": "req_NUM"}}`,
	"convert NAME.png: exit status 1",
	"convert NAME.png: exit status 137",
	"panic: runtime error: index out of range [NUM] with length 3\n\ngoroutine NUM",
	`code = Unavailable desc = "transport: dial NAME:443: tls: bad certificate"`,
	`code = Unavailable desc = "transport: dial NAME:443: network is unreachable"`,
	"failed to render email",
	"failed to sign email",
	"failed to send email",
	"panic: assignment to entry in nil map",
	"assignment to entry in nil map",
}

func TestErrorsAreGroupedByCause(t *testing.T) {
	testenv.Sequential(t)
	const variants = 16
	for _, frequent := range distinctCauses {
		counts := causeCounts{}
		var all []string
		for _, message := range distinctCauses {
			for i := range variants - 1 {
				all = append(all, expand(message, i))
			}
		}
		all = append(all, expand(frequent, variants))
		for _, message := range all {
			counts.add(message)
		}
		first := counts.top()[0]
		require.EqualValues(t, variants, first.jobs, "%s: %s", frequent, first.members[0].example)
		for i := range variants {
			require.True(t, first.id.matches(expand(frequent, i)), frequent)
		}
	}
}

func TestCausesSayWhatTheyOmit(t *testing.T) {
	s := newStore(t, store.Options{})
	h := newHandler(t, s, showAll)
	q := queue.New[string](s, "q", queue.Options{})
	addDeadLetters(t, q, 40, "user NAME not found")
	addDeadLetters(t, q, 2, distinctCauses[8:8+maxCauses+2]...)
	page := get(t, h, queueLink("q"))
	require.Regexp(t, `Example 40 user \w+ not found .* Dead letters with other errors: 6. Search`, plain(page))
	require.Contains(t, get(t, h, html.UnescapeString(causeLink.FindStringSubmatch(page)[1])), "Jobs found: 40.")

	view := jobsView{State: "dead", queueRow: queueRow{Stats: queue.Stats{Dead: 30}}}
	h.readJobs(&view, func(yield func(job, error) bool) {
		for yield(job{Job: queue.Job[clipped]{Value: clipped{size: maxJobBytes / 4}}}, nil) {
		}
	}, jobFilter{}, 0)
	require.EqualValues(t, 25, view.Causes.Unread)
	require.Equal(t, "Retry all 5 or more with this error", view.Causes.Rows[0].Retry.Label)
}

func TestHiddenErrorsAreGroupedByCause(t *testing.T) {
	s := newStore(t, store.Options{})
	h := loggedIn(newHandler(t, s, manage))
	q := queue.New[string](s, "q", queue.Options{})
	messages := []string{"secret", "secret: status 503", "user NAME secret it", "secret: connection refused"}
	for i, message := range messages {
		addDeadLetters(t, q, 3+i, message)
	}
	page := get(t, h, queueLink("q"))
	const class = "The handler returned an error."
	const want = "6 %s Cause: connection refused. .* 5 %[1]s Retry .* 4 %[1]s Cause: status 503. .* 3 %[1]s"
	require.Regexp(t, fmt.Sprintf(want, class), plain(page))
	require.NotRegexp(t, "secret|alice", page)
	require.Contains(t, retryAllOf(t, h, page, "Retry all 5 with this error"), "Dead letters retried: 5.")
}
