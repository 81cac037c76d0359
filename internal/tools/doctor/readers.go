package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/quantity"
)

const (
	// A client does not read if unreadBytesMin wait for it in the server, beyond what the sockets hold, and it takes
	// less than takenBytesMin of them within readPatience.
	unreadBytesMin = 256 << 10
	takenBytesMin  = 64 << 10
	readPatience   = 500 * time.Millisecond
)

// checkSlowReaders finds clients that leave their replies in the server.
func checkSlowReaders(ctx context.Context, e *exam, s *server, f *findings) {
	var stuck []fields
	err := e.talk(ctx, s, func(c *client.Conn) error {
		before, err := backedUp(c)
		if len(before) == 0 {
			return err
		}
		select {
		case <-time.After(readPatience):
		case <-ctx.Done():
		}
		after, err := backedUp(c)
		taken := func(client fields) int64 { return client.number("tot-net-out") - client.number("omem") }
		for id, now := range after {
			if then := before[id]; then != nil && taken(now)-taken(then) < takenBytesMin {
				stuck = append(stuck, now)
			}
		}
		return err
	})
	if err != nil {
		explainUnasked(f, "clients", err)
	}
	if len(stuck) > 0 {
		slices.SortFunc(stuck, func(a, b fields) int {
			return cmp.Or(cmp.Compare(b.number("omem"), a.number("omem")), cmp.Compare(a.number("id"), b.number("id")))
		})
		var details []string
		var unread int64
		for _, c := range stuck {
			unread += c.number("omem")
			details = append(details, fmt.Sprintf("id %s at %s, name %.*q, user %.*q, last command %s: %s", c["id"], c["addr"],
				nameRunesMax, c["name"], nameRunesMax, c["user"], c["cmd"], quantity.Bytes(c.number("omem"))))
		}
		f.add(Warning, "%s of replies wait for %s that read nothing within %v. Output buffers count towards max_memory.", quantity.Bytes(unread), count(len(stuck), "client"), readPatience).
			show(details...).advise("Fix the client, or disconnect it with CLIENT KILL ID. maxmemory_clients and client_output_buffer_limit disconnect such clients automatically.")
	}
	if n := s.info.number("client_output_buffer_limit_disconnections") + s.info.number("evicted_clients"); n > 0 {
		f.add(Note, "The server has disconnected %s for exceeding buffer limits.", count(n, "client")).
			advise("Make clients read replies sooner or request less at a time, or raise client_output_buffer_limit or maxmemory_clients.")
	}
	f.otherwise("All clients read their replies.")
}

// backedUp are the clients for which much waits, by ID. Replicas are peers.
func backedUp(c *client.Conn) (map[string]fields, error) {
	list, err := c.Do("CLIENT", "LIST")
	if err != nil {
		return nil, err
	}
	clients := map[string]fields{}
	for line := range strings.Lines(list.Text()) {
		if client := parseFields(line, " ", "="); client.number("omem") >= unreadBytesMin && !strings.Contains(client["flags"], "S") {
			clients[client["id"]] = client
		}
	}
	return clients, nil
}
