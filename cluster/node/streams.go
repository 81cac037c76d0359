package node

import (
	"time"

	"hyperkv/internal/topology"
)

// StreamKept is for how long logs are kept for a stream whose node is silent, or has restarted.
const StreamKept = 10 * time.Minute

// A heardStream is the last that a node has reported, in the run with a token.
type heardStream struct {
	*topology.Stream
	token string
	heard time.Time
}

// hear forgets a stream only if the same run says that it has ended: after a restart, the followers come back with their cursors.
func (s *heardStream) hear(h *hello) {
	if h.Report.Stream != nil || h.Token == s.token {
		*s = heardStream{h.Report.Stream, h.Token, time.Now()}
	}
}

// Streams are those that this node and others have reported within StreamKept.
func (n *Node) Streams() (streams []*topology.Stream) {
	if own := n.ownStream(); own != nil {
		streams = append(streams, own)
	}
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	for _, c := range n.contacts.byID {
		if c.stream.Stream != nil && time.Since(c.stream.heard) < StreamKept {
			streams = append(streams, c.stream.Stream)
		}
	}
	return streams
}

func (n *Node) ownStream() *topology.Stream {
	if n.o.Stream == nil {
		return nil
	}
	return n.o.Stream()
}

// neededByStreams is group.Options.Needed.
func (n *Node) neededByStreams(log int) (index uint64, bytesMax int64) {
	for i, s := range n.Streams() {
		if i == 0 || s.Needed[log] < index {
			index, bytesMax = s.Needed[log], n.o.StreamBytes()
		}
	}
	return index, bytesMax
}
