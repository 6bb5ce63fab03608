package queue

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
)

func packedJob(t testing.TB, v any) *stored {
	payload, err := marshal.Default[any]{}.Append(nil, v)
	require.NoError(t, err)
	return &stored{payload: string(payload)}
}

func jsonJob(t testing.TB, v any) *stored {
	payload, err := json.Marshal(v)
	require.NoError(t, err)
	return &stored{payload: string(payload)}
}

// jobsHolding returns jobs that hold secret in different places.
func jobsHolding(t testing.TB, secret string) map[string]*stored {
	jobs := map[string]*stored{
		"raw":         {payload: secret},
		"MessagePack": packedJob(t, map[int][]any{-300: {1.5, nil, time.Unix(1, 0), 1 << 20, secret}}),
		"bytes":       packedJob(t, struct{ Body []byte }{[]byte(secret)}),
		"JSON bytes":  jsonJob(t, struct{ Body []byte }{[]byte(secret)}),
		"unique ID":   {metadata: metadata{uniqueID: secret}},
		"header":      {metadata: metadata{headers: encodeHeaders(map[string]string{"login": secret})}},
	}
	if utf8.ValidString(secret) {
		jobs["JSON"] = jsonJob(t, map[string]string{"status": secret})
		jobs["nested"] = packedJob(t, []string{jobs["JSON"].payload})
	}
	return jobs
}

var maskedSecrets = []string{
	"ada", "ada@example.com", "k3y+/x==", "my scan was not good", "Zoë <\"Ng\">\n\t100%", "秘密の話",
	"\xff\x00\x9ckey\xfe\x01\x02\x80q", "https://hooks.test/status?to=a%40b",
}

// printedForms returns the ways in which an error may print secret.
func printedForms(secret string) []string {
	forms := []string{
		url.QueryEscape(secret), url.PathEscape(secret), url.QueryEscape(url.QueryEscape(secret)),
		fmt.Sprintf("%q", fmt.Sprintf("%q", secret)), `"` + base64.StdEncoding.EncodeToString([]byte(secret)) + `"`,
	}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%+q", "%x", "%X", "% x", "%#x", "% #x"} {
		forms = append(forms, fmt.Sprintf(verb, secret), fmt.Sprintf(verb, []byte(secret)))
	}
	return forms
}

// unmaskedData returns the part of a masked form that is not Go syntax.
func unmaskedData(masked string) string {
	return strings.Trim(strings.TrimPrefix(masked, "[]byte"), `*"\[]{}, `)
}

func TestMaskHidesPrintedForms(t *testing.T) {
	testenv.Sequential(t)
	const suffix = ": status 503: connection refused"
	for _, secret := range maskedSecrets {
		for place, job := range jobsHolding(t, secret) {
			for _, form := range printedForms(secret) {
				got := job.mask(truncate(form+suffix, maxErrorText))
				if rest, ok := strings.CutSuffix(got, suffix); !ok || unmaskedData(rest) != "" {
					t.Errorf("%s: %q is masked as %q", place, form, got)
				}
			}
		}
	}
}

func TestMaskHidesTruncatedStrings(t *testing.T) {
	testenv.Sequential(t)
	for _, secret := range maskedSecrets {
		job := packedJob(t, []string{secret})
		for _, form := range printedForms(secret) {
			for kept := 1; kept < len(form); kept += 1 + kept/testenv.Short(8, 2) {
				got := job.mask(truncate(strings.Repeat(" ", maxErrorText-kept)+form, maxErrorText))
				if got = strings.TrimSpace(got); unmaskedData(got) != "" {
					t.Errorf("%q is masked as %q", form[:kept], got)
				}
			}
		}
	}
}

func TestMaskKeepsCauseOfHTTPError(t *testing.T) {
	refuse := func(_ context.Context, _, addr string) (net.Conn, error) {
		return nil, fmt.Errorf("dial tcp %s: connect: connection refused", addr)
	}
	client := http.Client{Transport: &http.Transport{DialContext: refuse}}
	for address, want := range map[string]string{
		"http://acme/status":                   "Get ***: dial tcp ***:80: connect: connection refused",
		"https://Hooks.acme.test:8443/a b?k=v": "Get ***: dial tcp ***: connect: connection refused",
		"http://bücher.test/connect":           "Get ***: dial tcp ***:80: connect: connection refused",
		"http://10.0.0.1:81/tcp":               "Get ***: dial tcp ***: connect: connection refused",
		"http://[fd00::1]:81/":                 "Get ***: dial tcp [***: connect: connection refused",
		"http://ada:pw@acme.test/in":           "Get ***: dial tcp ***:80: connect: connection refused",
		"http://acme.test:eighty/":             `parse ***: invalid port ":***" after host`,
	} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address, nil)
		if err == nil {
			_, err = client.Do(request) //nolint:bodyclose // the dialer always fails
		}
		if got := packedJob(t, []string{address}).mask(err.Error()); got != want {
			t.Errorf("%q is masked as %q, want %q", err, got, want)
		}
	}
}

func TestMaskKeepsUnrelatedText(t *testing.T) {
	job := packedJob(t, struct {
		Mode, Card, Note, Body string
		Scores                 map[string]int
	}{
		"use", "4111222233334567", "connection reset twice, so the warehouse said status 503",
		`{"invoice":"overdue"}`, map[string]int{"alice": 1},
	})
	for text, want := range map[string]string{
		"status 503: connection refused":  "status 503: connection refused",
		`Post "http://h:1/T0/k?a=b": EOF`: `Post "http://h:1/***": EOF`,
		"warehouse is busy":               "warehouse is busy",
		"near warehouse said":             "near ***",
		"invoice is overdue":              "invoice is ***",
		"card ending in 4567":             "card ending in ***",
		"{Mode:use Scores:map[alice:1]}":  "{Mode:*** Scores:map[***:1]}",
	} {
		require.Equal(t, want, job.mask(text))
	}
}

func TestMaskOfLargeJobKeepsCommonWords(t *testing.T) {
	for _, filler := range [][]string{
		{strings.Repeat("x", 1<<20)},         // too many bytes
		slices.Repeat([]string{"xy"}, 1<<14), // too many strings
	} {
		got := packedJob(t, append(filler, "ada")).mask("greet ada [97 100 97]: status 503: connection refused")
		require.Equal(t, "*** *** [*** *** ***]: status 503: connection refused", got)
	}
}

func TestMaskLimitsRepeatedScans(t *testing.T) {
	job := packedJob(t, append(slices.Repeat([]string{"xy"}, 1000), "ada"))
	got := job.mask(strings.Repeat("xy ", 300) + "greet ada: status 503")
	require.Equal(t, strings.Repeat("*** ", 301)+"***: status 503", got)
}

func FuzzMask(f *testing.F) {
	for _, secret := range maskedSecrets {
		f.Add(packedJob(f, map[string]any{"k": secret}).payload, fmt.Sprintf("%q %[1]x %v", secret, []byte(secret)))
		f.Add(jsonJob(f, []string{secret}).payload, url.QueryEscape(secret))
	}
	f.Add("\xdf\xff\xff\xff\xff", sampleTraceparent)
	f.Fuzz(func(t *testing.T, payload, text string) {
		job := stored{payload: payload}
		require.True(t, utf8.ValidString(job.mask(truncate(text, maxErrorText))))
		if len(payload) >= 3 && payload == truncate(payload, maxErrorText) {
			require.Equal(t, "***", job.mask(payload))
		}
		require.Contains(t, []int{0, len(sampleTraceID)}, len(parseTraceparent(text)))
	})
}

func TestLogJobData(t *testing.T) {
	for show, want := range map[bool]string{false: `error="no user ***"`, true: `error="no user ada"`} {
		var log logWriter
		bubble(t, store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(t *testing.T, s *store.Store) {
			q := New[string](s, "q", Options{MaxAttempts: 2, LogJobData: show})
			add(t, q, "ada")
			start(t, q, 1, func(_ context.Context, job Job[string]) error { return errors.New("no user " + job.Value) })
			pass(time.Minute)
			require.Equal(t, 2, strings.Count(strings.Join(log.take(), ""), want+"\n"))
		})
	}
}

const (
	sampleTraceID     = "4bf92f3577b34da6a3ce929d0e0e4736"
	sampleTraceparent = "00-" + sampleTraceID + "-00f067aa0ba902b7-01"
)

func TestParseTraceparent(t *testing.T) {
	require.Equal(t, sampleTraceID, parseTraceparent(sampleTraceparent))
	require.Equal(t, sampleTraceID, parseTraceparent("01"+sampleTraceparent[2:]+"-more"))
	for _, invalid := range []string{
		"", sampleTraceparent[:52], sampleTraceparent + "-more", "ff" + sampleTraceparent[2:],
		strings.ToUpper(sampleTraceparent), "00-" + sampleTraceID + "-0000000000000000-01",
		strings.Replace(sampleTraceparent, sampleTraceID, strings.Repeat("0", 32), 1),
	} {
		require.Empty(t, parseTraceparent(invalid), invalid)
	}
}

func TestRecordsCarryTraceIDOfHeader(t *testing.T) {
	var log logWriter
	bubble(t, store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{MaxAttempts: 3})
		addWith(t, q, 1, JobOptions{Headers: map[string]string{"traceparent": sampleTraceparent}})
		claim(t, q, "killed.")
		start(t, q, 1, func(context.Context, Job[int]) error { return errors.New("no answer") })
		pass(time.Minute)
		records := log.take()
		require.Len(t, records, 3)
		for i, want := range []string{"lease expired", "job failed", "dead letter"} {
			require.Contains(t, records[i], want)
			require.Contains(t, records[i], " trace_id="+sampleTraceID)
		}
	})
}

func TestLostLeaseAndPanicCarryTraceID(t *testing.T) {
	var log logWriter
	bubble(t, store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		addWith(t, q, 1, JobOptions{Headers: map[string]string{"traceparent": sampleTraceparent}})
		start(t, q, 1, func(ctx context.Context, _ Job[int]) error {
			<-ctx.Done()
			panic("canceled")
		})
		_, err := s.Delete(t.Context(), q.untyped.keys...)
		require.NoError(t, err)
		pass(time.Minute)
		records := strings.Join(log.take(), "")
		require.Regexp(t, "cannot renew a lease.* trace_id="+sampleTraceID, records)
		require.Regexp(t, "panic contained.* trace_id="+sampleTraceID, records)
	})
}
