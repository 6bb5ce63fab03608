package dstest

// Packable is a container that has a packed form. B is packed.Buffer, whose package's tests import this one.
type Packable[B any] interface {
	PackedLen() int
	Pack(b []byte)
	Unpack(b []byte, buf *B)
	Detach()
}

// Repack packs c if that takes at most maxLen bytes, and unpacks it again in one of the ways that allow changes. It then
// overwrites the memory that c must no longer use.
func Repack[B any](p *Program, c Packable[B], maxLen int) {
	n := c.PackedLen()
	if n > maxLen {
		return
	}
	form := make([]byte, 1+n)[1:] // not aligned
	c.Pack(form)
	defer clear(form)

	buf := new(B)
	switch p.Int(3) {
	case 0:
		c.Unpack(form, nil)
	case 1:
		c.Unpack(form, buf)
	default:
		c.Unpack(form, buf)
		c.Detach()
		*buf = *new(B)
	}
}
