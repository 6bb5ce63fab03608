// Peer uses a lock, a rate limit or a queue on a Redis server, and prints its results. The tests of this directory run
// it together with a copy that .ci/promises has compiled against the newest release, whose arguments and output it
// must therefore keep.
//
// Usage:
//
//	peer ADDRESS TASK NAME
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/limiter"
	"github.com/residedb/reside/types/lock"
	"github.com/residedb/reside/types/queue"
)

const (
	peers    = 4  // the number of processes that run a task with rounds
	rounds   = 10 // each begins when all processes are ready
	perRound = 10 // the number of calls by each process
	jobs     = 50 // added by each process
)

var (
	quota = limiter.Limit{Rate: 250, Per: 40 * 365 * 24 * time.Hour} // refills no token during a test
	pace  = limiter.Limit{Rate: 200, Burst: 5}
)

// A peer holds the arguments of a task.
type peer struct {
	store *store.Store
	name  string // of the lock, limit or queue
}

func main() {
	tasks := map[string]func(peer, context.Context) error{
		"lock": inRounds(peer.lock), "allow": inRounds(peer.allow), "wait": inRounds(peer.wait),
		"add": peer.add, "work": peer.work, "requeue": peer.requeue,
	}
	if len(os.Args) != 4 || tasks[os.Args[2]] == nil {
		log.Fatal("usage: peer ADDRESS TASK NAME")
	}
	s := remote.New(remote.Options{Addresses: os.Args[1:2]})
	if err := errors.Join(tasks[os.Args[2]](peer{s, os.Args[3]}, context.Background()), s.Close()); err != nil {
		log.Fatal(err)
	}
}

// inRounds returns a task that makes concurrent calls of f, in step with the other processes.
func inRounds(f func(p peer, ctx context.Context, call int) error) func(peer, context.Context) error {
	return func(p peer, ctx context.Context) error {
		ready := types.NewCounter(p.store, p.name+":ready")
		for round := range int64(rounds) {
			n, err := ready.Add(ctx, 1)
			for err == nil && n < (round+1)*peers {
				n, err = ready.Add(ctx, 0)
				time.Sleep(time.Millisecond)
			}
			results := make(chan error)
			for call := range perRound {
				go func() { results <- f(p, ctx, call) }()
			}
			for range perRound {
				err = errors.Join(err, <-results)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
}

// lock appends its token to a list twice while it holds the lock.
func (p peer) lock(ctx context.Context, _ int) error {
	lease, err := lock.New(p.store, p.name, lock.Options{}).Wait(ctx)
	for i := 0; i < 2 && err == nil; i++ {
		_, err = types.NewList[int64](p.store, p.name+":tokens").PushBack(ctx, lease.Token())
	}
	return errors.Join(err, lease.Release(ctx))
}

// allow prints a line if it gets a token.
func (p peer) allow(ctx context.Context, _ int) error {
	l, err := limiter.New(p.store, "rate:", quota)
	if err != nil {
		return err
	}
	r, err := l.Allow(ctx, p.name)
	if r.Allowed {
		fmt.Println("admitted")
	}
	return err
}

// wait prints a line when it gets a token. Every other call is canceled soon.
func (p peer) wait(ctx context.Context, call int) error {
	l, err := limiter.New(p.store, "rate:", pace)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if call%2 == 1 {
		time.AfterFunc(time.Duration(5*call)*time.Millisecond, cancel)
	}
	if err = l.Wait(ctx, p.name); err == nil {
		fmt.Println("admitted")
	} else if ctx.Err() == nil {
		return err
	}
	return nil
}

// A job says how its handler behaves.
type job struct{ Kind string }

var kinds = []string{"plain", "delayed", "retried", "failing", "rejected"}

func (p peer) queue() *queue.Queue[job] {
	backoff := func(int) time.Duration { return 10 * time.Millisecond }
	return queue.New[job](p.store, p.name, queue.Options{MaxAttempts: 3, Backoff: backoff})
}

// add adds jobs of each kind, and prints their IDs and kinds.
func (p peer) add(ctx context.Context) error {
	for i := range jobs {
		j := job{kinds[i%len(kinds)]}
		var delay time.Duration
		if j.Kind == "delayed" {
			delay = 200 * time.Millisecond
		}
		id, err := p.queue().AddAfter(ctx, j, delay)
		if err != nil {
			return err
		}
		fmt.Println(id, j.Kind)
	}
	return nil
}

// work prints the ID, kind and attempt of each job that it runs, until only dead letters are left.
func (p peer) work(ctx context.Context) error {
	q := p.queue()
	ctx, stop := context.WithCancel(ctx)
	go func() {
		for busy := true; busy; {
			stats, err := q.Stats(ctx)
			busy = err == nil && stats.Ready+stats.Running+stats.Delayed > 0
			time.Sleep(10 * time.Millisecond)
		}
		stop()
	}()
	err := q.Run(ctx, 2, func(_ context.Context, j queue.Job[job]) error {
		fmt.Println(j.ID, j.Value.Kind, j.Attempt)
		switch kind := j.Value.Kind; {
		case kind == "rejected":
			return queue.Permanent(errors.New(kind))
		case kind == "failing", kind == "retried" && j.Attempt == 1:
			return errors.New(kind)
		}
		return nil
	})
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// requeue requeues the dead letters, and prints the ID and the error of each.
func (p peer) requeue(ctx context.Context) error {
	q := p.queue()
	for letter, err := range q.Dead(ctx) {
		if err == nil {
			_, err = q.Requeue(ctx, letter.ID)
		}
		if err != nil {
			return err
		}
		fmt.Println(letter.ID, letter.LastError)
	}
	return nil
}
