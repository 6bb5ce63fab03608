package main

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
)

func TestCartExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := store.New(store.Options{})
		defer func() { _ = s.Close() }()
		if _, err := addItem(t.Context(), s, "ada", "tea"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(25 * time.Hour)
		if n, err := cart(s, "ada").Len(t.Context()); n != 0 || err != nil {
			t.Errorf("Len = %d, %v; want an empty cart", n, err)
		}
	})
}

func TestFullServer(t *testing.T) {
	fake := redistest.New(t, redistest.Options{})
	s := remote.New(remote.Options{Addresses: []string{fake.Addr()}})
	defer func() { _ = s.Close() }()
	fake.Fault(redistest.Fault{Error: redistest.OutOfMemory})
	if _, err := addItem(t.Context(), s, "ada", "tea"); !errors.Is(err, store.ErrNoMemory) {
		t.Errorf("addItem returned %v, want ErrNoMemory", err)
	}
}
