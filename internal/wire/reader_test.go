package wire

import (
	"bytes"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

// read returns every command in src and the error that ended the stream.
func read(src io.Reader, l Limits) (commands [][][]byte, err error) {
	r := NewReader(src)
	r.Limits = l
	for {
		args, err := r.Next()
		if err != nil {
			return commands, err
		}
		own := make([][]byte, len(args))
		for i, a := range args {
			own[i] = append([]byte{}, a...)
		}
		commands = append(commands, own)
	}
}

// appendCommand appends args to dst as a RESP array, as client libraries encode a command.
func appendCommand(dst []byte, args [][]byte) []byte {
	w := Writer{Buf: dst, Proto: 2}
	w.Array(len(args))
	for _, a := range args {
		w.Bulk(a)
	}
	return w.Buf
}

// chunkedReader returns its data in chunks of pseudorandom size.
type chunkedReader struct {
	rest []byte
	seed uint64
}

func (p *chunkedReader) Read(b []byte) (int, error) {
	if len(p.rest) == 0 {
		return 0, io.EOF
	}
	p.seed = p.seed*6364136223846793005 + 1442695040888963407
	n := copy(b, p.rest[:min(len(p.rest), 1+int(p.seed>>60))])
	p.rest = p.rest[n:]
	return n, nil
}

func FuzzReader(f *testing.F) {
	for _, s := range []string{
		"*1\r\n$4\r\nPING\r\n", "PING\r\n", "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$3\r\n\r\nx\r\n*2\r\n$3\r\nGET\r\n$1\r\nk\r\n", "*0\r\n*-1\r\nPING\r\n",
		"*1000000000\r\n$1\r\na\r\n", "*1\r\n$536870913\r\n", "*1\r\n$-1\r\n", "*1\r\n:1\r\n", "SET \"a\\x41\" 'b\\''\r\n", "ECHO \"a\r\n", "\x00\r\n*1\x00\r\n",
		"*01\r\n", "*+1\r\n", "*99999999999999999999\r\n", "\r\n\n*1\r\n\r\n", "*1\r\n*1\r\n", "*11\r\n$1\r\na\r\n", "*2\r\n$0\r\n\r\n$16385\r\n",
	} {
		f.Add([]byte(s), uint64(1), false)
		f.Add([]byte(s), uint64(7), true)
	}
	f.Fuzz(func(t *testing.T, input []byte, seed uint64, auth bool) {
		limits := Limits{Bulk: 1 << 20, Query: 2 << 20, Auth: auth}
		whole, err := read(bytes.NewReader(input), limits)
		require.Error(t, err)
		again, errAgain := read(&chunkedReader{input, seed}, limits)
		require.Equal(t, whole, again, "reading in pieces must give the same commands")
		require.Equal(t, err.Error(), errAgain.Error())

		r := NewReader(bytes.NewReader(input))
		r.Limits = limits
		for _, err := r.Next(); err == nil; _, err = r.Next() {
		}
		require.LessOrEqual(t, r.Size(), max(maxRetainedBuffer, 4*len(input)+minBuffer))

		var written []byte
		for _, c := range whole {
			written = appendCommand(written, c)
		}
		back, err := read(bytes.NewReader(written), Limits{Bulk: 1 << 20, Query: 2 << 20})
		require.Equal(t, io.EOF, err)
		require.Equal(t, whole, back, "the commands must survive a round trip")
	})
}

// TestReaderGrows checks that the buffer grows with the bytes received, not with the declared length.
func TestReaderGrows(t *testing.T) {
	for arrived := range 18 {
		n := 1 << arrived
		r := NewReader(io.MultiReader(strings.NewReader("*2\r\n$500000000\r\n"), strings.NewReader(strings.Repeat("x", n))))
		_, err := r.Next()
		require.Equal(t, io.ErrUnexpectedEOF, err)
		require.LessOrEqual(t, r.Size(), max(2*minBuffer, 4*n))
	}
}

// copyCountingReader returns its data in short reads, and counts the bytes that the Reader moves between reads.
type copyCountingReader struct {
	rest   []byte
	r      *Reader
	at     *byte // where the command began before the last read
	came   int
	copied int
	most   int // peak buffer size per byte received
}

func (s *copyCountingReader) Read(b []byte) (int, error) {
	if at := &s.r.buf[s.r.start]; at != s.at {
		s.at = at
		s.copied += s.r.w - s.r.start
	}
	s.most = max(s.most, (cap(s.r.buf)-minBuffer)/(s.came+1))
	n := copy(b, s.rest[:min(len(s.rest), 1000)])
	s.rest = s.rest[n:]
	s.came += n
	return n, nil
}

// TestReaderCopiesLittle checks that copying is linear when a long argument arrives in short reads after a short
// command.
func TestReaderCopiesLittle(t *testing.T) {
	const size = 2 << 20
	src := &copyCountingReader{rest: appendCommand([]byte("PING\r\n"), [][]byte{[]byte("ECHO"), make([]byte, size)})}
	src.r = NewReader(src)
	for range 2 {
		_, err := src.r.Next()
		require.NoError(t, err)
	}
	require.Less(t, src.copied, 3*size)
	require.LessOrEqual(t, src.most, 4, "the buffer must grow with the bytes received, not with the declared length")
}

func TestReaderReleasesLargeBuffer(t *testing.T) {
	big := appendCommand(nil, [][]byte{[]byte("ECHO"), make([]byte, 1<<20)})
	for _, behind := range []string{"", "\r\n", "PING\r\n", "*1\r\n$4\r\nPI"} {
		r := NewReader(io.MultiReader(bytes.NewReader(append(slices.Clone(big), behind...)), strings.NewReader("PING\r\n*1\r\n$4\r\nPING\r\n")))
		_, err := r.Next()
		require.NoError(t, err)
		require.Greater(t, r.Size(), 1<<20)
		require.Greater(t, r.Consumed(), 1<<20)
		_, err = r.Next()
		require.NoError(t, err)
		require.LessOrEqual(t, r.Size(), maxRetainedBuffer, "%q", behind)
	}
}

// TestReaderGrowsToEarlierSizeAtOnce checks that a declared length is trusted as far as the client has already sent a
// command of that size, and no further.
func TestReaderGrowsToEarlierSizeAtOnce(t *testing.T) {
	first := appendCommand(nil, [][]byte{[]byte("ECHO"), make([]byte, 200_000)})
	second := "*1\r\n$500000000\r\n" + strings.Repeat("x", minBuffer)
	r := NewReader(io.MultiReader(bytes.NewReader(first), strings.NewReader(second)))
	_, err := r.Next()
	require.NoError(t, err)
	size := r.Size()
	_, err = r.Next()
	require.Equal(t, io.ErrUnexpectedEOF, err)
	require.Equal(t, size, r.Size())
}

// TestReadAheadDoesNotPoolArguments checks that other readers cannot borrow the arguments of a running command.
func TestReadAheadDoesNotPoolArguments(t *testing.T) {
	r := NewReader(strings.NewReader("*1\r\n$5\r\nBLPOP\r\n" + strings.Repeat("x", 2*minBuffer)))
	args, err := r.Next()
	require.NoError(t, err)
	require.NoError(t, r.ReadAhead())
	_, _ = NewReader(strings.NewReader("*1\r\n$5\r\nOTHER\r\n")).Next()
	require.Equal(t, "BLPOP", string(args[0]))
}

func TestReaderQueryLimit(t *testing.T) {
	r := NewReader(strings.NewReader("*1\r\n$100000\r\n" + strings.Repeat("x", 100000)))
	r.Limits.Query = 5000
	_, err := r.Next()
	require.Equal(t, ErrQueryLimit, err)
}

func TestReaderReadAhead(t *testing.T) {
	r := NewReader(iotest.OneByteReader(strings.NewReader("PING\r\nECHO a\r\n")))
	_, err := r.Next()
	require.NoError(t, err)
	require.NoError(t, r.ReadAhead())
	require.NoError(t, r.ReadAhead())
	require.Equal(t, 2, r.Buffered())
	args, err := r.Next()
	require.NoError(t, err)
	require.Equal(t, "ECHO", string(args[0]))
	require.Error(t, r.ReadAhead(), "ReadAhead must fail at the end of the input")
}

// TestReaderErrors checks the text of each protocol error.
func TestReaderErrors(t *testing.T) {
	long := strings.Repeat("1", maxInline+1)
	for input, want := range map[string]string{
		"*a\r\n":                    "invalid multibulk length",
		"*2147483648\r\n":           "invalid multibulk length",
		"*1\r\n$-1\r\n":             "invalid bulk length",
		"*1\r\n$" + "536870913\r\n": "invalid bulk length",
		"*1\r\nx\r\n":               "expected '$', got 'x'",
		"*1\r\n\r\n":                "expected '$', got '\r'",
		"*" + long:                  "too big mbulk count string",
		"*1\r\n$" + long:            "too big bulk count string",
		long:                        "too big inline request",
		"\"a\r\n":                   "unbalanced quotes in request",
	} {
		_, err := read(strings.NewReader(input), Limits{})
		var bad *ProtocolError
		require.ErrorAs(t, err, &bad, "%.20q", input)
		require.Equal(t, "Protocol error: "+want, bad.Error())
	}
}

func TestParseInt(t *testing.T) {
	for s, ok := range map[string]bool{"0": true, "5": true, "-5": true, "9223372036854775807": true, "-9223372036854775808": true,
		"": false, "-": false, "-0": false, "00": false, "01": false, "-01": false, "+1": false, " 1": false, "1_0": false, "9223372036854775808": false} {
		n, got := parseInt([]byte(s))
		require.Equal(t, ok, got, s)
		if ok {
			require.Equal(t, s, strconv.FormatInt(n, 10))
		}
	}
}

// TestSmallCommandsAfterLargeCommand checks the buffer that replaces a large one. It starts
// as a copy of the unread bytes, and the next read fills it beyond that length.
func TestSmallCommandsAfterLargeCommand(t *testing.T) {
	large := [][]byte{[]byte("SET"), []byte("page"), bytes.Repeat([]byte("x"), 100_000)}
	small := [][]byte{[]byte("SET"), []byte("k"), bytes.Repeat([]byte("v"), 90)}
	for _, buffered := range []int{0, 1, 20, 100, 150, 250, 300} {
		t.Run(strconv.Itoa(buffered), func(t *testing.T) {
			const later = 40
			one := appendCommand(nil, small)
			first := append(appendCommand(nil, large), bytes.Repeat(one, buffered)...)
			got, err := read(io.MultiReader(bytes.NewReader(first), bytes.NewReader(bytes.Repeat(one, later))), Limits{})
			require.Equal(t, io.EOF, err)
			require.Equal(t, append([][][]byte{large}, slices.Repeat([][][]byte{small}, buffered+later)...), got)
		})
	}
}

// endlessReader yields an unlimited number of bytes.
type endlessReader struct{}

func (endlessReader) Read(p []byte) (int, error) { return len(p), nil }

func TestBufferStopsGrowingAtQueryLimit(t *testing.T) {
	r := NewReader(endlessReader{})
	r.Limits.Query = 1 << 20
	var err error
	for err == nil {
		err = r.ReadAhead()
	}
	require.ErrorIs(t, err, ErrQueryLimit)
	require.Less(t, r.Size(), 1<<20+64<<10)
}

func TestBufferGrowsToEndOfHugeArgument(t *testing.T) {
	const size = 8 << 20
	r := NewReader(bytes.NewReader(appendCommand(nil, [][]byte{[]byte("SET"), make([]byte, size), []byte("NX")})))
	args, err := r.Next()
	require.NoError(t, err)
	require.Len(t, args[1], size)
	require.Less(t, r.Size(), size*3/2)
}
