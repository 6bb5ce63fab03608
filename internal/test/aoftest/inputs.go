// Package aoftest provides append-only files of Redis, valid and corrupt, to the tests of packages aof and exchange.
package aoftest

import (
	"strconv"
	"strings"
)

// Command returns a command encoded as it is in an AOF.
func Command(words ...string) string {
	var s strings.Builder
	s.WriteString("*" + strconv.Itoa(len(words)) + "\r\n")
	for _, w := range words {
		s.WriteString("$" + strconv.Itoa(len(w)) + "\r\n" + w + "\r\n")
	}
	return s.String()
}

// Small is a small Redis 7 AOF directory.
var Small = map[string]string{
	"appendonly.aof.1.base.aof": Command("SELECT", "0") + Command("SET", "a", "1"),
	"appendonly.aof.1.incr.aof": Command("SELECT", "2") + Command("INCR", "a") + Command("MULTI") + Command("RPUSH", "l", "x") + Command("DEL", "a") + Command("EXEC") + "#TS:17\r\n" + Command("SET", "b", "\r\n"),
	"appendonly.aof.manifest":   "file appendonly.aof.1.base.aof seq 1 type b\nfile appendonly.aof.1.incr.aof seq 1 type i\n",
}

// An Input is a named text, and the offset at which it is corrupt.
type Input struct {
	Name, Text string
	Offset     int64
}

// CorruptInputs lists texts to append to a valid command, with the offset of the corruption within the text.
var CorruptInputs = []Input{
	{"no mark", "SET a b\r\n", 0},
	{"another mark", "+OK\r\n", 0},
	{"unexpected zero bytes between commands", "\x00\x00\x00\x00+", 0},
	{"no words", "*0\r\n", 0},
	{"no number", "*\r\n", 0},
	{"negative", "*-1\r\n", 0},
	{"letters", "*1a\r\n", 0},
	{"too many words", "*99999999999\r\n", 0},
	{"word without a mark", "*1\r\nPING\r\n", 4},
	{"word of a negative length", "*1\r\n$-1\r\n", 4},
	{"word of length is out of range", "*1\r\n$99999999999\r\n", 4},
	{"word that is longer", "*1\r\n$4\r\nFLUSHALL\r\n", 12},
	{"line without CR", "*11\n$4\r\nPING\r\n", 0},
	{"line that is too long", "*" + strings.Repeat("0", 5000) + "1\r\n", 0},
	{"annotation that is too long", "#" + strings.Repeat("0", 100_000) + "\r\n", 0},
	{"second preamble", "REDIS0009\xff", 0},
}

// Manifests lists manifest texts with the offset of their corruption, or -1 if they are valid. The data file x
// exists.
var Manifests = []Input{
	{"one file", "file x seq 1 type i\n", -1},
	{"quotes", `file "\x78" seq 1 type i` + "\n", -1},
	{"single quotes", "file 'x' seq 1 type i\n", -1},
	{"in other order, with more, in capitals", "# a comment\nSEQ 1 TYPE incr more of FILE x\n", -1},
	{"spaces around", " \tfile x seq 1 type i \r\n", -1},
	{"history that is missing", "file y seq 1 type h\nfile x seq 1 type i\n", -1},
	{"base listed last", "file x seq 1 type i\nfile b seq 7 type b\n", -1},
	{"only a comment", "#\n", -1},
	{"negative number of a base", "file x seq -1 type b\n", -1},
	{"a colon in a name", "file x:6379 seq 1 type i\n", -1},
	{"empty", "", 0},
	{"too long", "file x seq 1 type i " + strings.Repeat("a ", 600) + "\n", 0},
	{"odd number of words", "file x seq 1 type i more\n", 0},
	{"too few words", "file x seq 1\n", 0},
	{"no name", "fil x seq 1 type i\n", 0},
	{"no number", "file x seq a type i\n", 0},
	{"negative number", "file x seq -1 type i\n", 0},
	{"number 0", "file x seq 0 type i\n", 0},
	{"no type", "file x seq 1 typ i\n", 0},
	{"unknown type", "file x seq 1 type z\n", 0},
	{"two bases", "file x seq 1 type b\nfile x seq 2 type b\n", 20},
	{"number again", "file x seq 1 type i\nfile x seq 1 type i\n", 20},
	{"quote without end", "file \"x seq 1 type i\n", 0},
	{"quote and more", "file \"x\"y seq 1 type i\n", 0},
	{"path", "file ../x seq 1 type i\n", 0},
	{"missing", "file x seq 1 type i\nfile y seq 2 type i\n", 20},
	{"missing, with a colon", "file ..:x seq 1 type i\n", 0},
	{"missing base", "file y seq 1 type b\nfile x seq 2 type i\n", 0},
}
