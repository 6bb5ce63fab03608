package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/table"
)

func TestEvents(t *testing.T) {
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	board, err := table.Open[string, string](t.Context(), s, "notes")
	require.NoError(t, err)
	server := httptest.NewServer(handler(board))
	defer server.Close()

	request := func(method, path, body string) io.ReadCloser {
		r, err := http.NewRequestWithContext(t.Context(), method, server.URL+path, strings.NewReader(body))
		require.NoError(t, err)
		response, err := server.Client().Do(r)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, response.StatusCode)
		return response.Body
	}
	require.NoError(t, request(http.MethodPut, "/notes/ada", "one").Close())
	events := request(http.MethodGet, "/events", "")
	defer func() { _ = events.Close() }()
	require.NoError(t, request(http.MethodPut, "/notes/alan", "two\n\nlines").Close())
	require.NoError(t, request(http.MethodDelete, "/notes/ada", "").Close())

	const want = `event: load
data: [{"Name":"ada","Text":"one"}]

event: change
data: [{"Name":"alan","Text":"two\n\nlines"}]

event: change
data: [{"Name":"ada","Text":null}]

`
	got := make([]byte, len(want))
	_, err = io.ReadFull(events, got)
	require.NoError(t, err)
	require.Equal(t, want, string(got))
}
