package console

import (
	"context"
	"net"

	"hyperkv/internal/client"
	"hyperkv/internal/tools/watch"
	"hyperkv/internal/topology"
)

// A Server is the one that a console belongs to. Any goroutine may call its methods.
type Server interface {
	// Connect opens a connection that speaks RESP, on which nobody has logged in.
	Connect(Visitor) (net.Conn, error)
	// Verify reports whether a user could log in now, without noting the attempt anywhere.
	Verify(user, password string) (accepted, needsPassword bool)
	Access() Access
	// Refusal returns why a user may not run a command, or nil. The question is not noted in the ACL log.
	Refusal(user string, args ...string) error
	// UserDatabases returns the databases of a user in ascending order. confined is false if the user may use all.
	UserDatabases(user string) (databases []int, confined bool)

	Databases() int
	// Site reports whether the server takes part in active-active replication.
	Site() bool
	// Cluster returns nil on a single server.
	Cluster() *topology.Status
	// Locate returns the shard of a key and, in a cluster, its Raft group.
	Locate(key []byte) (shard, group int)
	// ConnectNode opens a connection to a node of the cluster, on which commands run as the user.
	ConnectNode(ctx context.Context, node, user string, database int) (*client.Conn, error)

	// The remaining methods check no permission. Counters is a watch.Counters, and only the recorder calls it.
	Counters() (info string, latencies []byte)
	Settings() []Setting
	Files() watch.Files
	// Examine runs the doctor's checks as a user.
	Examine(ctx context.Context, user, password string) ([]Finding, error)
}

// A Setting is a value of the configuration, and where the value came from.
type Setting struct {
	Name       string `json:"name"`
	ConfigName string `json:"configName"`
	Value      string `json:"value"`
	Default    string `json:"default"`
	Origin     string `json:"origin"`
	Meaning    string `json:"meaning"`
	// Secret reports that the setting has a value, and that Value is left empty.
	Secret bool `json:"secret,omitempty"`
	// Inert reports that the setting is accepted for compatibility and has no effect.
	Inert bool `json:"inert,omitempty"`
}

// A Finding is one result of the doctor.
type Finding struct {
	Check   string   `json:"check"`
	Level   string   `json:"level"`
	Node    string   `json:"node,omitempty"`
	Text    string   `json:"text"`
	Advice  string   `json:"advice,omitempty"`
	Details []string `json:"details,omitempty"`
}
