package sentinel

import (
	"time"

	"hyperkv/internal/topology"
)

// A client usually asks for the master because its connection has just broken, and the followers of a killed leader need an
// election timeout to miss it. Naming the dead leader meanwhile would send the client into its back-off, which is 2 s in Celery.
// So a lookup takes these steps:
//
//  1. While there is no master, wait, unless the master counts as down.
//  2. If another node is the master, greet that node. A node that does not answer is no master any more: go back to 1.

// electionPoll is how often a waiting lookup looks for the master.
const electionPoll = 5 * time.Millisecond

// awaitView returns when there is a master that has just answered, or when the master counts as down.
func (c *client) awaitView() view {
	c.countHost()
	s := c.server
	var greeted *topology.Node
	var greetingEnded <-chan struct{}
	answered := false
	for c.ctx.Err() == nil {
		master, down := s.o.Cluster.Master()
		switch {
		case master == nil && down, master != nil && master.ID == s.o.NodeID:
			return c.viewOf(master)
		case master == nil:
			greeted, greetingEnded = nil, nil
		case greeted == nil || greeted.ID != master.ID:
			greeted, greetingEnded, answered = master, s.greet(master.ID), false
		case answered:
			return c.viewOf(master)
		}
		select {
		case <-greetingEnded:
			answered = true
		case <-time.After(electionPoll):
		case <-c.ctx.Done():
		}
	}
	return c.viewOf(nil)
}

// currentView is the view without waiting.
func (c *client) currentView() view {
	master, _ := c.server.o.Cluster.Master()
	return c.viewOf(master)
}

// greet returns a channel that is closed when a greeting to a node has ended. Lookups share a greeting that is under way.
func (s *Server) greet(id string) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.greetings[id] == nil {
		s.greetings[id] = make(chan struct{})
		s.running.Go(func() {
			s.o.Cluster.Greet(id)
			s.mu.Lock()
			defer s.mu.Unlock()
			close(s.greetings[id])
			delete(s.greetings, id)
		})
	}
	return s.greetings[id]
}
