package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"
)

// MemberID is the ID of a node's replica; see Options.Incarnation. That of a node has no '#'.
func MemberID(node string, incarnation uint64) string {
	if incarnation == 0 {
		return node
	}
	return node + "#" + strconv.FormatUint(incarnation, 10)
}

// NodeOf is the node of a member.
func NodeOf(member string) string {
	node, _ := splitMemberID(member)
	return node
}

func splitMemberID(member string) (node string, incarnation uint64) {
	node, number, later := strings.Cut(member, "#")
	if later {
		incarnation, _ = strconv.ParseUint(number, 10, 64)
	}
	return node, incarnation
}

// A Member is a replica of a group.
type Member struct {
	ID    string
	Voter bool
}

// A Role is the part that a node has in a group.
type Role uint8

const (
	// Absent nodes are no members.
	Absent Role = iota
	// A Learner gets the log, and counts for no majority.
	Learner
	// A Voter counts, and may lead.
	Voter
)

// A group has so many members at most, with IDs of so many bytes: they fit into the label of a snapshot.
const (
	membersMax = 400
	idBytesMax = 128
)

// SetRole has the leader give another node a role, and returns when that is committed. A node that is to vote
// learns until it has caught up. After an error the change may still come about.
func (r *Replica) SetRole(ctx context.Context, id string, role Role) error {
	c := r.leaderContacts()
	switch {
	case c == nil:
		return ErrNotLeader
	case id == r.id && role != Voter:
		return errors.New("the leader stays a voter: transfer the lead first")
	}
	for {
		err := c.stepToward(ctx, id, role)
		if err != nil && (ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded)) {
			return fmt.Errorf("change the role of %s in group %d: %w", id, r.o.Group, err)
		}
		if err == nil && c.hasRole(id, role) {
			return nil
		}
	}
}

func (c *contacts) hasRole(id string, role Role) bool {
	return roleIn(*c.in.members.Load(), id) == role && roleIn(c.in.latestMembers(), id) == role
}

// stepToward makes one change of the members.
func (c *contacts) stepToward(ctx context.Context, id string, role Role) error {
	in, server, address := c.in, raft.ServerID(id), raft.ServerAddress(id)
	members := in.latestMembers()
	switch has := roleIn(members, id); {
	case has == role:
	case role == Absent:
		in.raft.RemoveServer(server, 0, in.timeout)
	case has == Absent:
		if err := checkMembers(append(members, Member{ID: id})); err != nil {
			return err
		}
		role = Learner
		in.raft.AddNonvoter(server, address, 0, in.timeout)
	case role == Learner:
		in.raft.DemoteVoter(server, 0, in.timeout)
	default:
		last := in.raft.LastIndex()
		if err := c.await(ctx, 1, func() bool { f := c.of(id); return f.ready && f.matched.index >= last }); err != nil {
			return err
		}
		in.raft.AddVoter(server, address, 0, in.timeout)
	}
	return c.await(ctx, dataTimeouts, func() bool { return c.hasRole(id, role) })
}

func roleIn(members []Member, id string) Role {
	switch {
	case slices.Contains(members, Member{id, true}):
		return Voter
	case slices.Contains(members, Member{id, false}):
		return Learner
	}
	return Absent
}

func foundingMembers(self string, founders []string) (members []Member, err error) {
	if !slices.Contains(founders, self) {
		return nil, fmt.Errorf("%q is not among the founders %q", self, founders)
	}
	for _, id := range slices.Sorted(slices.Values(founders)) {
		members = append(members, Member{id, true})
	}
	return members, checkMembers(members)
}

func checkMembers(members []Member) error {
	if len(members) > membersMax {
		return fmt.Errorf("a group has at most %d members", membersMax)
	}
	for i, m := range members {
		if m.ID == "" || len(m.ID) > idBytesMax {
			return fmt.Errorf("the ID of a node has 1 to %d bytes, not %d", idBytesMax, len(m.ID))
		}
		if roleIn(members[:i], m.ID) != Absent {
			return fmt.Errorf("%q is a member twice", m.ID)
		}
	}
	return nil
}

// appendMembers writes: how many │ (ID │ voter) …
func appendMembers(p []byte, members []Member) []byte {
	p = appendNumbers(p, uint64(len(members)))
	for _, m := range members {
		p = appendNumbers(appendText(p, m.ID), bit(m.Voter))
	}
	return p
}

func (d *decoder) members() []Member {
	members := make([]Member, d.atMost(membersMax))
	for i := range members {
		members[i] = Member{string(d.text()), d.flag()}
	}
	if err := checkMembers(members); err != nil {
		d.fail(err)
	}
	return members
}

func membersOf(c raft.Configuration) []Member {
	members := make([]Member, len(c.Servers))
	for i, s := range c.Servers {
		members[i] = Member{string(s.ID), s.Suffrage == raft.Voter}
	}
	return members
}

func configurationOf(members []Member) (c raft.Configuration) {
	for _, m := range members {
		s := raft.Server{ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.ID), Suffrage: raft.Nonvoter}
		if m.Voter {
			s.Suffrage = raft.Voter
		}
		c.Servers = append(c.Servers, s)
	}
	return c
}
