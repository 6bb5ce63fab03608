package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/urfave/cli/v3"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/store/cluster"
)

func (a *app) status() *cli.Command {
	var ready bool
	return a.admin("status", "show the nodes, shards and problems of the cluster", func(_ context.Context, s *session) error {
		if err := a.Print(status(s.status)); err != nil {
			return err
		}

		leaderless := slices.ContainsFunc(s.status.Shards, func(s cluster.ShardStatus) bool { return s.Leader == "" })
		switch {
		case ready && !s.status.Ready:
			return console.AnswerError("the node is not ready")
		case !ready && len(s.status.Problems) > 0:
			return console.AnswerError("the cluster has problems")
		case !ready && leaderless:
			return console.AnswerError("a shard has no leader at the moment")
		}
		return nil
	}, &cli.BoolFlag{Name: "ready", Usage: "fail only if the node is not ready, for a readiness probe", Destination: &ready})
}

type status cluster.Status

func (s status) String() string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "cluster %s, seen from node %s (ready: %t)\n", cmp.Or(s.Cluster, "-"), s.Self, s.Ready)

	fmt.Fprintln(w, "\nNODE\tADDRESS\tSTATE\tDISK\tCOPIES\tLEADS\tKEYS\tMEMORY\tMAX-LEVEL\tVERSION")
	for _, n := range s.Nodes {
		if n.Addr == "" { // it has never reported
			fmt.Fprintf(w, "%s\t-\t%s\t-\t%d\t-\t-\t-\t-\t-\n", n.ID, n.State, n.Copies)
			continue
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%t\t%d\t%d\t%d\t%.1f MiB\t%s\t%s\n",
			n.ID, n.Addr, n.State, n.Durable, n.Copies, n.Leads, n.Keys, float64(n.Memory)/(1<<20),
			level(n.MaxFeatureLevel), cmp.Or(n.Version, "-"))
	}

	fmt.Fprintln(w, "\nSHARD\tSLOTS\tLEADER\tTERM\tKEYS\tLEVEL\tMEMBERS")
	for i, shard := range s.Shards {
		fmt.Fprintf(w, "%d\t%d-%d\t%s\t%d\t%d\t%s\t%s\n",
			i, shard.FirstSlot, shard.LastSlot, cmp.Or(shard.Leader, "-"), shard.Term, shard.Keys,
			level(shard.FeatureLevel), members(shard))
	}
	_ = w.Flush() // a strings.Builder does not fail

	for _, problem := range s.Problems {
		text.WriteString("\nproblem: " + problem)
	}
	return strings.TrimSpace(text.String())
}

// level formats a feature level, which is 0 if it is unknown.
func level(n int) string {
	if n == 0 {
		return "-"
	}
	return strconv.Itoa(n)
}

func members(s cluster.ShardStatus) string {
	list := make([]string, len(s.Members))
	for i, m := range s.Members {
		list[i] = m.Node
		if m.Node == s.MovingTo {
			list[i] += " (incoming)"
		} else if !m.Voter {
			list[i] += " (learner)"
		}
		if !m.CaughtUp && s.Leader != "" {
			list[i] += fmt.Sprintf(" (lag %d)", m.Lag)
		}
	}
	return strings.Join(list, ", ")
}
