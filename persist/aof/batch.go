package aof

// batch holds one atomic unit: a single command, or the commands between MULTI and EXEC. All arguments are stored
// back to back in one buffer. The buffer moves as it grows, so arguments are tracked as offsets until the batch is
// complete.
//
//	text       S E T a h e l l o I N C R b
//	           │     │ │         │       │ │
//	ends             3 4         9      13 14
//	commands   from 0: 3 args         from 3: 2 args
type batch struct {
	text     []byte
	ends     []int // end offset in text of each argument
	commands []span
	args     [][]byte
	made     []Command
}

// span locates one command within a batch.
type span struct {
	offset      int64 // in the file
	first, last int   // argument indexes; last is exclusive
}

// maxRetainedBytes and maxRetainedArgs limit the memory that is reused for the next batch.
const (
	maxRetainedBytes = 1 << 20
	maxRetainedArgs  = 1 << 16
)

func (b *batch) reset() {
	if cap(b.text) > maxRetainedBytes || cap(b.ends) > maxRetainedArgs {
		*b = batch{}
	}
	b.text = b.text[:0]
	b.ends = b.ends[:0]
	b.commands = b.commands[:0]
}

// read reads a command with the given number of arguments from in and adds it to the batch. offset is the file
// offset of the command.
func (b *batch) read(in *source, offset, words int64) (err error) {
	first := len(b.ends)
	for range words {
		if b.text, err = in.word(b.text); err != nil {
			return err
		}
		b.ends = append(b.ends, len(b.text))
	}
	b.commands = append(b.commands, span{offset, first, len(b.ends)})
	return nil
}

// word returns the i'th argument in the batch.
func (b *batch) word(i int) []byte {
	from := 0
	if i > 0 {
		from = b.ends[i-1]
	}
	return b.text[from:b.ends[i]:b.ends[i]]
}

// lastIs reports whether the last command is name, ignoring case, with no arguments. name must be lower case.
func (b *batch) lastIs(name string) bool {
	s := b.commands[len(b.commands)-1]
	return s.last-s.first == 1 && isWord(b.word(s.first), name)
}

func isWord(b []byte, lower string) bool {
	if len(b) != len(lower) {
		return false
	}
	for i, c := range b {
		if c != lower[i] && (c < 'A' || c > 'Z' || c+'a'-'A' != lower[i]) {
			return false
		}
	}
	return true
}

// dropLast removes the last command from the batch. It is used to discard MULTI and EXEC.
func (b *batch) dropLast() {
	n := len(b.commands) - 1
	first := b.commands[n].first
	b.commands = b.commands[:n]
	b.ends = b.ends[:first]
	b.text = b.text[:0]
	if first > 0 {
		b.text = b.text[:b.ends[first-1]]
	}
}

// all returns the commands in the batch, labeled with the given file name. They are valid until the next reset.
func (b *batch) all(file string) []Command {
	b.args = b.args[:0]
	b.made = b.made[:0]
	for i := range b.ends {
		b.args = append(b.args, b.word(i))
	}
	for _, s := range b.commands {
		b.made = append(b.made, Command{Place{file, s.offset}, b.args[s.first:s.last:s.last]})
	}
	return b.made
}
