//go:build unix

package main

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

// runOneJob runs q until it has handled a job with the given result, and returns that job.
func (sh *shell) runOneJob(q *queue.Queue[string], result error) (job queue.Job[string]) {
	ctx, cancel := context.WithTimeout(sh.Context(), testenv.HangTimeout)
	defer cancel()
	require.NoError(sh, q.Run(ctx, 1, func(_ context.Context, j queue.Job[string]) error {
		job = j
		cancel()
		return result
	}))
	return job
}

func TestTablesAndQueuesContinueWithNewPrefix(t *testing.T) {
	sh := newShell(t)
	ctx := t.Context()
	unique := queue.JobOptions{UniqueID: "u", Delay: time.Hour}
	var deadID, waitingID, delayedID, uniqueID string
	sh.inStore("data", store.Durability{}, func(s *store.Store) {
		sh.addCustomers(s, 4)
		must(sh.customers(s).Remove(ctx, 4))
		must(sh.customers(s).Expire(ctx, 2, time.Hour))
		require.NoError(t, types.NewString[string](s, "plain").Set(ctx, "v"))

		mail := queue.New[string](s, "mail", queue.Options{})
		deadID = must(mail.Add(ctx, "dead"))
		sh.runOneJob(mail, queue.Permanent(errors.New("bounced")))
		waitingID = must(mail.Add(ctx, "waiting"))
		delayedID = must(mail.AddAfter(ctx, "delayed", time.Hour))
		uniqueID = must(mail.AddWith(ctx, "unique", unique))
	})
	before := sh.files("data")

	for _, format := range []string{"backup", "rdb", "jsonl", "json.gz"} {
		sh.ok("convert data direct." + format + " --prefix {shop}:")
		sh.ok("convert data old." + format)
		sh.ok("convert old." + format + " new.backup -prefix ={shop}:")
		sh.ok("diff new.backup direct." + format)
		sh.ok("restore new.backup " + format)
		sh.ok("verify " + format)
		for key := range strings.Lines(sh.ok("keys " + format)) {
			require.Regexp(t, `^(plain\n|\{shop\}:)`, key)
		}

		sh.inStore(format, store.Durability{}, func(s *store.Store) {
			o := table.Options[customer]{Prefix: "{shop}:"}
			customers := must(table.OpenWith[int](ctx, s, "customers", o, byEmail, byCity))
			require.EqualValues(t, 2, must(customers.Count(ctx, byCity.Prefix("C1"))))
			require.ErrorAs(t, customers.Insert(ctx, 9, customer{Email: "c1@x"}), new(*table.DuplicateError))
			require.Equal(t, 5, must(customers.Add(ctx, func(int) customer { return customer{} })))
			_, expires, err := customers.TTL(ctx, 2)
			require.NoError(t, err)
			require.True(t, expires)

			mail := queue.New[string](s, "mail", queue.Options{Prefix: "{shop}:"})
			id, _ := mail.AddWith(ctx, "again", unique)
			require.Equal(t, uniqueID, id)
			require.True(t, must(mail.Cancel(ctx, delayedID)))
			require.Equal(t, waitingID, sh.runOneJob(mail, nil).ID)
			require.True(t, must(mail.Requeue(ctx, deadID)))
			require.Equal(t, "dead", sh.runOneJob(mail, nil).Value)
		})
	}
	require.Equal(t, before, sh.files("data"))
}

func TestConvertPrefixFlag(t *testing.T) {
	sh := newShell(t)
	sh.inStore("data", store.Durability{}, func(s *store.Store) {
		must(queue.New[string](s, "q", queue.Options{Prefix: "a:"}).Add(t.Context(), "a"))
		must(queue.New[string](s.Select(1), "q", queue.Options{Prefix: "c:"}).Add(t.Context(), "c"))
		require.NoError(t, queue.New[string](s, "q", queue.Options{Prefix: "b:"}).Pause(t.Context()))
		must(queue.New[string](s, "q", queue.Options{}).Add(t.Context(), "none"))
	})
	keysOf := func(name string) string { return sh.ok("keys "+name) + sh.ok("keys --db 1 "+name) }

	const ready, paused = "queue:{q}:ready\n", "queue:{q}:paused\n"
	for flags, want := range map[string]string{
		"--prefix c:=a:":                     "a:" + ready + "b:" + paused + ready + "a:" + ready,
		"--prefix a:=b: --prefix b:=a:":      "a:" + paused + "b:" + ready + ready + "c:" + ready,
		"--prefix a:= --prefix '=x,y=z '":    "b:" + paused + ready + "x,y=z " + ready + "c:" + ready,
		"--prefix a:=b: --match [ac]:*ready": "b:" + ready + "c:" + ready,
	} {
		for _, name := range []string{"out.rdb", "out.jsonl", "out.backup"} {
			sh.ok("convert data " + name + " " + flags)
			require.Equal(t, want, keysOf(name), flags)
		}
	}

	before := sh.files(".")
	for _, tt := range []struct {
		flags string
		code  int
		want  string
	}{
		{"--prefix a:", exitNo, `keys "a:queue:{q}:ready" and "queue:{q}:ready" of database 0 collide`},
		{"--prefix x: --prefix a:=x:", exitNo, `keys "a:queue:{q}:ready" and "queue:{q}:ready"`},
		{"--prefix b:", exitNo, `keys "b:queue:{q}:paused" and "queue:{q}:ready"`},
		{"--prefix a=x", exitNo, `prefix "a", nothing written; the selected data has the prefixes ["" "a:" "b:" "c:"]`},
		{"--prefix x --prefix =y", exitUsage, `the old prefix "" is given twice`},
		{"--prefix ''", exitUsage, "is empty"},
	} {
		sh.requireOutput(tt.code, "convert data out.rdb "+tt.flags, tt.want)
	}
	require.Equal(t, before, sh.files("."))
}
