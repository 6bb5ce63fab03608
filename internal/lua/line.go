package lua

// Line returns the script line that is calling the Host, or 0 if the caller is not a Lua function.
func (in *Interp) Line() int {
	if f, _ := in.level(1); f != nil && f.fn != nil {
		return f.line()
	}
	return 0
}
