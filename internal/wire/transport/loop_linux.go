//go:build linux && !portable

package transport

import (
	"cmp"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// group is the state of Loops on systems with epoll.
type group struct {
	running sync.WaitGroup

	mu   sync.Mutex
	all  []*loop // nil for loops that are not running
	next int
}

// A loop polls its connections and serves the ready ones in order, in one goroutine at a time. If a command has to
// block, that goroutine hands the loop over to a new one and continues with that connection alone. If a command
// just takes too long, the watchdog hands the loop over.
type loop struct {
	group   *Loops
	index   int
	epoll   int
	file    *os.File // owns epoll
	maxStep time.Duration
	stop    [2]int // a pipe; closing its write end stops the loop

	sockets []*socket // indexed by file descriptor; guarded by group.mu
	open    int       // number of sockets; guarded by group.mu

	// These fields belong to the goroutine that runs the loop.
	events []syscall.EpollEvent
	ready  []*socket // the socket of each event; ready[cursor:] are not served yet
	cursor int
	again  [Last + 1][]*socket // sockets to serve again after the ready ones, indexed by Turn
	turns  []*socket           // the remaining sockets of the current turn
	spare  []*socket           // reusable memory for again

	// step is incremented before and after a connection is served, so it is odd in between. The goroutine that
	// advances it from an odd value owns the loop.
	step     atomic.Int64
	watched  atomic.Bool
	watch    *time.Timer // calls watchdog while watched is set
	lastStep int64       // step at the last call of watchdog
}

const (
	// maxEvents is the maximum number of events that one epoll_wait returns.
	maxEvents = 128
	// roundsPerYield is how many times a busy loop polls before it yields the processor to other goroutines.
	roundsPerYield = 16
)

// defaultLoops returns the default number of event loops.
func defaultLoops() int { return max(1, runtime.GOMAXPROCS(0)/2) }

// filesOfLoops returns the number of file descriptors that the event loops use: an epoll instance and a pipe each.
func filesOfLoops() int64 { return 3 * int64(defaultLoops()) }

// join assigns s to the next loop in round-robin order, and starts that loop if necessary.
func (g *Loops) join(s *socket) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.all == nil {
		g.all = make([]*loop, cmp.Or(g.MaxLoops, defaultLoops()))
	}
	g.next = (g.next + 1) % len(g.all)
	if g.all[g.next] == nil {
		l, err := newLoop(g, g.next)
		if err != nil {
			return err
		}
		g.all[g.next] = l
		g.running.Add(1)
		go l.run()
	}
	return g.all[g.next].add(s)
}

func (g *group) wait() { g.running.Wait() }

func newLoop(g *Loops, index int) (*loop, error) {
	epoll, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return nil, err
	}
	if g.Park {
		_ = syscall.SetNonblock(epoll, true) // makes NewFile register it with Go's network poller
	}
	l := &loop{
		group:   g,
		index:   index,
		epoll:   epoll,
		file:    os.NewFile(uintptr(epoll), "epoll"),
		maxStep: cmp.Or(g.MaxStep, defaultMaxStep),
		events:  make([]syscall.EpollEvent, maxEvents),
	}
	if err := syscall.Pipe2(l.stop[:], syscall.O_CLOEXEC|syscall.O_NONBLOCK); err != nil {
		_ = l.file.Close()
		return nil, err
	}
	_ = l.listen(syscall.EPOLL_CTL_ADD, l.stop[0], syscall.EPOLLIN)
	l.watch = time.AfterFunc(time.Hour, l.watchdog)
	l.watch.Stop()
	return l, nil
}

func (l *loop) listen(op, fd int, events uint32) error {
	return syscall.EpollCtl(l.epoll, op, fd, &syscall.EpollEvent{Events: events, Fd: int32(fd)})
}

// add starts polling s. l.group.mu must be held.
func (l *loop) add(s *socket) error {
	s.loop = l
	if more := s.fd + 1 - len(l.sockets); more > 0 {
		l.sockets = append(l.sockets, make([]*socket, more)...)
	}
	l.sockets[s.fd] = s
	l.open++
	return l.listen(syscall.EPOLL_CTL_ADD, s.fd, listenIn)
}

// drop stops polling fd, which is about to be closed. The loop exits if no sockets remain.
func (l *loop) drop(fd int) {
	// Closing removes the descriptor from epoll only if no copy of it is open, as in a child process.
	_ = l.listen(syscall.EPOLL_CTL_DEL, fd, 0)
	l.group.mu.Lock()
	defer l.group.mu.Unlock()
	l.sockets[fd] = nil
	l.open--
	if l.open == 0 {
		l.group.all[l.index] = nil
		_ = syscall.Close(l.stop[1])
	}
}

// run polls and serves ready connections until the loop exits or is handed over to another goroutine.
func (l *loop) run() {
	for round := 1; ; round++ {
		for l.cursor < len(l.ready) {
			s := l.ready[l.cursor]
			events := l.events[l.cursor].Events
			l.ready[l.cursor] = nil // allow the socket to be garbage collected
			l.cursor++
			if s != nil && s.wake(events) && !l.serve(s) {
				return
			}
		}
		if !l.serveTurns() || !l.serveAgain(Soon) || !l.serveAgain(Last) {
			return
		}
		if round%roundsPerYield == 0 {
			runtime.Gosched()
		}
		if !l.poll() {
			l.end()
			return
		}
	}
}

// serve serves s. It reports false if the loop was handed over to another goroutine in the meantime.
func (l *loop) serve(s *socket) bool {
	n := l.step.Load() + 1
	l.step.Store(n)
	if !l.watched.Load() && l.watched.CompareAndSwap(false, true) {
		l.watch.Reset(l.maxStep)
	}
	turn := s.serve(loopStep{at: l, number: n})
	has := l.step.CompareAndSwap(n, n+1)
	if turn != Idle {
		if !has {
			s.serve(loopStep{})
		} else {
			l.again[turn] = append(l.again[turn], s)
		}
	}
	return has
}

// serveAgain serves the connections that asked to be served again in the given phase of the loop's iteration, Soon
// or Last. In the Last phase, the first connection may block on behalf of all of them, for example on an fsync. It
// reports false if the loop was handed over to another goroutine.
func (l *loop) serveAgain(turn Turn) bool {
	sockets := l.again[turn]
	if len(sockets) == 0 {
		return true
	}
	l.turns = sockets
	l.again[turn] = l.spare[:0]
	l.spare = nil
	if !l.serveTurns() {
		return false
	}
	l.spare = sockets[:0]
	return true
}

// serveTurns serves the connections in l.turns, the queue of those that asked to be served again. The queue may
// include connections that the loop's previous goroutine did not get to before it handed the loop over. serveTurns
// reports false if the loop was handed over to another goroutine during the call.
func (l *loop) serveTurns() bool {
	for len(l.turns) > 0 {
		s := l.turns[0]
		l.turns[0] = nil // allow the socket to be garbage collected
		l.turns = l.turns[1:]
		if !l.serve(s) {
			return false
		}
	}
	return true
}

// serveAlone serves each of the sockets in its own goroutine.
func serveAlone(sockets []*socket) {
	for _, s := range sockets {
		go s.serve(loopStep{})
	}
}

// handOver starts a new goroutine to run the loop, because the current goroutine is blocked, or about to block, in
// a call of l.serve. The parameter step identifies that call: it is the value of the counter l.step while the call
// runs. If the counter has moved on, the call has already ended or the loop was already handed over, so handOver
// does nothing.
func (l *loop) handOver(step int64) {
	if l.step.CompareAndSwap(step, step+1) {
		go l.run()
	}
}

// watchdog hands the loop over to a new goroutine if it has been serving the same connection since the previous
// check. It reschedules itself while the loop is active.
func (l *loop) watchdog() {
	n := l.step.Load()
	if n == l.lastStep {
		if n%2 == 1 {
			l.handOver(n)
		}
		l.watched.Store(false)
		if l.step.Load() == n || !l.watched.CompareAndSwap(false, true) {
			return
		}
	}
	l.lastStep = n
	l.watch.Reset(l.maxStep)
}

// poll waits for events and fills l.ready. It reports false if the loop has no sockets left and must exit.
func (l *loop) poll() bool {
	n := l.awaitEvents()
	l.group.mu.Lock()
	defer l.group.mu.Unlock()
	l.ready = l.ready[:0]
	l.cursor = 0
	for _, e := range l.events[:n] {
		var s *socket
		if int(e.Fd) < len(l.sockets) {
			s = l.sockets[e.Fd]
		}
		l.ready = append(l.ready, s)
	}
	return l.open > 0
}

// awaitEvents fills l.events and returns their number. It waits for one, unless a connection waits to be served again.
func (l *loop) awaitEvents() int {
	if len(l.again[Soon])+len(l.again[Last]) > 0 {
		return l.wait(syscall.RawSyscall6, 0)
	}
	if l.group.Park {
		if n := l.park(); n > 0 {
			return n
		}
	}

	// Try a raw non-blocking call first, so that a busy loop bypasses the Go scheduler.
	n := l.wait(syscall.RawSyscall6, 0)
	for n == 0 {
		n = l.wait(syscall.Syscall6, -1)
	}
	return n
}

// park waits for events in Go's network poller, and returns their number. It returns 0 if the system cannot poll an
// epoll instance.
func (l *loop) park() (n int) {
	raw, _ := l.file.SyscallConn() // fails only for a nil file
	_ = raw.Read(func(uintptr) bool {
		n = l.wait(syscall.RawSyscall6, 0)
		return n > 0
	})
	return n
}

// wait calls epoll_pwait and returns the number of events. The parameter call is the function that makes the system
// call. The timeout is in milliseconds; -1 means none.
func (l *loop) wait(call func(trap, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2 uintptr, err syscall.Errno), millis int) int {
	n, _, err := call(syscall.SYS_EPOLL_PWAIT, uintptr(l.epoll), uintptr(unsafe.Pointer(&l.events[0])), uintptr(len(l.events)), uintptr(millis), 0, 0)
	if err != 0 {
		return 0 // interrupted
	}
	return int(n)
}

// end closes the loop's file descriptors, and gives any deferred connections their own goroutines.
func (l *loop) end() {
	serveAlone(l.again[Soon])
	serveAlone(l.again[Last])
	l.watch.Stop()
	_ = l.file.Close()
	_ = syscall.Close(l.stop[0])
	l.group.running.Done()
}
