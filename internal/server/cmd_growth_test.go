package server

import (
	"bytes"
	"io"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
)

// A dimension is one quantity that the cost of commands may depend on, with the commands to measure against it.
// BenchmarkGrowth measures them at n and 10n.
//
// All fields with commands are templates. A semicolon separates commands, and a space separates words:
//
//	{text}  the text n times, in which $j counts from 1
//	$n, $h  n, and half of it
//	$i      the number of the repetition, from 1
//	$dump   the DUMP payload of the key k
//	\s, \n  a space and a newline inside a word
//
// A case is one line. It is repeated many times, so it must leave the size of the data as it was.
type dimension struct {
	name    string
	setup   string
	clients string // sent by each of n other clients, with $j as the client's number; a blocking command is repeated
	size    int    // n; the default is 3000
	data    bool   // the cases are also run in transactions, and beside many keys
	debug   bool   // the server allows DEBUG

	// Cases by the complexity that Redis documents. A factor of log n is ignored.
	constant, linear, quadratic string
}

// growthCase is one line of a dimension, in one of the ways to run it.
type growthCase struct {
	*dimension
	line  string
	power int // exponent of n in the documented complexity
	mode  string
}

// The ways to run a case. In the last two the data has a fixed size, and n is something else.
const (
	alone      = "alone"
	inMulti    = "multi"    // each repetition is a transaction, with undo
	besideKeys = "keys"     // the store has n other keys
	inOneMulti = "commands" // one transaction has n repetitions
)

func growthCases() (all []growthCase) {
	for _, d := range slices.Concat(dataDimensions(), argumentDimensions(), sessionDimensions()) {
		for power, lines := range []string{d.constant, d.linear, d.quadratic} {
			for line := range strings.Lines(lines) {
				if line = strings.TrimSpace(line); line == "" {
					continue
				}
				all = append(all, growthCase{&d, line, power, alone})
				if d.data {
					all = append(all, growthCase{&d, line, power, inMulti}, growthCase{&d, line, 0, besideKeys},
						growthCase{&d, line, 1, inOneMulti})
				}
			}
		}
	}
	return all
}

var repeatedText = regexp.MustCompile(`\{[^}]*\}`)

// expand returns the commands of a template.
func expand(template string, n, i int) (commands [][]string) {
	text := repeatedText.ReplaceAllStringFunc(template, func(part string) string {
		var b strings.Builder
		for j := range n {
			b.WriteString(strings.ReplaceAll(part[1:len(part)-1], "$j", strconv.Itoa(j+1)) + " ")
		}
		return b.String()
	})
	for name, value := range map[string]int{"$n": n, "$h": n / 2, "$i": i} {
		text = strings.ReplaceAll(text, name, strconv.Itoa(value))
	}
	for line := range strings.SplitSeq(text, ";") {
		words := strings.Fields(line)
		for k := range words {
			words[k] = strings.ReplaceAll(strings.ReplaceAll(words[k], `\s`, " "), `\n`, "\n")
		}
		if len(words) > 0 {
			commands = append(commands, words)
		}
	}
	return commands
}

// growthRun is a server that is set up for a case.
type growthRun struct {
	growthCase
	t        testing.TB
	srv      *Server
	conn     net.Conn
	replies  []byte
	others   sync.WaitGroup
	n        int // size of the dimension
	elements int // value of $n
	blocked  int // number of blocked clients
	repeated int
	dump     string
}

func (c growthCase) start(t testing.TB, n int) *growthRun {
	r := &growthRun{growthCase: c, t: t, n: n, elements: n}
	r.srv = New(engine.New(engine.Options{}), nil, Options{Debug: c.debug})
	r.conn = r.connect()
	if c.mode == besideKeys || c.mode == inOneMulti {
		r.elements = 10
	}
	if c.mode == besideKeys {
		r.send(r.encode("MSET {other:$j v}", n))
	}
	r.send(r.encode(c.setup, r.elements))
	if strings.Contains(c.line, "$dump") {
		_, payload, _ := strings.Cut(string(r.send(r.encode("DUMP k", 0))), "\r\n")
		r.dump = strings.TrimSuffix(payload, "\r\n")
	}
	if c.clients != "" {
		r.startClients()
	}
	return r
}

func (r *growthRun) close() {
	require.NoError(r.t, r.srv.Close())
	r.others.Wait()
	r.srv.eng.Close()
}

func (r *growthRun) connect() net.Conn {
	client, server := net.Pipe()
	r.srv.ServeConn(server)
	return client
}

func (r *growthRun) startClients() {
	for j := range r.n {
		conn, line := r.connect(), strings.ReplaceAll(r.clients, "$j", strconv.Itoa(j+1))
		input := r.encode(line, 0)
		if !r.srv.table.Find(strings.ToLower(strings.Fields(line)[0])).Meta().Flags.Has(command.Blocking) {
			r.sendOn(conn, input)
			r.others.Go(func() { _, _ = io.Copy(io.Discard, conn) })
			continue
		}
		r.blocked++
		r.others.Go(func() {
			reply := make([]byte, 1024)
			for err := error(nil); err == nil; _, err = conn.Read(reply) {
				_, _ = conn.Write(input)
			}
		})
	}
	r.awaitBlocked()
}

// awaitBlocked waits until all clients that have been served are blocked again.
func (r *growthRun) awaitBlocked() {
	if r.blocked > 0 {
		until(r.t, func() bool { return int(r.srv.eng.Stats().Waiting) == r.blocked })
	}
}

func (r *growthRun) encode(template string, n int) (input []byte) {
	for _, words := range expand(template, n, r.repeated) {
		if i := slices.Index(words, "$dump"); i >= 0 {
			words[i] = r.dump
		}
		input = append(input, wireCommand(words...)...)
	}
	return input
}

// input returns the next repetitions of the case.
func (r *growthRun) input(repetitions int) (input []byte) {
	lines := 1
	if r.mode == inOneMulti {
		lines = r.n
	}
	var line []byte
	for range repetitions {
		if r.mode == inMulti || r.mode == inOneMulti {
			input = append(input, "MULTI\r\n"...)
		}
		for range lines {
			if r.repeated++; line == nil || strings.Contains(r.line, "$i") {
				line = r.encode(r.line, r.elements)
			}
			input = append(input, line...)
		}
		if r.mode == inMulti || r.mode == inOneMulti {
			input = append(input, "EXEC\r\n"...)
		}
	}
	return input
}

// send returns the replies to the input, which are valid until the next call.
func (r *growthRun) send(input []byte) []byte { return r.sendOn(r.conn, input) }

func (r *growthRun) sendOn(conn net.Conn, input []byte) []byte {
	const end = "$7\r\nthe-end\r\n"
	r.others.Go(func() { _, _ = (&net.Buffers{input, []byte("PING the-end\r\n")}).WriteTo(conn) })
	b := r.replies[:0]
	for !bytes.HasSuffix(b, []byte(end)) {
		b = slices.Grow(b, 64<<10)
		n, err := conn.Read(b[len(b):cap(b)])
		if b = b[:len(b)+n]; err != nil {
			r.t.Fatalf("%s: %v", r.line, err)
		}
	}
	r.replies = b
	return b[:len(b)-len(end)]
}

var errorReply = regexp.MustCompile(`^-[A-Z]{3,} `)

// check runs the case and fails if a command does, so that the benchmark does not measure an error path.
func (r *growthRun) check() {
	for line := range bytes.Lines(r.send(r.input(2))) {
		if line[0] == '-' && errorReply.Match(line) {
			r.t.Fatalf("%s: %s: %s", r.name, r.line, line)
		}
	}
	r.awaitBlocked()
}

func TestGrowthCasesRun(t *testing.T) {
	testenv.Sequential(t)
	for _, c := range growthCases() {
		if c.mode == alone {
			r := c.start(t, 10)
			r.check()
			r.close()
		}
	}
}

// TestGrowthCasesCoverTheTable requires a case for every command, or a reason why it needs none.
func TestGrowthCasesCoverTheTable(t *testing.T) {
	measured := map[string]bool{}
	for _, c := range growthCases() {
		for _, words := range expand(c.line, 1, 1) {
			cmd, _ := commandTable().FindCalled(argvOf(words))
			require.NotNil(t, cmd, c.line)
			measured[cmd.Meta().Name] = true
		}
	}
	for reason, names := range withoutDimension() {
		for name := range strings.FieldsSeq(names) {
			require.NotNil(t, commandTable().Find(name), name)
			require.False(t, measured[name], "%s has a case, and also the reason %q", name, reason)
			measured[name] = true
		}
	}
	var missing []string
	for _, cmd := range commandTable().All() {
		name := cmd.Meta().Name
		if !measured[name] && cmd.Subs == nil && !strings.HasSuffix(name, "|help") { // containers only dispatch
			missing = append(missing, name)
		}
	}
	require.Empty(t, missing, "add a case to a dimension, or a reason to withoutDimension")
}
