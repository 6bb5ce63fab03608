// Package wire implements the syntax of RESP2 and RESP3, the Redis protocol. Reader parses commands and Writer
// encodes replies; neither interprets them.
//
//	*2\r\n$3\r\nGET\r\n$1\r\nk\r\n     a command: an array of bulk strings
//	$5\r\nhello\r\n                    a reply
//
// A Reader returns slices of its own buffer, which are valid until the next command is read. A Writer appends to
// one buffer, so a batch of pipelined commands is answered with one write.
//
// For clients, ReadReply decodes RESP2 replies from a stream, and ReadRawReply reads a reply of either protocol without
// decoding it. CutToken and Replies decode the output of a Writer in place.
package wire
