// Package transport provides authenticated connections between the nodes of a cluster, on the port that Redis clients
// use too. A connection is either a lane, which carries frames from the dialer to the acceptor, or a stream, which
// belongs to the caller after the handshake.
//
// # Handshake
//
// Numbers are big-endian. First the dialer and then the acceptor sends a plaintext preamble, whose layout is the same
// in every version. No Redis or TLS client starts with its first byte.
//
//	"\xf5RESIDE\n" | oldest version 1 B | newest version 1 B | uses TLS 1 B | nonce 32 B
//
// The connection has the newest version that both sides accept. A TLS handshake follows if both sides use TLS. Then
// each side proves that it knows the secret:
//
//	dialer    kind 1 B | lane or service 1 B | keepalive interval in ms 4 B | node ID 8 B | proof 32 B
//	acceptor  1 | node ID 8 B | proof 32 B, or only 0 if the dialer's proof is wrong
//
// A proof is the HMAC-SHA256 of the sender's role, both preambles, the TLS exporter key if there is one, and the fields
// that have been sent since, except for proofs. The acceptor reveals neither its ID nor anything derived from the
// secret to an unauthenticated dialer. Without TLS, the bytes after the handshake are not protected.
//
// # Lanes
//
// A frame is a 4-byte length followed by that many bytes. The two highest lengths stand for a keepalive and for the end
// of the lane. The acceptor sends one byte per keepalive interval, even while its receiver is busy, and the dialer
// answers with a keepalive. Each side closes the connection when it has waited for input for about four intervals.
package transport
