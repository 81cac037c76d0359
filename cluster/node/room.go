package node

import "fmt"

// A RoomError says that a cluster has more shards than the Host has room for. A Host gets its room when it starts.
type RoomError struct{ Shards, Room int }

func (e *RoomError) Error() string {
	return fmt.Sprintf("the cluster has %d shards, and this node has made room for %d before it knew that: start it again", e.Shards, e.Room)
}

// bootstrapRoom is how many shards the node accepts for a new cluster, which gets the least number that its nodes accept. A node
// that has no number in its Rules accepts the number that another node has there, although it may have to start again for the room.
// It is called under the lock of the contacts.
func (n *Node) bootstrapRoom() int {
	room := n.host.Shards()
	for _, c := range n.contacts.byID {
		if theirs := c.hello.Rules; n.o.Rules.Shards == 0 && c.hello.Cluster == "" && n.o.Rules.Match(theirs, "") == nil {
			room = max(room, theirs.Shards)
		}
	}
	return room
}
