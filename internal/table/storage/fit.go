package storage

// This file limits the requests of the steps that handle a batch of records.
//
// The arguments that a record needs depend on its entries, on the unique indexes and on the stored data, so only a run
// of the step can tell their number. If there are too many, the step runs again on fewer records.

// maxRequestArguments is the number of arguments that the reads and writes of a batch may have. ElastiCache Serverless
// allows 3,999 in a request, which also has the script, its keys, and the names of its commands.
const maxRequestArguments = 3900

// argumentsPerRead is the number of arguments of a read in table.lua.
const argumentsPerRead = 5

// Fit returns how many of n items the step may handle, which is at least 1 unless n is 0. The result is less than n
// only on a server, outside a transaction. The caller must leave the other items to a later step.
func (tx *Tx) Fit(n int) int {
	if tx.maxItems > 0 {
		n = min(n, tx.maxItems)
	}
	tx.items = max(tx.items, n)
	return n
}

// shrink lowers the result of Fit if the last run of a step needs a request with too many arguments, and reports
// whether it did. failed tells whether that run has failed, so that its writes are not sent.
func (s *scriptSource) shrink(failed bool) bool {
	tx := s.tx
	if tx.items <= 1 {
		return false
	}
	writes := 0
	if !failed {
		writes = len(tx.removed) + len(tx.deleted) + 2*len(tx.added) + len(tx.pairs)
	}
	needsRequest := writes > 0 || s.guessed
	arguments := argumentsPerRead*len(s.used) + writes
	if !needsRequest || arguments <= maxRequestArguments {
		return false
	}

	tx.maxItems = max(tx.items*maxRequestArguments/arguments, 1)
	return true
}
