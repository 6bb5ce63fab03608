package debug

import (
	"errors"
	"fmt"
	"html"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

var people = strings.Fields("alice bob carol dave erin frank grace heidi")

// expand replaces NAME and NUM in a message with the i-th of their values.
func expand(message string, i int) string {
	name := people[i%len(people)]
	return strings.NewReplacer("NAME", name, "NUM", strconv.Itoa(397+i*3)).Replace(message)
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

// In each set, the errors have different causes.
var differentErrors = [][]string{
	{"post order NUM: status 503", "post order NUM: status 410"},
	{"mail NUM: 450 4.2.0 mailbox unavailable", "mail NUM: 550 5.1.1 mailbox unavailable"},
	{"smtp 450: rejected", "smtp 550: rejected"},
	{
		"job NUM: rpc error: code = Unavailable desc = request failed",
		"job NUM: rpc error: code = NotFound desc = request failed",
		"job NUM: rpc error: code = PermissionDenied desc = request failed",
	},
	{"job NUM: grpc-status 14", "job NUM: grpc-status 5"},
	{"reserve stock NUM: connection refused", "record payment NUM: connection refused"},
	{`charge NUM failed: "try again later"`, `charge NUM failed: "account closed"`, `charge NUM failed: 'fraud'`},
	{"import NUM failed\nthe disk is full", "import NUM failed\nthe file is corrupt", "import NUM failed"},
	{"注文NUMの決済に失敗: 残高不足", "注文NUMの決済に失敗: 盗難カード"},
	{"注文NUMの決済に失敗しました", "注文NUMの配送に失敗しました"},
	{"注文NUMはステータス503です", "注文NUMはステータス410です"},
	{"upload NUM: S3NoSuchBucket", "upload NUM: S3AccessDenied", "upload NUM: ErrHTTP2StreamClosed"},
	{"copy NUM: 0x80070005", "copy NUM: 0x80070070"},
	{"order NUM failed", "order * failed", "order  failed", "order <var>*</var> failed"},
}

// requireRetried checks that the ready jobs of q are those that addDeadLetters has added n times for each message.
func requireRetried(t *testing.T, q *queue.Queue[string], n int, messages ...string) {
	t.Helper()
	var want, got []string
	for _, message := range messages {
		for i := range n {
			want = append(want, expand(message, i))
		}
	}
	for e, err := range q.Jobs(t.Context(), queue.Ready) {
		require.NoError(t, err)
		got = append(got, e.Value)
	}
	require.ElementsMatch(t, want, got)
}

// newManagedQueue returns the queue "q", and a handler that shows its errors and retries its jobs.
func newManagedQueue(t *testing.T) (http.Handler, *queue.Queue[string]) {
	s := newStore(t, store.Options{})
	q := queue.New[string](s, "q", queue.Options{OnError: func(error) {}})
	return loggedIn(newHandler(t, s, manageAndShow)), q
}

// rowOfError returns the label of the button for n jobs with a message, and the text of their row up to that label.
func rowOfError(message string, n int) (label, row string) {
	label = fmt.Sprintf("Retry all %d with this error", n)
	shown := strings.Join(strings.Fields(strings.ReplaceAll(message, "NUM", "*")), " ")
	return label, fmt.Sprintf(" %d %s %s", n, shown, label)
}

func TestEachErrorHasItsOwnRetry(t *testing.T) {
	testenv.Sequential(t)
	const least = fewValues + 1
	for _, messages := range differentErrors {
		t.Run(messages[0], func(t *testing.T) {
			h, q := newManagedQueue(t)
			for i, message := range messages {
				addDeadLetters(t, q, least+i, message)
			}
			page := get(t, h, queueLink("q"))
			for i, message := range messages {
				_, row := rowOfError(message, least+i)
				require.Contains(t, plain(page), row)
			}
			label, _ := rowOfError(messages[0], least)
			retryAllOf(t, h, page, label)
			requireRetried(t, q, least, messages[0])
		})
	}
}

func TestCardCodesHaveTheirOwnRetries(t *testing.T) {
	const format = `charge order NUM: 402: {"error": {"code": %q, "type": "card_error"}}`
	h, q := newManagedQueue(t)
	codes := map[string]int{
		"card_declined": 150, "rate_limit": 100, "insufficient_funds": 50, "expired_card": 28, "stolen_card": 12,
	}
	for code, n := range codes {
		addDeadLetters(t, q, n, fmt.Sprintf(format, code))
	}
	page := get(t, h, queueLink("q"))
	for code, n := range codes {
		_, row := rowOfError(fmt.Sprintf(format, code), n)
		require.Contains(t, plain(page), row)
	}
	require.Contains(t, page, "Retry all 340 with these errors")
	retryAllOf(t, h, page, "Retry all 100 with this error")
	requireRetried(t, q, 100, fmt.Sprintf(format, "rate_limit"))
}

func TestOnlyNumbersAndIDsAreParts(t *testing.T) {
	for message, want := range map[string]string{
		"dial 10.0.0.2:53 after 1.5s.":                                  "10.0.0.2 53 1.5",
		"user u17 in v2..3. Done":                                       "17 2 3",
		"注文12は503":                                                      "12 503",
		"job_f81d4fae-7dec-11d0-a765-00a0c91e6bf6: gone":                "f81d4fae-7dec-11d0-a765-00a0c91e6bf6",
		"ABCDEFAB-CDEF-ABCD-EFAB-CDEFABCDEFAB":                          "ABCDEFAB-CDEF-ABCD-EFAB-CDEFABCDEFAB",
		"commit abcdef12 at 0xc000ab +0x1f":                             "abcdef12 0xc000ab 0x1f",
		"ch_3MmlLrLkdIwHu7ix0snN0B15":                                   "3MmlLrLkdIwHu7ix0snN0B15",
		"01ARZ3NDEKTSV4RRFFQ69G5FAV":                                    "01ARZ3NDEKTSV4RRFFQ69G5FAV",
		"ch_FJKZZDQ4NWUARAPEOIXXWUABCC":                                 "FJKZZDQ4NWUARAPEOIXXWUABCC",
		"S3NoSuchBucket Base64DecodeErrorInTheBodyOfAReply":             "3 64",
		`alice@example.com "Ada Li" /var/a.txt NoSuchKeyInADb deadbeef`: "",
		"declined-card-from-bank-unauthorized":                          "",
		strings.Repeat("7 ", 2*maxParts):                                strings.Repeat("7 ", maxParts),
	} {
		var got []string
		for _, p := range appendParts(nil, message) {
			got = append(got, message[p.start:p.end])
		}
		require.Equal(t, strings.TrimSpace(want), strings.Join(got, " "), message)
	}
}

func TestFewValuesGetTheirOwnRows(t *testing.T) {
	rare := map[int]int{503: 300, 410: 30}
	for code := range 2 * fewValues {
		rare[420+code] = 1
	}
	many := map[int]int{}
	for customer := range 100 {
		many[customer] = 3
	}
	for name, c := range map[string]struct {
		jobsByCode map[int]int
		rows       int
		first      string
	}{
		"one value":           {map[int]int{503: 20}, 1, "order *: 503"},
		"one exception":       {map[int]int{503: 300, 410: 1}, 2, "order *: 503"},
		"two jobs":            {map[int]int{503: 1, 410: 1}, 2, "order 1: 410"},
		"many rare values":    {rare, len(rare), "order *: 503"},
		"many values, evenly": {many, 1, "order *: *"},
	} {
		var counts errorCounts
		for _, code := range slices.Sorted(maps.Keys(c.jobsByCode)) {
			for range c.jobsByCode[code] {
				counts.add(fmt.Sprintf("order %d: %d", len(counts.errors)+1, code))
			}
		}
		top := counts.top()
		require.Len(t, top, c.rows, name)
		require.Equal(t, c.first, top[0].text().String(), name)
	}
}

func TestRetryAllSkipsErrorsThatThePageHasNotShown(t *testing.T) {
	const shown = "order NUM: status 503"
	for _, label := range []string{"Retry all 20 with this error", "Retry all 21 with these errors"} {
		h, q := newManagedQueue(t)
		addDeadLetters(t, q, 20, shown)
		addDeadLetters(t, q, 1, "order 1: status 502")
		page := get(t, h, queueLink("q"))
		addDeadLetters(t, q, 3, "order NUM: status 410", "order NUM: status 502", shown+"\nstolen card", "other")

		// The time of a failure does not exclude a job if the clock was set back, or if the page has not read the job.
		page = strings.ReplaceAll(page, "until=", "until=9")
		require.Contains(t, retryAllOf(t, h, page, label), "Dead letters retried: "+strings.Fields(label)[2]+".")
	}
}

func TestRetryAllSkipsErrorsBeyondTheList(t *testing.T) {
	h, q := newManagedQueue(t)
	var listed []string
	for i := range maxCauses {
		listed = append(listed, fmt.Sprintf("failure %c", 'A'+i))
	}
	addDeadLetters(t, q, 2, listed...)
	addDeadLetters(t, q, 1, "failure of another kind")
	for _, c := range []struct{ query, label string }{
		{"", "Retry all 40 with these errors"}, {"&q=failure", "Retry all 40 found with these errors"},
	} {
		page := get(t, h, queueLink("q")+c.query)
		require.Contains(t, plain(page), "too long to show: 1. These buttons do not retry them")
		retryAllOf(t, h, page, c.label)
		requireRetried(t, q, 2, listed...)
		bury(t, q, errors.New)
	}
	retryAllOf(t, h, get(t, h, queueLink("q")+"&q=another"), "Retry 1 found with this error")
	requireRetried(t, q, 1, "failure of another kind")
}

func TestRetryAllSkipsErrorsThatAreTooLongToShow(t *testing.T) {
	s := newStore(t, store.Options{})
	h := loggedIn(newHandler(t, s, manageAndShow))
	q := queue.New[string](s, "q", queue.Options{OnError: func(error) {}})
	longest := "order NUM\n" + strings.Repeat("\t.\n", 300) + "the end"
	addDeadLetters(t, q, 10, longest)

	// A queue truncates its errors, but another program can store longer ones. This one has the pattern of the others.
	tooLong := strings.Replace(longest, "NUM", strings.Repeat("1", maxErrorLen), 1)
	letter := fmt.Sprintf("%s 1 1 1 %q\nvalue", strings.Repeat("a", jobIDLength), tooLong)
	must(types.NewZSet[string](s, "queue:{q}:dead").Add(t.Context(), letter, 0))

	page := get(t, h, queueLink("q"))
	label, row := rowOfError(longest, 10)
	require.Contains(t, plain(page), row)
	require.Contains(t, plain(page), "too long to show: 1.")
	require.Contains(t, retryAllOf(t, h, page, label), "Dead letters retried: 10.")
}

func TestGroupingErrorsIsBounded(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	const dead = 1_000_000
	h := newHandler(t, newStore(t, store.Options{}), manageAndShow)
	letters := func(i int) string { return strings.Map(func(r rune) rune { return r - '0' + 'g' }, strconv.Itoa(i)) }
	padding := strings.Repeat("<", 1<<20)
	for name, c := range map[string]struct {
		message  func(i int) string
		examined int64 // at most
	}{
		"distinct":      {letters, maxJobsRead},
		"long":          {func(i int) string { return letters(i) + padding[:1000] }, maxErrorBytes / 1000},
		"huge":          {func(int) string { return padding }, maxJobBytes>>20 + 1},
		"many numbers":  {func(i int) string { return strings.Repeat(strconv.Itoa(i)+" ", maxParts) }, maxJobsRead / 2},
		"short numbers": {func(i int) string { return strings.Repeat("1 ", maxParts-1) + strconv.Itoa(i) }, maxJobsRead},
	} {
		synctest.Test(t, func(t *testing.T) { // the time limit must not end the reading
			view := jobsView{State: "dead", ShowValues: true, queueRow: queueRow{Stats: queue.Stats{Dead: dead}}}
			allocated := testenv.Allocated(func() {
				h.readJobs(&view, func(yield func(job, error) bool) {
					for i := 0; i < dead && yield(job{lastError: c.message(i)}, nil); i++ {
					}
				}, jobFilter{}, 0)
			})
			require.Less(t, allocated, int64(256<<20), name)
			require.LessOrEqual(t, view.Examined, c.examined, name)
			require.Equal(t, dead-view.Examined, view.Causes.Unread, name)
			require.LessOrEqual(t, len(view.Causes.Rows), maxCauses, name)
			for _, row := range view.Causes.Rows {
				require.Contains(t, row.Retry.Label, "or more", name)
			}
		})
	}
}

func TestHiddenErrorsAreNotRetriedTogether(t *testing.T) {
	s := newStore(t, store.Options{})
	h := loggedIn(newHandler(t, s, manage))
	q := queue.New[string](s, "q", queue.Options{})
	addDeadLetters(t, q, 3, "secret", "secret NAME: status 503", "secret: connection refused")
	page := get(t, h, queueLink("q"))
	const class = "The handler returned an error."
	require.Contains(t, plain(page), "6 "+class+" 3 "+class+" Cause: connection refused. The errors are hidden")
	require.NotRegexp(t, "secret|alice|status 503|Retry all", page)
	link := html.UnescapeString(causeLink.FindStringSubmatch(page)[1])
	require.Contains(t, get(t, h, link), "Jobs found: 6.")

	body := strings.Replace(formOf(t, page, "Pause"), "action=pause", "action="+retryAllAction, 1)
	require.Equal(t, http.StatusBadRequest, post(h, link+"&until=1", body).Code)
}
