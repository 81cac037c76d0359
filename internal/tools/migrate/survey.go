package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"hyperkv/internal/client"
	"hyperkv/internal/slot"
	"hyperkv/resp"
)

// A Survey is what a server says of itself and of its cluster. Immutable once published.
type Survey struct {
	address Address
	runID   string
	silent  bool     // it has refused INFO
	own     bool     // it is a HyperKV
	annexes bool     // see KeepsStreamAnnexes
	members []member // none for a single server
	doubt   error    // why it is not known whether it is one
	lacks   []string // see LacksModule
}

// IsHyperKV reports whether the server can keep all that another HyperKV has.
func (s *Survey) IsHyperKV() bool { return s.own }

// moduleCommands has a command of each module whose values HyperKV has, by rdb.ModuleType.Module. Any user may ask for a command, but not
// for the list of modules.
var moduleCommands = map[string]string{"ReJSON": "JSON.GET", "bf": "BF.ADD", "search": "FT.SUGADD"}

// LacksModule reports whether the server has said that it does not know the commands of a module.
func (s *Survey) LacksModule(name string) bool { return slices.Contains(s.lacks, name) }

func (s *Survey) askForModules(c *client.Conn) {
	for name, command := range moduleCommands {
		if info, _ := c.Do("COMMAND", "INFO", command); len(info.Elems) == 1 && info.Elems[0].Null { // a refusal says nothing
			s.lacks = append(s.lacks, name)
		}
	}
}

// A member is a line of CLUSTER NODES.
type member struct {
	id, primary  string
	host         string // HOST:PORT
	self, moving bool
	slots        []slot.Range
}

// Look asks a server.
func Look(ctx context.Context, a Address) (*Survey, error) {
	c, err := dial(ctx, a)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	s := &Survey{address: a}
	if err := s.ask(c); err != nil {
		return nil, fmt.Errorf("%s: %w", a.Host, err)
	}
	return s, nil
}

func (s *Survey) ask(c *client.Conn) error {
	info, err := runCommand(c, "INFO", "server")
	if err != nil && !errors.As(err, new(resp.Error)) {
		return fmt.Errorf("INFO: %w", err)
	}
	s.runID, s.own = field(info.Text(), "run_id"), field(info.Text(), "server_name") == "hyperkv"
	s.annexes, s.silent = keepsAnnexes(info.Text()), err != nil
	if !s.own {
		s.askForModules(c)
	}
	mode := cmp.Or(field(info.Text(), "redis_mode"), field(info.Text(), "server_mode"))
	if mode == "" { // every user may say HELLO
		hello, _ := c.Do("HELLO", "2")
		if at := slices.IndexFunc(hello.Elems, func(v resp.Value) bool { return v.Text() == "mode" }); at >= 0 && at+1 < len(hello.Elems) {
			mode = hello.Elems[at+1].Text()
		}
	}
	if s.own && mode != "cluster" { // a node with sentinel_port calls itself standalone
		if section, _ := c.Do("INFO", "cluster"); field(section.Text(), "cluster_enabled") == "1" {
			mode = "cluster"
		}
	}
	if mode != "cluster" {
		if mode == "" {
			s.doubt = fmt.Errorf("%s does not say whether it is a node of a cluster: INFO: %w", s.address.Host, cmp.Or(err, errors.New("no mode")))
		}
		return nil
	}
	nodes, err := runCommand(c, "CLUSTER", "NODES")
	if err == nil {
		s.members, err = parseMembers(nodes.Text(), s.address.Host)
	}
	if err != nil {
		return fmt.Errorf("CLUSTER NODES: %w", err)
	}
	return nil
}

// parseMembers reads the answer of a node, which keeps the address at which it was asked.
func parseMembers(text, asked string) (all []member, err error) {
	const slotsFrom = 8
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) < slotsFrom || !strings.Contains(words[1], ":") {
			return nil, fmt.Errorf("%.100q is no node", line)
		}
		m := member{id: words[0], primary: words[3], host: asked, self: strings.Contains(words[2], "myself")}
		address, _, _ := strings.Cut(words[1], "@")
		if at := strings.LastIndexByte(address, ':'); !m.self {
			m.host = "" // unless it is known
			if at > 0 {
				m.host = net.JoinHostPort(strings.Trim(address[:at], "[]"), address[at+1:])
			}
		}
		for _, word := range words[slotsFrom:] {
			if word[0] == '[' {
				m.moving = true
			} else if r, err := slot.ParseRange(word); err == nil {
				m.slots = append(m.slots, r)
			} else {
				return nil, err
			}
		}
		all = append(all, m)
	}
	if !slices.ContainsFunc(all, func(m member) bool { return m.self }) {
		return nil, errors.New("the node itself is missing")
	}
	return all, nil
}

// Clustered says that the server is a node of a cluster.
func (s *Survey) Clustered() bool { return s.members != nil }

// Same says that two are of one server, or of one cluster.
func (s *Survey) Same(other *Survey) bool {
	return s.runID != "" && s.runID == other.runID ||
		s.Clustered() && slices.ContainsFunc(other.members, func(m member) bool { return m.id == s.self().id })
}

func (s *Survey) self() member {
	return s.members[slices.IndexFunc(s.members, func(m member) bool { return m.self })]
}

func (s *Survey) primaries() []member {
	return slices.DeleteFunc(slices.Clone(s.members), func(m member) bool { return m.slots == nil })
}

// at is the address of another node. A name that certificates have to bear stays, and an IP address is the node's.
func (a Address) at(host string) Address {
	if name, _, _ := net.SplitHostPort(a.Host); a.TLS != nil && a.TLS.ServerName == name && net.ParseIP(name) != nil {
		a.TLS = a.TLS.Clone()
		a.TLS.ServerName, _, _ = net.SplitHostPort(host)
	}
	a.Host = host
	return a
}

// SlotsOf are the slots whose keys a server has: all for a single one, and those of its primary for a replica.
func SlotsOf(ctx context.Context, a Address) ([]slot.Range, error) {
	s, err := Look(ctx, a)
	switch {
	case err != nil:
		return nil, err
	case !s.Clustered():
		return []slot.Range{{Last: slot.Count - 1}}, s.doubt
	case s.self().moving:
		return nil, errResharding(a.Host)
	}
	for _, m := range s.primaries() {
		if m.self || m.id == s.self().primary {
			return m.slots, nil
		}
	}
	return nil, fmt.Errorf("%s has no slots in its cluster", a.Host)
}

// HasDatabase returns an error if a server or cluster has no database of that number.
func HasDatabase(ctx context.Context, a Address, number int) error {
	if number == 0 {
		return nil
	}
	c, err := dial(ctx, a)
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := runCommand(c, "SELECT", strconv.Itoa(number)); err != nil {
		return fmt.Errorf("%s: SELECT %d: %w", a.Host, number, err)
	}
	return nil
}

func errResharding(host string) error {
	return fmt.Errorf("slots move to or from %s: finish the resharding, and begin again", host)
}
