package comparison

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// FindPeers returns the Redis and the Valkey of this machine. The variables REDIS8 and VALKEY9 name
// their executables; a peer without a variable is looked for on PATH.
func FindPeers() ([]Server, error) {
	var peers []Server
	onPath := PeersOnPath()
	for _, known := range []struct{ variable, program string }{{"REDIS8", "redis-server"}, {"VALKEY9", "valkey-server"}} {
		peer := ServerAt(known.program)
		if name := os.Getenv(known.variable); name != "" {
			var err error
			if peer.Path, err = Executable(name); err != nil {
				return nil, fmt.Errorf("%s: %w", known.variable, err)
			}
			peers = append(peers, peer)
		} else if i := slices.IndexFunc(onPath, func(s Server) bool { return s.Brand == peer.Brand }); i >= 0 {
			peers = append(peers, onPath[i])
		}
	}
	return peers, nil
}

// Executable returns the absolute path of a program. A server starts in a directory of its own,
// where a relative path would name nothing.
func Executable(name string) (string, error) {
	path, err := exec.LookPath(name)
	if err != nil {
		return "", err
	}
	return filepath.Abs(path)
}

// DefaultIOThreads is the io-threads of the peers on this machine: all cores but the generator's, from 2 to 8.
func DefaultIOThreads() int { return min(max(runtime.NumCPU()-1, 2), 8) }

// withIOThreads adds a second server for each Redis and Valkey among the peers, which has io-threads.
func (p Plan) withIOThreads() Plan {
	if p.IOThreads < 2 {
		return p
	}
	peers := slices.Clone(p.Peers)
	for _, s := range p.Peers {
		if s.Brand != HyperKV {
			s.Name += " io-threads"
			// Before version 8 the threads only write, unless they are told to read.
			s.Args = append(slices.Clone(s.Args), "--io-threads", strconv.Itoa(p.IOThreads), "--io-threads-do-reads", "yes")
			peers = append(peers, s)
		}
	}
	p.Peers = peers
	return p
}

// withEach returns the plan with a change made to a copy of each server.
func (p Plan) withEach(change func(*Server)) Plan {
	p.Peers = slices.Clone(p.Peers)
	change(&p.Subject)
	for i := range p.Peers {
		change(&p.Peers[i])
	}
	return p
}

// numberNamesakes renames the second and later peers of one name, since figures are filed by name.
func numberNamesakes(peers []Server) {
	seen := map[string]int{}
	for i, s := range peers {
		if seen[s.Name]++; seen[s.Name] > 1 {
			peers[i].Name = fmt.Sprintf("%s (%d)", s.Name, seen[s.Name])
		}
	}
}

// A Baseline is a set of servers, the best of which is the 1 of a row. The best server is chosen
// for each figure: the fastest server and the one with the least CPU time may differ.
type Baseline struct {
	Name     string
	Includes func(server string) bool
}

// BestPeer is the name of the baseline that PeersOf returns.
const BestPeer = "the best peer"

// PeersOf is the baseline of the targets: all servers but the subject and other builds of HyperKV.
func PeersOf(subject string) Baseline {
	return Baseline{BestPeer, func(server string) bool { return server != subject && !strings.Contains(server, "HyperKV") }}
}

// Only is the baseline of a single server.
func Only(name string) Baseline {
	return Baseline{name, func(server string) bool { return server == name }}
}

// Least returns the baseline's figure with the lowest value, or the zero figure if the baseline
// has none. A value of 0 was not measured.
func Least[F any](figures []F, base Baseline, of func(F) (server string, value float64)) (best F) {
	lowest := 0.0
	for _, f := range figures {
		if server, value := of(f); value != 0 && base.Includes(server) && (lowest == 0 || value < lowest) {
			best, lowest = f, value
		}
	}
	return best
}

// Most is least for a value of which more is better.
func Most[F any](figures []F, base Baseline, of func(F) (server string, value float64)) F {
	return Least(figures, base, func(f F) (string, float64) {
		server, value := of(f)
		return server, -value
	})
}

// Fastest is the baseline's figure with the most requests per second.
func Fastest(c SpeedCase, base Baseline) SpeedFigure {
	return Most(c.Figures, base, func(f SpeedFigure) (string, float64) { return f.Server, f.Rate })
}

// Cheapest is the baseline's figure with the least CPU time per request.
func Cheapest(c SpeedCase, base Baseline) SpeedFigure {
	return Least(c.Figures, base, func(f SpeedFigure) (string, float64) { return f.Server, f.ServerMicros })
}

// SmallestMemory is the baseline's figure with the least overhead per item.
func SmallestMemory(r MemoryRow, base Baseline) MemoryFigure {
	return Least(r.Figures, base, func(f MemoryFigure) (string, float64) { return f.Server, f.Overhead })
}

// SmallestConnections is the baseline's figure with the least memory per connection.
func SmallestConnections(r ConnectionRow, base Baseline) ConnectionFigure {
	return Least(r.Figures, base, func(f ConnectionFigure) (string, float64) { return f.Server, f.Bytes })
}

// snapshotBests are a baseline's best snapshots, by each measure.
type snapshotBests struct{ Wait, Growth, Size, Plain, Load SnapshotFigure }

// BestSnapshots chooses the baseline's best figure for each measure of a snapshot.
func BestSnapshots(d *Durability, base Baseline) snapshotBests {
	return snapshotBests{
		Wait:   Least(d.Snapshots, base, func(f SnapshotFigure) (string, float64) { return f.Server, f.Beside }),
		Growth: Least(d.Snapshots, base, func(f SnapshotFigure) (string, float64) { return f.Server, f.Growth }),
		Size:   Least(d.Snapshots, base, func(f SnapshotFigure) (string, float64) { return f.Server, f.Bytes }),
		Plain:  Least(d.Snapshots, base, func(f SnapshotFigure) (string, float64) { return f.Server, f.Plain }),
		Load:   Most(d.Snapshots, base, func(f SnapshotFigure) (string, float64) { return f.Server, f.Load }),
	}
}

// FastestRecovery is the baseline's figure with the fastest replay of the AOF.
func FastestRecovery(d *Durability, base Baseline) RecoveryFigure {
	return Most(d.Recovery, base, func(f RecoveryFigure) (string, float64) { return f.Server, f.Rate })
}
