package history

import (
	"cmp"
	"fmt"
	"slices"
)

// A Version is a state of a key that holds a counter. The counter starts at 0, and each write adds 1.
type Version struct {
	Key string
	N   int64
}

// A Transaction is a committed transaction on counters.
type Transaction struct {
	Start, End    int64 // on one clock that never repeats a value
	Reads, Writes []Version
}

// CheckSerializable returns an error unless txs, which must be all the committed transactions, are strictly
// serializable. It looks for a cycle in their dependency graph (Adya: Weak Consistency, 1999).
func CheckSerializable(txs []Transaction) error {
	writers := map[Version]int{}
	for i, tx := range txs {
		for _, v := range tx.Writes {
			if _, ok := writers[v]; ok {
				return fmt.Errorf("lost update: two transactions wrote %v", v)
			}
			writers[v] = i
		}
	}
	g := realTimeOrder(txs)
	for i, tx := range txs {
		reads := slices.Clone(tx.Reads)
		for _, v := range tx.Writes {
			reads = append(reads, Version{v.Key, v.N - 1})
		}
		for _, v := range reads {
			if w, ok := writers[v]; ok {
				g.add(w, i)
			} else if v.N != 0 {
				return fmt.Errorf("dirty read: no committed transaction wrote %v", v)
			}
			if w, ok := writers[Version{v.Key, v.N + 1}]; ok {
				g.add(i, w)
			}
		}
	}
	if !g.acyclic() {
		return fmt.Errorf("not serializable: the dependencies of %d transactions have a cycle", len(txs))
	}
	return nil
}

// graph holds the successors of each node.
type graph [][]int

func (g graph) add(from, to int) {
	if from != to {
		g[from] = append(g[from], to)
	}
}

// realTimeOrder returns a graph whose first nodes are txs. It has a path from each transaction to those that start
// after its end. The paths lead through a chain of nodes for the ends, which keeps the size linear.
func realTimeOrder(txs []Transaction) graph {
	n := len(txs)
	g := make(graph, 2*n)
	byEnd := make([]int, n)
	for i := range byEnd {
		byEnd[i] = i
	}
	slices.SortFunc(byEnd, func(a, b int) int { return cmp.Compare(txs[a].End, txs[b].End) })
	for rank, i := range byEnd {
		g.add(i, n+rank)
		g.add(n+max(rank-1, 0), n+rank)
		ended, _ := slices.BinarySearchFunc(byEnd, txs[i].Start, func(j int, at int64) int {
			return cmp.Compare(txs[j].End, at)
		})
		if ended > 0 {
			g.add(n+ended-1, i)
		}
	}
	return g
}

// acyclic reports whether g has a topological order.
func (g graph) acyclic() bool {
	predecessors := make([]int, len(g))
	for _, to := range slices.Concat(g...) {
		predecessors[to]++
	}
	var order []int
	for i, n := range predecessors {
		if n == 0 {
			order = append(order, i)
		}
	}
	for i := 0; i < len(order); i++ {
		for _, to := range g[order[i]] {
			predecessors[to]--
			if predecessors[to] == 0 {
				order = append(order, to)
			}
		}
	}
	return len(order) == len(g)
}
