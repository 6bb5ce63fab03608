//go:build !race && !invariants

package bench

import (
	"bufio"
	"debug/elf"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/puzpuzpuz/xsync/v4"
	"github.com/stretchr/testify/require"
	"golang.org/x/arch/x86/x86asm"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
)

// This file counts the cache lines that would move between CPUs. Two threads make the same call while another
// process single-steps them with ptrace and records their memory accesses. A line that one thread writes and the
// other accesses is contended when they run concurrently. Thread-private and read-only lines are not.

// lineCalls returns the calls to trace for each implementation.
func lineCalls() (calls []lineCall) {
	const value = "val:000000000001"
	keys := [2]string{"key:000000000001", "key:000000000002"} // in different stripes
	enter := func(name string, m readMap) {
		for _, k := range keys {
			m.set(k, value)
		}
		calls = append(calls,
			lineCall{name, "get", func(int) { m.get(keys[0]) }},
			lineCall{name, "set", func(int) { m.set(keys[0], value) }},
			lineCall{name, "set, keys of their own", func(thread int) { m.set(keys[thread], value) }})
	}
	enter(reside, resideStrings{store.New(store.Options{})})
	enter("Reside, a cache", resideStrings{store.New(store.Options{MaxMemory: 1 << 40, Eviction: store.AllKeysTinyLFU})})
	if !testenv.Long(true, false) { // the peers' counts are only logged, and single-stepping is slow
		return calls
	}
	enter(manyMap, mapStrings{newMaps[string](shardCount, withCopy)})
	enter(xsyncV4, xsyncStrings{xsync.NewMap[string, string](), withCopy})
	enter(otterV2, newOtterCache(1<<20, withCopy))
	return calls
}

type lineCall struct {
	impl, name string
	do         func(thread int)
}

const lineTurns = 3 // the minimum counts, because a call occasionally allocates or reads the clock

// TestLineCalls is the body of the traced child process.
func TestLineCalls(t *testing.T) {
	if os.Getenv("RESIDE_LINES") == "" {
		t.Skip("runs only as a child process of TestNoCacheLineContention")
	}
	calls := lineCalls()
	over := make(chan struct{}) // keeps both goroutines alive, so that they do not share a stack
	defer close(over)
	for thread := range 2 {
		ended := make(chan struct{})
		go func() {
			defer func() {
				close(ended)
				<-over
			}()
			runtime.LockOSThread()
			for _, c := range calls {
				for range 2000 {
					c.do(thread)
				}
			}
			fmt.Println("thread", syscall.Gettid())
			_, _ = os.Stdin.Read(make([]byte, 1))
			syscall.Getppid()
			for _, c := range calls {
				for range lineTurns {
					c.do(thread)
					syscall.Getppid()
				}
			}
		}()
		<-ended
	}
}

// touched maps each cache line that a call accessed to whether the call wrote to it.
type touched map[uint64]bool

// tracer traces one thread with ptrace.
type tracer struct {
	tid  int
	regs syscall.PtraceRegs
	*program
}

// program is the machine code of the test binary, which both processes run.
type program struct {
	text  []byte
	start uint64 // address of text
}

func openProgram(path string) *program {
	f, err := elf.Open(path)
	check(err)
	text := f.Section(".text")
	code, err := text.Data()
	check(err)
	return &program{code, text.Addr}
}

// inRuntime reports whether the instruction at the given address belongs to the Go runtime. Such accesses are
// ignored, because the runtime allocates from per-P caches.
func inRuntime(at uint64) bool {
	f := runtime.FuncForPC(uintptr(at))
	return f != nil && strings.HasPrefix(f.Name(), "runtime.")
}

func (tr *tracer) wait() {
	var ws syscall.WaitStatus
	_, err := syscall.Wait4(tr.tid, &ws, syscall.WALL, nil)
	check(err)
	must(!ws.Exited())
	check(syscall.PtraceGetRegs(tr.tid, &tr.regs))
}

// toMark resumes the thread until its next getppid system call returns. These calls mark the boundaries between
// traced calls.
func (tr *tracer) toMark() {
	for in := false; ; {
		check(syscall.PtraceSyscall(tr.tid, 0))
		if tr.wait(); tr.regs.Orig_rax == syscall.SYS_GETPPID {
			if in {
				return
			}
			in = true
		}
	}
}

// call single-steps the thread to the next getppid marker and returns the cache lines it accessed.
func (tr *tracer) call() touched {
	lines, stack := touched{}, tr.regs.Rsp
	for {
		if tr.regs.Rsp-stack+1<<15 < 1<<16 && !inRuntime(tr.regs.Rip) { // skip code on the system stack too
			tr.recordAccess(lines)
		}
		if tr.regs.Rax == syscall.SYS_GETPPID && tr.atSyscall() {
			tr.toMark()
			return lines
		}
		check(syscall.PtraceSingleStep(tr.tid))
		tr.wait()
	}
}

func (tr *tracer) atSyscall() bool {
	at := tr.regs.Rip - tr.start
	return at+1 < uint64(len(tr.text)) && tr.text[at] == 0x0f && tr.text[at+1] == 0x05
}

// recordAccess adds the cache lines that the next instruction accesses to lines.
func (tr *tracer) recordAccess(lines touched) {
	at := tr.regs.Rip - tr.start
	if at >= uint64(len(tr.text)) {
		return
	}
	inst, err := x86asm.Decode(tr.text[at:], 64)
	if err != nil || inst.Op == x86asm.LEA || inst.Op == x86asm.NOP {
		return
	}
	for i, arg := range inst.Args {
		m, ok := arg.(x86asm.Mem)
		if !ok || m.Segment == x86asm.FS {
			continue
		}
		addr := tr.value(m.Base, inst.Len) + tr.value(m.Index, 0)*uint64(m.Scale) + uint64(m.Disp)
		writes := i == 0 && !slices.Contains([]x86asm.Op{x86asm.CMP, x86asm.TEST, x86asm.BT, x86asm.CALL, x86asm.JMP, x86asm.PUSH, x86asm.PREFETCHNTA, x86asm.PREFETCHT0}, inst.Op) || inst.Op == x86asm.XCHG
		lines[addr/64] = lines[addr/64] || writes
	}
}

func (tr *tracer) value(r x86asm.Reg, next int) uint64 {
	g := &tr.regs
	if r == x86asm.RIP {
		return g.Rip + uint64(next)
	}
	all := []uint64{g.Rax, g.Rcx, g.Rdx, g.Rbx, g.Rsp, g.Rbp, g.Rsi, g.Rdi, g.R8, g.R9, g.R10, g.R11, g.R12, g.R13, g.R14, g.R15}
	if i := int(r) - int(x86asm.RAX); r != 0 && i >= 0 && i < len(all) {
		return all[i]
	}
	return 0
}

// countContended returns the number of cache lines that both calls access and at least one writes.
func countContended(a, b touched) (n int) {
	for line, writes := range a {
		if other, both := b[line]; both && (writes || other) {
			n++
		}
	}
	return n
}

// countLines traces both threads and returns the number of contended cache lines for each call.
func countLines(t testing.TB, calls int) []int {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	child := exec.Command(os.Args[0], "-test.run", "^TestLineCalls$", "-test.v")
	child.Env = append(os.Environ(), "RESIDE_LINES=1", "GODEBUG=asyncpreemptoff=1", "GOGC=off")
	in, err := child.StdinPipe()
	require.NoError(t, err)
	out, err := child.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, child.Start())
	defer func() { _ = child.Process.Kill(); _ = child.Wait() }()

	code := openProgram(os.Args[0])
	seen := [2][]touched{}
	for i, lines := 0, bufio.NewScanner(out); i < 2; i++ {
		tr := tracer{program: code}
		for tr.tid == 0 && lines.Scan() {
			_, _ = fmt.Sscanf(lines.Text(), "thread %d", &tr.tid)
		}
		if err := syscall.PtraceAttach(tr.tid); err != nil {
			t.Skipf("ptrace is not permitted here: %v", err)
		}
		tr.wait()
		_, err = in.Write([]byte("x"))
		require.NoError(t, err)
		tr.toMark()
		for range calls {
			for range lineTurns {
				seen[i] = append(seen[i], tr.call())
			}
		}
		require.NoError(t, syscall.PtraceDetach(tr.tid))
	}
	counts := make([]int, calls)
	for c := range counts {
		var all []int
		for turn := c * lineTurns; turn < (c+1)*lineTurns; turn++ {
			all = append(all, countContended(seen[0][turn], seen[1][turn]))
		}
		counts[c] = slices.Min(all)
	}
	return counts
}

// TestNoCacheLineContention checks that threads that read the same key, or write different keys, contend for no
// cache line.
func TestNoCacheLineContention(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	calls := lineCalls()
	for i, n := range countLines(t, len(calls)) {
		t.Logf("%-16s %s: %d", calls[i].impl, calls[i].name, n)
		if strings.HasPrefix(calls[i].impl, reside) && calls[i].name != "set" {
			require.Zero(t, n, "%s, %s", calls[i].impl, calls[i].name)
		}
	}
}
