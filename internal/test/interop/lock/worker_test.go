package lock

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"log"
	"os"
	"testing"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types/lock"
)

// roleVariable makes the test binary run as a child process. Its arguments are an address and a path.
const roleVariable = "RESIDE_LOCK_ROLE"

func TestMain(m *testing.M) {
	role := os.Getenv(roleVariable)
	if role == "" {
		os.Exit(m.Run())
	}
	proceed := make(chan struct{}, 1000)
	go func() {
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			proceed <- struct{}{}
		}
		os.Exit(0) // the test has ended
	}()
	if role == "server" {
		log.Fatal(serve(os.Args[1], os.Args[2]))
	}
	log.Fatal(work(os.Args[1], os.Args[2], proceed))
}

// serve serves the store in dir at addr.
func serve(addr, dir string) error {
	s, err := store.Open(dir, store.Options{})
	if err != nil {
		return err
	}
	return resp.NewServer(s, resp.Options{}).ListenAndServe(addr)
}

// holding is the line by which a worker announces that it will keep the lock until it receives a line or loses the
// lease. Any other line reports a violation.
const holding = "holding"

// work acquires and releases one lock forever. It appends each token to the file at path, which all workers share.
func work(addr, path string, proceed <-chan struct{}) error {
	journal, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	s := remote.New(remote.Options{Addresses: []string{addr}})
	l := lock.New(s, "contended", lock.Options{TTL: 300 * time.Millisecond, PollInterval: 20 * time.Millisecond})
	for n := 1; ; n++ {
		lease, err := l.Wait(context.Background())
		if err != nil {
			continue // a fault has hit the request
		}
		if _, err := journal.Write(binary.LittleEndian.AppendUint64(nil, uint64(lease.Token()))); err != nil {
			return err
		}
		hold := n%5 == 0
		if hold {
			for len(proceed) > 0 {
				<-proceed // meant for a lease that was lost first
			}
			fmt.Println(holding)
		}
		for again := true; again; again = hold && lease.Context().Err() == nil {
			select {
			case <-proceed:
				hold = false
			case <-time.After(2 * time.Millisecond):
			}
			if err := checkJournal(journal, lease); err != nil {
				fmt.Println(err)
			}
		}
		_ = lease.Release(context.Background())
	}
}

// checkJournal returns an error if lease is valid although another lease has had the same token or a greater one. Then
// either the two overlap, or the tokens do not increase. The lease is checked after the journal has been read, so a
// pause cannot cause a false report.
func checkJournal(journal *os.File, lease *lock.Lease) error {
	info, err := journal.Stat()
	if err != nil {
		return err
	}
	size := info.Size() &^ 7
	tail := make([]byte, min(size, 8*512))
	if _, err := journal.ReadAt(tail, size-int64(len(tail))); err != nil {
		return err
	}
	notLower := 0
	for ; len(tail) > 0; tail = tail[8:] {
		if int64(binary.LittleEndian.Uint64(tail)) >= lease.Token() {
			notLower++
		}
	}
	if notLower > 1 && lease.Context().Err() == nil {
		return fmt.Errorf("the lease with token %d is valid, but %d others are not lower", lease.Token(), notLower-1)
	}
	return nil
}
