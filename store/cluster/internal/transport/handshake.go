package transport

import (
	"cmp"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
)

// Handshake errors. Test for them with errors.Is.
var (
	// ErrSecret means that the peer has a different secret.
	ErrSecret = asynclog.Errorf("the peer has a different cluster secret: give all nodes the same secret")
	// ErrVersion means that the two sides have no protocol version in common.
	ErrVersion = asynclog.Errorf("the peer uses an incompatible protocol version: upgrade the older node, one release at a time")
	// ErrTLS means that only one side uses TLS.
	ErrTLS = asynclog.Errorf("only one side of the connection uses TLS: configure TLS on all nodes or on none")

	errNotPeer  = asynclog.Errorf("the other side is not a cluster node: check the address")
	errProtocol = asynclog.Errorf("the peer violated the cluster protocol")
)

// A rejection is the failure of a handshake with a running cluster node.
type rejection struct{ error }

func (r rejection) Unwrap() error { return r.error }

// Rejected reports whether err, the error of a [Probe], comes from a running node, as for a wrong secret or certificate.
// Otherwise the address may be dead, even if a proxy accepts its connections.
func Rejected(err error) bool {
	return errors.As(err, new(rejection)) || errors.Is(err, ErrSecret) || errors.Is(err, ErrVersion) ||
		errors.Is(err, errSeveralNodes)
}

// The protocol versions that this node accepts.
const oldestVersion, newestVersion = 2, 2

const (
	magic         = "\xf5RESIDE\n"
	exporterLabel = "EXPORTER-reside-cluster"

	nonceSize    = 32
	preambleSize = len(magic) + 3 + nonceSize
	helloSize    = 14
	welcomeSize  = 9

	roleDialer, roleAcceptor = 'D', 'A'
	kindLane, kindStream     = 0, 1
	refused, accepted        = 0, 1
)

// hello is the dialer's description of itself and of the connection.
type hello struct {
	kind     uint8
	channel  uint8         // the Lane or Service
	interval time.Duration // between keepalives
	node     uint64
}

func (h hello) encode() []byte {
	b := binary.BigEndian.AppendUint32([]byte{h.kind, h.channel}, uint32(h.interval.Milliseconds()))
	return binary.BigEndian.AppendUint64(b, h.node)
}

func decodeHello(b []byte) (h hello, ok bool) {
	interval := time.Duration(max(1, binary.BigEndian.Uint32(b[2:]))) * time.Millisecond
	h = hello{kind: b[0], channel: b[1], interval: interval, node: binary.BigEndian.Uint64(b[6:])}
	validLane := h.kind == kindLane && h.channel < Lanes && h.node != 0
	return h, h.kind == kindStream || validLane
}

// A handshake authenticates one connection. It reads no bytes beyond its own messages.
type handshake struct {
	config     *Config
	conn       net.Conn // replaced when TLS starts
	transcript []byte   // the bytes that the next proof covers
}

// dial performs the dialer's side and returns the acceptor's node ID.
func (h *handshake) dial(addr string, greeting hello) (node uint64, err error) {
	ours := newPreamble(h.config.ClientTLS != nil)
	if _, err := h.conn.Write(ours); err != nil {
		return 0, err
	}
	theirs, err := readPreamble(h.conn, 0)
	if err != nil {
		return 0, err
	}

	node, err = h.authenticate(addr, ours, theirs, greeting)
	if err != nil {
		return 0, rejection{err}
	}
	return node, nil
}

// authenticate continues dial after the exchange of preambles.
func (h *handshake) authenticate(addr string, ours, theirs []byte, greeting hello) (node uint64, err error) {
	if err := h.negotiate(ours, theirs); err != nil {
		return 0, err
	}

	if h.config.ClientTLS != nil {
		if err := h.startTLS(tlsClient(h.conn, addr, h.config.ClientTLS)); err != nil {
			return 0, err
		}
	}

	if err := h.send(roleDialer, greeting.encode()); err != nil {
		if h.config.ClientTLS != nil {
			// A peer that has closed the connection may have sent an alert that names the cause.
			_, readErr := h.readWelcome()
			err = cmp.Or(readErr, err)
		}
		return 0, err
	}
	return h.readWelcome()
}

// readWelcome reads and verifies the acceptor's answer, and returns its node ID.
func (h *handshake) readWelcome() (node uint64, err error) {
	b := make([]byte, welcomeSize+sha256.Size)
	n, err := io.ReadFull(h.conn, b)
	switch {
	case n > 0 && b[0] == refused:
		return 0, ErrSecret
	case err != nil && h.config.ClientTLS != nil:
		return 0, tlsError{err} // in TLS 1.3, only the first read shows that the certificate was rejected
	case err != nil:
		return 0, err
	case !hmac.Equal(b[welcomeSize:], h.prove(roleAcceptor, b[:welcomeSize])):
		return 0, ErrSecret
	}
	return binary.BigEndian.Uint64(b[1:]), nil
}

// accept performs the acceptor's side. The first byte of the dialer's preamble has already been read.
func (h *handshake) accept() (hello, error) {
	theirs, err := readPreamble(h.conn, 1)
	if err != nil {
		return hello{}, err
	}
	ours := newPreamble(h.config.ServerTLS != nil)
	if _, err := h.conn.Write(ours); err != nil {
		return hello{}, err
	}
	if err := h.negotiate(theirs, ours); err != nil {
		return hello{}, err
	}

	if h.config.ServerTLS != nil {
		if err := h.startTLS(tls.Server(h.conn, h.config.ServerTLS)); err != nil {
			return hello{}, err
		}
	}

	b := make([]byte, helloSize+sha256.Size)
	if _, err := io.ReadFull(h.conn, b); err != nil {
		return hello{}, err
	}
	if !hmac.Equal(b[helloSize:], h.prove(roleDialer, b[:helloSize])) {
		_, _ = h.conn.Write([]byte{refused})
		return hello{}, ErrSecret
	}
	greeting, ok := decodeHello(b)
	if !ok {
		return hello{}, errProtocol
	}
	return greeting, h.send(roleAcceptor, binary.BigEndian.AppendUint64([]byte{accepted}, h.config.Node))
}

func newPreamble(useTLS bool) []byte {
	b := make([]byte, preambleSize)
	copy(b, magic)
	fields := b[len(magic):]
	fields[0] = oldestVersion
	fields[1] = newestVersion
	if useTLS {
		fields[2] = 1
	}
	_, _ = rand.Read(fields[3:]) // never fails
	return b
}

// readPreamble reads a preamble, of whose magic number n bytes have already been read.
func readPreamble(r io.Reader, n int) ([]byte, error) {
	b := make([]byte, preambleSize)
	copy(b, magic)
	_, err := io.ReadFull(r, b[n:len(magic)])
	if string(b[:len(magic)]) != magic {
		return nil, errNotPeer
	}
	if err == nil {
		_, err = io.ReadFull(r, b[len(magic):])
	}
	return b, err
}

// negotiate checks that the two preambles are compatible, and adds them to the transcript.
func (h *handshake) negotiate(dialer, acceptor []byte) error {
	d := dialer[len(magic):]
	a := acceptor[len(magic):]
	switch {
	case max(d[0], a[0]) > min(d[1], a[1]):
		return fmt.Errorf("%w (versions %d to %d dialed versions %d to %d)", ErrVersion, d[0], d[1], a[0], a[1])
	case d[2] != a[2]:
		return ErrTLS
	}
	h.transcript = append(append(h.transcript, dialer...), acceptor...)
	return nil
}

// A tlsError is the failure of a TLS handshake. Its text holds no stored data, so it implements asynclog.Public.
type tlsError struct{ cause error }

func (e tlsError) Error() string  { return "TLS handshake: " + e.cause.Error() }
func (e tlsError) Public() string { return e.Error() }
func (e tlsError) Unwrap() error  { return e.cause }

// startTLS continues the handshake on c, and binds the proofs to its session.
func (h *handshake) startTLS(c *tls.Conn) error {
	if err := handshakeTLS(c); err != nil {
		return tlsError{err}
	}
	state := c.ConnectionState()
	key, err := state.ExportKeyingMaterial(exporterLabel, nil, sha256.Size)
	h.conn = c
	h.transcript = append(h.transcript, key...)
	return err
}

// prove adds a message to the transcript and returns its proof.
func (h *handshake) prove(role byte, message []byte) []byte {
	h.transcript = append(h.transcript, message...)
	mac := hmac.New(sha256.New, []byte(h.config.Secret))
	mac.Write([]byte{role})
	mac.Write(h.transcript)
	return mac.Sum(nil)
}

// send writes a message and its proof.
func (h *handshake) send(role byte, message []byte) error {
	_, err := h.conn.Write(append(message, h.prove(role, message)...))
	return err
}

// isMisconfigured reports whether a connection has failed because of the nodes' settings or versions. Other failures
// are normal while nodes start and stop.
func isMisconfigured(err error) bool {
	return errors.Is(err, ErrSecret) || errors.Is(err, ErrVersion) || errors.Is(err, ErrTLS) ||
		errors.As(err, new(*tls.CertificateVerificationError))
}
