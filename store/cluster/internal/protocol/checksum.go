package protocol

// A Checksum identifies a committed entry, and holds the sum of the hashes of the entries from some start up to it.
type Checksum struct{ Index, Term, Sum uint64 }

// MaxChecksums limits the length of a History.
const MaxChecksums = 256

// A History holds some of the checksums of one member's log. It is also stored on disk. The zero History is unknown.
type History struct {
	Member, Epoch uint64
	Start         uint64     // the sums cover the entries after this index
	Checksums     []Checksum // sorted by index
}

// Last returns the checksum with the highest index, or the zero Checksum.
func (h *History) Last() Checksum {
	if len(h.Checksums) == 0 {
		return Checksum{}
	}
	return h.Checksums[len(h.Checksums)-1]
}

// Encode returns the form of h for a file, or for the Context of a MsgApp or MsgSnap, which Raft does not use.
func (h History) Encode() []byte {
	var c codec
	h.walk(&c)
	return c.buf
}

// DecodeHistory is the inverse of [History.Encode]. It returns the zero History if b is empty or malformed, and ignores
// any bytes that a later version appends.
func DecodeHistory(b []byte) (h History) {
	c := codec{buf: b, decoding: true}
	h.walk(&c)
	if c.err != nil {
		return History{}
	}
	return h
}

func (h *History) walk(c *codec) {
	c.numbers(&h.Member, &h.Epoch, &h.Start)
	var previous Checksum
	list(c, &h.Checksums, MaxChecksums, func(p *Checksum) {
		p.walk(c)
		c.check(h.Start > 0 && p.Index >= h.Start && p.Index > previous.Index && p.Term >= previous.Term)
		previous = *p
	})
}

func (p *Checksum) walk(c *codec) { c.numbers(&p.Index, &p.Term, &p.Sum) }
