package wire

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// formatReply renders a reply as its kind followed by its content.
func formatReply(r Reply[string]) (string, error) {
	switch {
	case r.Null:
		return "null", nil
	case r.Kind == KindArray:
		return "[" + strings.Join(r.Items, " ") + "]", nil
	}
	return string(r.Kind) + r.Text, nil
}

// formatTokens is like formatReply, but decodes b with CutToken.
func formatTokens(b []byte) (string, []byte) {
	t, rest := CutToken(b)
	r := Reply[string]{Kind: t.Kind, Null: t.Len < 0, Text: string(t.Text)}
	for i := 0; t.Kind == KindArray && i < t.Len; i++ {
		var item string
		item, rest = formatTokens(rest)
		r.Items = append(r.Items, item)
	}
	text, _ := formatReply(r)
	return text, rest
}

func TestReadReply(t *testing.T) {
	long := strings.Repeat("x", 37)
	for input, want := range map[string]any{
		"+OK\r\n":                               "+OK",
		"+" + long + "\r\n":                     "+" + long,
		"$74\r\n" + long + long + "\r\n":        "$" + long + long,
		"*4\r\n:1\r\n-ERR no\r\n$-1\r\n*-1\r\n": "[:1 -ERR no null null]",
		"*1\r\n*2\r\n$0\r\n\r\n*0\r\n":          "[[$ []]]",
		"*1\r\n*1\r\n*1\r\n:1\r\n":              ErrMalformedReply,
		"+x" + long + "\r\n":                    ErrMalformedReply,
		"+OK\n":                                 ErrMalformedReply,
		"\r\n":                                  ErrMalformedReply,
		"$x\r\n":                                ErrMalformedReply,
		"%1\r\n":                                ErrMalformedReply,
		"":                                      io.EOF,
		"$2000000000\r\nab":                     io.EOF,
		"*2000000000\r\n:1\r\n":                 io.EOF,
	} {
		got, err := ReadReply(bufio.NewReaderSize(strings.NewReader(input), 16), ReplyLimits{Line: 40, Depth: 2}, formatReply)
		if err != nil {
			require.Equal(t, want, err, "%q", input)
		} else {
			require.Equal(t, want, got, "%q", input)
		}
	}
}

func TestReadReplyStopsAtConvertError(t *testing.T) {
	in, stop := bufio.NewReader(strings.NewReader("*2\r\n-ERR\r\n:1\r\n")), errors.New("stop")
	_, err := ReadReply(in, ReplyLimits{}, func(Reply[any]) (any, error) { return nil, stop })
	require.Equal(t, stop, err)
	require.Equal(t, len(":1\r\n"), in.Buffered())
}

// FuzzReadReply checks that CutToken agrees with ReadReply on all input that ReadReply accepts.
func FuzzReadReply(f *testing.F) {
	f.Add([]byte("*4\r\n:1\r\n-ERR no\r\n$2\r\nab\r\n*-1\r\n+OK\r\n"))
	f.Fuzz(func(t *testing.T, input []byte) {
		source := bytes.NewReader(input)
		in := bufio.NewReaderSize(source, 16)
		want, err := ReadReply(in, ReplyLimits{Line: 100, Depth: 16}, formatReply)
		if err != nil {
			return
		}
		got, rest := formatTokens(input)
		require.Equal(t, want, got)
		require.Len(t, rest, source.Len()+in.Buffered())
	})
}

func TestReadRawReplyRejectsBadInput(t *testing.T) {
	for input, want := range map[string]error{
		"\n":                                     ErrMalformedReply,
		"$x\r\n":                                 ErrMalformedReply,
		"*2\r\n:1\r\n":                           io.EOF,
		"$3\r\na":                                io.ErrUnexpectedEOF,
		"$94\r\n":                                ErrReplyTooLarge,
		"$" + strconv.Itoa(math.MaxInt) + "\r\n": ErrReplyTooLarge,
	} {
		_, err := ReadRawReply(bufio.NewReader(strings.NewReader(input)), 100)
		require.ErrorIs(t, err, want, input)
	}
}

func TestEndOfEveryKindOfReply(t *testing.T) {
	for _, reply := range []string{
		"+OK\r\n", "-ERR\r\n", ":1\r\n", "$2\r\n\r\n\r\n", "$-1\r\n", "*-1\r\n", "*2\r\n:1\r\n*1\r\n:2\r\n",
		"_\r\n", "#t\r\n", ",1.5\r\n", "(12\r\n", "!3\r\nERR\r\n", "=5\r\ntxt:a\r\n",
		"%1\r\n:1\r\n:2\r\n", "~1\r\n:1\r\n", ">1\r\n:1\r\n", "|1\r\n:1\r\n:2\r\n:3\r\n",
	} {
		raw, err := ReadRawReply(bufio.NewReader(strings.NewReader(reply+reply)), 100)
		require.NoError(t, err)
		require.Equal(t, reply, string(raw))
		for cut := range len(reply) {
			require.Equal(t, [][]byte{raw}, slices.Collect(Replies([]byte(reply+reply[:cut]))), "%q, %d", reply, cut)
		}
	}
}

// FuzzReadRawReply checks that Replies agrees with ReadRawReply on all input that ReadRawReply accepts.
func FuzzReadRawReply(f *testing.F) {
	f.Add([]byte("|1\r\n+a\r\n_\r\n%1\r\n$2\r\nab\r\n~1\r\n#t\r\n+OK\r\n"))
	f.Fuzz(func(t *testing.T, input []byte) {
		replies := slices.Collect(Replies(input))
		want, err := ReadRawReply(bufio.NewReaderSize(bytes.NewReader(input), 16), 1000)
		if err == nil {
			require.Equal(t, want, replies[0])
		}
	})
}
