package s3

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
)

func striped(size int) []byte {
	content := make([]byte, size)
	_, _ = stripes{}.ReadAt(content, 0) // cannot fail
	return content
}

// setObjectHeader sets the fields that S3 sends with every object.
func setObjectHeader(w http.ResponseWriter) {
	w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
	w.Header().Set("Content-Type", "application/octet-stream")
}

// sendObject responds as S3 does to a GET request.
func sendObject(w http.ResponseWriter, r *http.Request, content []byte) {
	if len(content) == 0 {
		reject(w, r, http.StatusRequestedRangeNotSatisfiable, "InvalidRange")
		return
	}
	setObjectHeader(w)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
}

func openObject(t *testing.T, b persist.Bucket) io.ReadSeekCloser {
	r, err := b.Open(t.Context(), "log/1")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, r.Close()) })
	return r.(io.ReadSeekCloser)
}

func TestObjectRequestsOnlyWhatIsRead(t *testing.T) {
	content := striped(5000)
	var ranges []string
	b := simulate(t, func(w http.ResponseWriter, r *http.Request) {
		ranges = append(ranges, r.Header.Get("Range"))
		sendObject(w, r, content)
	})
	r := openObject(t, b)
	_, err := io.ReadFull(r, make([]byte, 1024))
	require.NoError(t, err)
	require.Equal(t, []string{"bytes=0-1023"}, ranges)
	rest, err := io.ReadAll(iotest.OneByteReader(r))
	require.NoError(t, err)
	require.Equal(t, content[1024:], rest)
	require.Equal(t, []string{"bytes=0-1023", "bytes=1024-"}, ranges)

	_, err = r.Seek(3000, io.SeekStart)
	require.NoError(t, err)
	require.Len(t, ranges, 2)
	rest, err = io.ReadAll(r)
	require.NoError(t, err)
	require.Equal(t, content[3000:], rest)
	require.Equal(t, []string{"bytes=3000-"}, ranges[2:])

	require.NoError(t, r.Close())
	_, err = r.Read(make([]byte, 1))
	require.ErrorIs(t, err, fs.ErrClosed)
}

func TestObjectReadsAndSeeks(t *testing.T) {
	for _, size := range []int{0, 1, headBytes - 1, headBytes, headBytes + 1, 3000} {
		content := striped(size)
		ranged := simulate(t, func(w http.ResponseWriter, r *http.Request) { sendObject(w, r, content) })
		require.NoError(t, iotest.TestReader(openObject(t, ranged), content), size)

		whole := simulate(t, func(w http.ResponseWriter, _ *http.Request) {
			setObjectHeader(w)
			w.Header().Set("Content-Length", fmt.Sprint(size))
			_, _ = w.Write(content)
		})
		require.NoError(t, iotest.TestReader(openObject(t, whole), content), size)
	}
}

func TestObjectOfUnknownSize(t *testing.T) {
	content := striped(50_000)
	r := openObject(t, serve(t, func(w http.ResponseWriter, _ *http.Request) {
		setObjectHeader(w)
		_, _ = w.Write(content) // in chunks
	}))
	for _, offset := range []int64{0, 30_000} {
		_, err := r.Seek(offset, io.SeekStart)
		require.NoError(t, err)
		rest, err := io.ReadAll(r)
		require.NoError(t, err)
		require.Equal(t, content[offset:], rest)
	}
}

func TestObjectChecksResponses(t *testing.T) {
	partial := func(contentRange string, length int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			setObjectHeader(w)
			w.Header().Set("Content-Range", contentRange)
			w.WriteHeader(http.StatusPartialContent)
			_, _ = w.Write(striped(length))
		}
	}
	readWith := func(first, second http.HandlerFunc) error {
		r, err := simulate(t, func(w http.ResponseWriter, r *http.Request) {
			first(w, r)
			first = second
		}).Open(t.Context(), "log/1")
		if err != nil {
			return err
		}
		_, err = io.ReadAll(r)
		return err
	}
	head := partial("bytes 0-1023/2000", 1024)
	rest := partial("bytes 1024-1999/2000", 976)
	require.NoError(t, readWith(head, rest))

	for _, err := range []error{
		readWith(partial("bytes 0-1023/2000", 1000), rest),
		readWith(head, partial("bytes 1024-1999/2000", 975)),
		readWith(head, partial("bytes 1024-1500/2000", 477)),
	} {
		requireFailure(t, err, "unexpected EOF")
		require.True(t, temporary(t, err))
	}
	requireFailure(t, readWith(partial("bytes 1-1024/2000", 1024), rest), "another range")
	requireFailure(t, readWith(partial("bytes 0-1023/*", 1024), rest), "another range")
	requireFailure(t, readWith(partial("bytes 0-9/10", 11), rest), "another range")
	requireFailure(t, readWith(head, partial("bytes 0-1999/2000", 2000)), "another range")
	requireFailure(t, readWith(head, partial("", 976)), "not from S3")
	requireFailure(t, readWith(head, partial("bytes 1024-2000/2001", 977)), "replaced")
	requireFailure(t, readWith(head, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"new"`)
		rest(w, r)
	}), "replaced")

	deleted := func(w http.ResponseWriter, r *http.Request) { reject(w, r, 404, "NoSuchKey") }
	require.ErrorIs(t, readWith(head, deleted), fs.ErrNotExist)
}

func TestConnectionsAreReused(t *testing.T) {
	const concurrent = 64
	content := striped(100_000)

	// No request is answered before all have arrived, so each needs its own connection.
	var arrived sync.WaitGroup
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		arrived.Done()
		arrived.Wait()
		sendObject(w, r, content)
	}))
	var connections atomic.Int64
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.Start()
	defer server.Close()

	b := mustOpen(t, "s3://backups/app", optionsFor(server.URL))
	for range 2 {
		arrived.Add(concurrent)
		errs := make(chan error)
		for range concurrent {
			go func() {
				r, err := b.Open(t.Context(), "log/1")
				if err != nil {
					errs <- err
					return
				}
				errs <- r.Close()
			}()
		}
		for range concurrent {
			require.NoError(t, <-errs)
		}
	}

	// On a busy machine, the transport may drop a connection whose writer has not yet reported its success.
	require.Less(t, connections.Load(), int64(concurrent+concurrent/4))
}
