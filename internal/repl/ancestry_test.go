package repl

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	before  = signature{Node: 1, Epoch: 1}.newID()
	current = signature{Node: 1, Epoch: 1}.newID()
	unsaved = signature{Node: 1, Epoch: 1}.newID()
	foreign = signature{Node: 2, Epoch: 1}.newID()
)

// restarted returns the ancestry of a primary that restarted at offset 100. If change is not nil, it modifies the
// result.
func restarted(change func(*Ancestry)) Ancestry {
	a := Ancestry{ID: current, Offset: 5000, Suspect: true, Former: []formerID{{ID: before, End: 100, Restart: true}}}
	if change != nil {
		change(&a)
	}
	return a
}

func TestAncestryLost(t *testing.T) {
	empty := func(a *Ancestry) { a.Empty, a.Former = true, nil }
	confirmedEarlier := func(a *Ancestry) { a.Confirmed = true }
	for _, c := range []struct {
		name  string
		node  func(*Ancestry)
		claim Write
		lost  bool
	}{
		{"restart with the last write", nil, Write{before, 100}, false},
		{"replica that lags", nil, Write{before, 40}, false},
		{"write since the restart", nil, Write{current, 5000}, false},
		{"lost tail, though the node's offset is larger by now", nil, Write{before, 101}, true},
		{"lost tail, and the backlog has expired", func(a *Ancestry) { a.Former[0].End, a.Former[0].Last = noOffset, 100 }, Write{before, 101}, true},
		{"nothing lost, and the backlog has expired", func(a *Ancestry) { a.Former[0].End, a.Former[0].Last = noOffset, 100 }, Write{before, 100}, false},
		{"lost tail, confirmed", func(a *Ancestry) { a.Suspect = false }, Write{before, 101}, false},
		{"history ended by a promotion", func(a *Ancestry) { a.Former[0].Restart = false }, Write{before, 101}, false},
		{"empty start", empty, Write{foreign, 14}, true},
		{"empty start, and the replica has only a snapshot", empty, Write{foreign, 0}, true},
		{"empty start, and the node's own snapshot", empty, Write{current, 0}, false},
		{"empty start long ago", func(a *Ancestry) { a.Empty, a.Floor = true, 900 }, Write{unsaved, 900}, false},
		{"start from the snapshot that the replica has", nil, Write{foreign, 0}, false},
		{"start from a snapshot older than the stream", func(a *Ancestry) { a.Former = nil }, Write{foreign, 14}, true},
		{"history forgotten after many restarts", func(a *Ancestry) { a.Floor = 90 }, Write{unsaved, 90}, false},
		{"history begun after the last snapshot", func(a *Ancestry) { a.Floor = 90 }, Write{unsaved, 130}, true},
		{"history given up before the restart", confirmedEarlier, Write{foreign, 9000}, false},
		{"own history given up before the restart", confirmedEarlier, Write{signature{Node: 1}.newID(), 9000}, false},
		{"unsaved history after a saved promotion", confirmedEarlier, Write{unsaved, 130}, true},
		{"unsaved promotion", confirmedEarlier, Write{signature{Node: 1, Epoch: 2}.newID(), 130}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := restarted(c.node)
			require.Equal(t, c.lost, a.lost(c.claim))
			sent, ok := ParseAncestry(a.String())
			require.True(t, ok)
			require.Equal(t, c.lost, sent.lost(c.claim), "a parsed ancestry must give the same result as the original")
		})
	}
}

func TestRequestClaim(t *testing.T) {
	store := Request{Peer: Peer{Name: "n", Claim: &Write{before, 7}}, ID: before, Offset: 21}
	pointed := Request{Peer: Peer{Name: "n"}, ID: before, Offset: 21}
	redis := Request{ID: before, Offset: 21}
	backup := Request{Peer: Peer{RDBOnly: true}, ID: before, Offset: 21}
	for mode, want := range map[GuardMode][5]int64{GuardOff: {}, GuardStores: {7}, GuardAll: {7, 0, 21}} {
		var got [5]int64
		for i, q := range []Request{store, pointed, redis, backup, {ID: "?", Offset: -2}} {
			if w, ok := q.claim(mode); ok {
				got[i] = w.Offset
			}
		}
		require.Equal(t, want, got, "mode %d", mode)
	}
}

func TestRiskOf(t *testing.T) {
	for _, c := range []struct {
		name  string
		own   replIDs
		empty bool
		want  risk
	}{
		{"backlog too short", replIDs{ID: current, Wrote: Write{current, 200}}, false, harmless},
		{"former history", replIDs{ID: before, Wrote: Write{before, 100}}, false, harmless},
		{"last write of an older history", replIDs{ID: current, Wrote: Write{foreign, 7}}, false, harmless},
		{"primary rolled back", replIDs{ID: before, Wrote: Write{before, 101}}, false, diverged},
		{"primary rolled back in the same history", replIDs{ID: current, Wrote: Write{current, 5001}}, false, diverged},
		{"promoted by mistake", replIDs{ID: foreign, Wrote: Write{foreign, 300}, Former: []formerID{{ID: current}}}, false, diverged},
		{"writes after a start as a primary", replIDs{ID: current, Wrote: Write{unsaved, 300}, Strayed: true}, false, diverged},
		{"writes after the stream ended", replIDs{ID: foreign, Wrote: Write{before, 50}, Former: []formerID{{ID: before}}, Idle: true}, false, diverged},
		{"other group", replIDs{ID: foreign, Wrote: Write{foreign, 7}}, false, unrelated},
		{"never replicated", replIDs{ID: foreign, Idle: true}, false, unrelated},
		{"empty primary of the same history", replIDs{ID: current, Wrote: Write{current, 200}}, true, unrelated},
	} {
		require.Equal(t, c.want, riskOf(c.own, restarted(nil), c.empty), c.name)
	}
}

func TestParseAncestryRejects(t *testing.T) {
	good := restarted(nil).String()
	for _, s := range []string{"", ",,,", good + ",", good + ",a:1", strings.Replace(good, ":5000", ":-1", 1), good + strings.Repeat(","+before+":1", maxFormerIDs)} {
		_, ok := ParseAncestry(s)
		require.False(t, ok, s)
	}
}
