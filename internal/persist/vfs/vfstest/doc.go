// Package vfstest provides file systems for tests. Mem is an in-memory directory that can simulate crashes, and Faults
// wraps any directory to make its operations fail or block. The tests of package vfs compare both with a real directory.
//
// # Simulated power failures
//
// Mem.Crash returns a possible state of the directory after a power failure. Durable data is intact. The fate of
// other data is random, and reproducible from the seed:
//
//	synced     ▓▓▓▓▓▓▓▓▓▓▓▓
//	written    ▓▓▓▓▓▓▓▓▓▓▓▓░░░░░░░░░░░░
//
//	found      ▓▓▓▓▓▓▓▓▓▓▓▓               nothing since the sync
//	           ▓▓▓▓▓▓▓▓▓▓▓▓░░░░░░░░░░░░   everything
//	           ▓▓▓▓▓▓▓▓▓▓▓▓░░░░░          torn at any byte
//	           ▓▓▓▓▓▓▓▓▓▓▓▓░░00░??░░0     blocks of zeros, old data or garbage
//
// A truncated file may have its old bytes again. Each creation, removal and rename may or may not have happened,
// independently, and a renamed file may have both names. Changes made before a failed Sync remain at risk even
// after later Syncs.
//
// Mem.Kill simulates a crash of only the process, which preserves all written data.
//
// # Testing power failures
//
//	rng := rand.New(rand.NewPCG(seed, 0))      // print the seed on failure
//	m := vfstest.NewMem()
//	... use m, record what was acknowledged ...
//	after := m.Crash(rng)                      // remaining users of m get ErrCrashed
//	... open after, compare ...
//
// m.Clone().Crash(rng) simulates a power failure without affecting m. Use it to try many outcomes of one moment, or
// every moment of a run. Writes acknowledged before the Clone must be in the result.
//
// # Testing a failure of each operation
//
//	for n := 1; ; n++ {
//		m := vfstest.NewMem()
//		faults := vfstest.NewFaults(m)
//		faults.Inject(vfstest.FailAt(n, syscall.EIO))
//		... run the scenario on faults ...
//		... check its results, m, and m.Crash(rng) ...
//		if faults.Calls() < n {
//			break // no operation failed
//		}
//	}
//
// FailFrom simulates a disk that stays broken until Inject(nil). Fail fails all operations of some kinds, a
// *ShortError causes a short write, and Mem.SetLimit fills the disk. For anything else, write a Fault function. It
// can match a file name, fail at random, Clone the directory at call n, or sleep in a testing/synctest bubble. A
// Gate blocks operations until the test releases them.
package vfstest
