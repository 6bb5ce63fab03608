package rpc

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func encode(data []byte, failure error) []byte {
	var body bytes.Buffer
	_ = writeBody(&body, func(w io.Writer) error {
		_, _ = w.Write(data)
		return failure
	})
	return body.Bytes()
}

func decode(body []byte) ([]byte, error) { return io.ReadAll(&bodyReader{from: bytes.NewReader(body)}) }

func TestBodyCarriesDataAndError(t *testing.T) {
	data := bytes.Repeat([]byte("abc"), maxChunk)
	got, err := decode(encode(data, errors.New("disk\nfull")))
	require.EqualError(t, err, "disk?full")
	require.Equal(t, data, got)
}

func TestTruncatedBodyIsAnError(t *testing.T) {
	body := encode([]byte("data"), nil)
	for size := range body {
		_, err := decode(body[:size])
		require.ErrorIs(t, err, errTruncated)
	}
}

func FuzzBody(f *testing.F) {
	f.Add(encode([]byte("data"), io.EOF))
	f.Fuzz(func(t *testing.T, body []byte) {
		data, _ := decode(body)
		again, err := decode(encode(data, nil))
		require.NoError(t, err)
		require.Equal(t, data, again)
	})
}
