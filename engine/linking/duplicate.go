package linking

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"hyperkv/cluster/sitelink"
)

// Two servers with one site_id would both be sent changes, and the reports of either would count as the site's
// acknowledgements. But changes are fetched only from the address in site_peers, so the writes of the other server
// would reach nobody. Therefore each end of a connection names its instance in the handshake:
//
//	a single server   "server " and a random text, which is new at each start
//	a cluster         "cluster " and its ID, the same on all nodes; after a recovery also recoveryMark and the epoch of that
//	""                a node that has not joined its cluster yet
//
// A port without a password knows its peers by their instances, so no client is shown one.
//
// A caller is a duplicate if another instance answers now at the site's addresses. While nobody answers there, the
// caller is let in, since a link may work in one direction only; it is disconnected when another instance answers.
//
// A server that is told so refuses writes and is not ready, unless another peer takes it for the site.
//
// The nodes that a cluster has given up in a recovery may return, and answer at the site's addresses too. Once a later
// recovery of a cluster has been seen, these nodes are refused in both directions.

const (
	serverInstance  = "server "
	clusterInstance = "cluster "
)

// recoveryMark stands between the ID of a cluster and the epoch of its last recovery.
const recoveryMark = " recovered "

// RecoveredClusterID is the Options.ClusterID of a cluster whose last recovery has an epoch.
func RecoveredClusterID(id string, epoch uint64) string {
	return id + recoveryMark + strconv.FormatUint(epoch, 10)
}

// instancesDiffer reports whether two instances cannot be one site. A cluster may have nodes that name none.
func instancesDiffer(a, b string) bool {
	return a != b && (a != "" && b != "" || strings.HasPrefix(a+b, serverInstance))
}

func instance(o Options, run string) string {
	if o.ClusterID == nil {
		return serverInstance + run
	}
	if id := o.ClusterID(); id != "" {
		return clusterInstance + id
	}
	return ""
}

// identity is what is known of the server behind a peer's site_id.
type identity struct {
	// These are guarded by peers.mu.
	answered   bool
	instance   string // that has answered last
	admitted   string // the instance of the last link, in either direction
	callers    map[*sitelink.Conn]struct{}
	warnedLast time.Time
	// accusation is the peer's refusal of this server as a duplicate. It stands until a link with the peer is made.
	accusation error
	// recovered is the instance, without its mark, that has last shown a recovery, and recoveredAt its highest epoch.
	recovered   string
	recoveredAt uint64

	probing sync.Mutex // lets the callers of all shards share a probe; guards what follows
	probed  time.Time  // when the last probe began
	answers []probeAnswer
}

var errLeftBehind = errors.New("the node is no member of the site's cluster since that was recovered")

// checkRecovery notes the recovery that an instance shows, and refuses an instance that a recovery has left behind. It needs
// peers.mu.
func (id *identity) checkRecovery(instance string) error {
	cluster, number, _ := strings.Cut(instance, recoveryMark)
	epoch, _ := strconv.ParseUint(number, 10, 64) // 0 without a recovery
	if (cluster == id.recovered || instance == "") && epoch < id.recoveredAt {
		return errLeftBehind
	}
	if epoch > 0 {
		id.recovered, id.recoveredAt = cluster, epoch
	}
	return nil
}

type probeAnswer struct{ address, instance string }

// duplicateCause is how the refusal of a duplicate begins. The whole must fit the 200 bytes that a site shows.
const duplicateCause = "duplicate site_id"

// admitCaller returns why a caller is a duplicate. Otherwise leave is to be called when the connection ends.
func (s *Site) admitCaller(conn *sitelink.Conn, addresses []string) (leave func(), err error) {
	id := &s.peers.all[conn.Site].identity
	unlock := s.peers.lock()
	if err := id.checkRecovery(conn.Instance); err != nil {
		unlock()
		return nil, fmt.Errorf("%s %d: %w", duplicateCause, conn.Site, err)
	}
	if id.callers == nil {
		id.callers = map[*sitelink.Conn]struct{}{}
	}
	id.callers[conn] = struct{}{} // before the probe, so that no later answer misses it
	known := id.answered && !instancesDiffer(id.instance, conn.Instance)
	unlock()
	leave = func() {
		defer s.peers.lock()()
		delete(id.callers, conn)
	}
	if known {
		return leave, nil
	}
	if address := s.rivalOf(conn, addresses); address != "" {
		leave()
		return nil, fmt.Errorf("%s %d: another server with it answers at %s. The writes of this server reach no other site", duplicateCause, conn.Site, address)
	}
	return leave, nil
}

// rivalOf returns an address of the caller's site at which another instance answers now, "" if there is none or if
// the caller's own instance answers too.
func (s *Site) rivalOf(caller *sitelink.Conn, addresses []string) (address string) {
	id, called := &s.peers.all[caller.Site].identity, time.Now()
	id.probing.Lock()
	defer id.probing.Unlock()
	if !id.probed.After(called) {
		id.probed = time.Now()
		id.answers = s.probe(caller.Site, addresses)
	}
	for _, a := range id.answers {
		if !instancesDiffer(a.instance, caller.Instance) {
			return ""
		}
		address = a.address
	}
	return address
}

// probe asks all addresses of a site at once who is there.
func (s *Site) probe(site int, addresses []string) (answers []probeAnswer) {
	var all sync.WaitGroup
	var mu sync.Mutex
	for _, address := range addresses {
		all.Go(func() {
			if conn, err := s.links.Dial(s.ctx, site, address); err == nil {
				conn.Close()
				mu.Lock()
				defer mu.Unlock()
				answers = append(answers, probeAnswer{address, conn.Instance})
			}
		})
	}
	all.Wait()
	return answers
}

// noteAnswer notes the instance that has answered at an address of its site, and disconnects the callers that differ. It
// refuses an instance that a recovery has left behind.
func (ps *peers) noteAnswer(conn *sitelink.Conn) error {
	var duplicates []*sitelink.Conn
	unlock := ps.lock()
	id := &ps.all[conn.Site].identity
	if err := id.checkRecovery(conn.Instance); err != nil {
		unlock()
		return err
	}
	id.answered, id.instance = true, conn.Instance
	for caller := range id.callers {
		if instancesDiffer(caller.Instance, conn.Instance) {
			duplicates = append(duplicates, caller)
		}
	}
	unlock()
	for _, caller := range duplicates { // without the lock, which the connection's beat needs
		caller.Close()
	}
	return nil
}

// whyDuplicate returns a peer's accusation, or nil if there is none or if some peer is linked. A node that leads nothing hears no
// news, and leaves the question to the leaders.
func (s *Site) whyDuplicate() (why error) {
	if outdated := s.outdated.Load(); outdated != nil {
		return *outdated
	}
	unlock := s.peers.lock()
	for site := range s.peers.all {
		if accusation := s.peers.all[site].identity.accusation; accusation != nil {
			why = fmt.Errorf("site %d refuses this server: %w", site, accusation)
		}
	}
	unlock()
	if desks := s.desksNow(); len(desks) == 0 || why != nil && slices.ContainsFunc(desks, (*Desk).isLinked) {
		return nil
	}
	return why
}

func (d *Desk) isLinked() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range d.peers {
		if !p.linked.IsEmpty() {
			return true
		}
	}
	return false
}

// reviewDuplicate has writes refused by whyDuplicate.
func (s *Site) reviewDuplicate() { s.engine.RefuseWritesOfSite(s.whyDuplicate()) }

// refuseAsOutdated treats this server as a duplicate of its earlier self.
func (s *Site) refuseAsOutdated(why error) {
	if s.outdated.CompareAndSwap(nil, &why) {
		s.log.Error("this site takes no more writes", "err", why)
		s.reviewDuplicate()
	}
}

// warnOfDuplicate logs a refused duplicate, at most once a minute for a site.
func (ps *peers) warnOfDuplicate(site int, from net.Addr) {
	defer ps.lock()()
	if p := &ps.all[site]; time.Since(p.identity.warnedLast) > time.Minute {
		p.identity.warnedLast = time.Now()
		ps.log.Warn("a second server with the same site_id was refused: stop it, or give it a site_id of its own",
			"site", site, "from", from.String(), "site_peers", strings.Join(p.addresses, ","))
	}
}

func (ps *peers) noteAdmitted(conn *sitelink.Conn) {
	defer ps.lock()()
	ps.all[conn.Site].identity.admitted = conn.Instance
}

// hasAdmitted reports whether an instance is that of the last link with some peer.
func (ps *peers) hasAdmitted(instance string) bool {
	defer ps.lock()()
	for site := range ps.all {
		if instance != "" && ps.all[site].identity.admitted == instance {
			return true
		}
	}
	return false
}
