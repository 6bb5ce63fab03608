package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
)

func TestOrderPagesInMemory(t *testing.T) {
	testOrderPages(t, store.New(store.Options{}))
}

func TestOrderPagesOnServer(t *testing.T) {
	fake := redistest.New(t, redistest.Options{})
	testOrderPages(t, remote.New(remote.Options{Addresses: []string{fake.Addr()}}))
}

// testOrderPages checks that the pages list one user's orders, newest first. It closes s.
func testOrderPages(t *testing.T, s *store.Store) {
	defer func() { _ = s.Close() }()
	mux := http.NewServeMux()
	serveCarts(mux, s)
	stopWorkers, err := serveOrders(t.Context(), mux, s)
	if err != nil {
		t.Fatal(err)
	}
	stopWorkers() // so that no status changes

	call := func(method, url string) (body, next string) {
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, url, nil))
		if w.Code != http.StatusOK {
			t.Fatalf("%s %s returned status %d, want 200", method, url, w.Code)
		}
		return strings.TrimSpace(w.Body.String()), w.Header().Get("Next")
	}

	// The users take turns, so ada's orders have the even IDs from 2 to 42.
	for range 21 {
		for _, user := range []string{"adam", "ada"} {
			call("POST", "/carts/"+user+"/tea")
			call("POST", "/orders/"+user)
		}
	}
	call("POST", "/orders/ada") // an empty cart adds no order
	var want []string
	for id := 42; id > 0; id -= 2 {
		want = append(want, fmt.Sprintf("{%d {ada placed [{tea 1}]}}", id))
	}

	page, next := call("GET", "/orders/ada")
	if page != fmt.Sprint(want[:20]) {
		t.Errorf("the first page is %s, want %s", page, want[:20])
	}
	page, next = call("GET", "/orders/ada?after="+next)
	if page != fmt.Sprint(want[20:]) || next != "" {
		t.Errorf("the second page is %s with cursor %q, want %s and no cursor", page, next, want[20:])
	}
}
