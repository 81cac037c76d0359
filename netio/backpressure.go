package netio

// A connection whose reading is paused is watched by neither gnet's poller nor the ring. Its input stays in the kernel,
// whose flow control then stops the client.
//
// gnet's Write needs the poller, so the output of such a connection is staged, and the slow list sends it. A client that
// has gone is noticed only when a send fails, or when reading is resumed.

// PauseReading stops reading from the socket until ResumeReading or Close. Bytes that have already been received may
// still be fed.
func (c *Conn) PauseReading() {
	if c.readingPaused || c.state != connOpen || c.attachment() == nil {
		return
	}
	if c.membership.joined {
		c.cancelRequest()
	} else if err := c.loop.poller.unwatch(c.fd); err != nil {
		c.fail(err)
		return
	}
	c.readingPaused = true
	if c.takeBackOutput(); c.staged.bytes > 0 {
		c.loop.watch(c)
	}
}

// ResumeReading undoes PauseReading.
func (c *Conn) ResumeReading() {
	if !c.readingPaused || c.state != connOpen || c.attachment() == nil {
		return
	}
	c.readingPaused = false
	if err := c.loop.poller.AddRead(c.attachment(), false); err != nil {
		c.fail(err)
	}
}

// sendsByGnet reports whether output that the kernel does not take may go into gnet's buffer.
func (c *Conn) sendsByGnet() bool { return c.gc != nil && !c.readingPaused }
