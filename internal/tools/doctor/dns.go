package doctor

import (
	"context"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/engine/replicated"
	"hyperkv/internal/config"
)

// lookupMax is how long a name may take. A node gives all of cluster_join two seconds.
const lookupMax = time.Second

// A target is a host with its port, at which a setting says that a peer is.
type target struct {
	setting, address string
	// What looking it up has given.
	resolved []string
	err      error
	took     time.Duration
}

// lookUpTargets finds the peers of the settings, as the server would.
func (e *exam) lookUpTargets(ctx context.Context) (targets []*target) {
	ctx, cancel := context.WithTimeout(ctx, e.patience())
	defer cancel()
	c := e.settings
	for seed := range strings.FieldsSeq(c.Text("cluster_join")) {
		began := e.Machine.Now()
		for _, address := range node.SeedTargets(ctx, e.Resolver, seed, replicated.ClusterPort(c)) {
			targets = append(targets, &target{setting: "cluster_join", address: address, took: e.Machine.Now().Sub(began)})
		}
	}
	sites := config.SitePeers(c.Text("site_peers"))
	for _, site := range slices.Sorted(maps.Keys(sites)) {
		for _, address := range sites[site] {
			targets = append(targets, &target{setting: "site_peers", address: address})
		}
	}
	if host, port, follows := strings.Cut(c.Text("replicaof"), " "); follows {
		targets = append(targets, &target{setting: "replicaof", address: net.JoinHostPort(host, port)})
	}
	targets = targets[:min(len(targets), peersMax)]
	var all sync.WaitGroup
	for _, t := range targets {
		all.Go(func() {
			began := e.Machine.Now()
			t.resolved, t.err = e.resolve(ctx, t.address)
			t.took += e.Machine.Now().Sub(began)
		})
	}
	all.Wait()
	return targets
}

// checkDNS looks at the names in the settings.
func checkDNS(ctx context.Context, e *exam, f *findings) {
	if e.settings == nil {
		skipWithoutSettings(e, f)
		return
	}
	level, there := Warning, ""
	if e.process == nil {
		level, there = Note, " The server may use another resolver than this machine: run the doctor on the server's machine."
	}
	names := 0
	for _, t := range e.lookUpTargets(ctx) {
		host, _, _ := net.SplitHostPort(t.address)
		if !isName(host) {
			continue
		}
		names++
		if t.err != nil {
			f.add(level, "The name %s in %s does not resolve.", host, t.setting).because(t.err).
				advise("Correct the name or its DNS record. A headless service must also publish pods that are not ready.%s", there)
		} else if t.took > lookupMax {
			f.add(level, "Resolving %s in %s takes %v, which delays each new connection to that peer.", host, t.setting, t.took.Round(100*time.Millisecond)).
				advise("Check the name servers and the search list in /etc/resolv.conf, or use a fully qualified name with a trailing dot.%s", there)
		}
	}
	if names == 0 {
		f.add(Skipped, "No peer is configured by host name.")
	}
	f.otherwise("Resolved %s of peers, each within %v.", count(names, "name"), lookupMax)
}
