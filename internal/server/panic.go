package server

// serveContained is serve. After a panic it returns nil, so that only this connection ends.
func (c *conn) serveContained() (err error) {
	defer func() {
		if v := recover(); v != nil {
			failure := c.srv.eng.Recovered("client connection", v)
			c.srv.eng.Contained("client connection", func() { c.reportPanic(failure) })()
			err = nil
		}
	}()
	return c.serve()
}

// reportPanic sends the replies of the completed commands, and an error for the interrupted one.
func (c *conn) reportPanic(err error) {
	c.quit = true
	c.blocking.end(c.srv.eng.Cancel, wokenGone)
	if c.dispatching && c.replica == nil {
		c.out.Truncate(min(c.mark, c.out.Len()))
		c.writeError(err)
	}
	c.flush()
}

// end releases everything that the connection holds. If that panics, it still closes the connection.
func (c *conn) end() {
	defer c.srv.done.Done()
	err := c.srv.eng.Contain("client connection", func() error {
		c.leave()
		if c.guest != nil {
			c.guest.host.Left()
		}
		return nil
	})
	if err != nil {
		c.cut()
	}
}

// goContained runs a task in a goroutine that Close waits for, and contains its panic.
func (s *Server) goContained(task string, f func()) { s.done.Go(s.eng.Contained(task, f)) }
