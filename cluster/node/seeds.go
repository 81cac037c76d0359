package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// A Resolver is the DNS, as net.Resolver is.
type Resolver interface {
	LookupHost(ctx context.Context, host string) ([]string, error)
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
}

// greetPatience is how long looking up the seeds may take, and how long greeting them.
const greetPatience = 2 * time.Second

// resolveSeeds finds their addresses. The error is about the first that has none.
func (n *Node) resolveSeeds() (addresses []string, err error) {
	ctx, cancel := context.WithTimeout(n.ctx, greetPatience)
	defer cancel()
	for _, seed := range n.o.Seeds {
		for _, target := range SeedTargets(ctx, n.o.Resolver, seed, n.o.Self.ClusterPort) {
			host, port, _ := net.SplitHostPort(target)
			found, failed := n.o.Resolver.LookupHost(ctx, host)
			err = cmp.Or(err, failed)
			// A name with both kinds, such as localhost, would count each node twice.
			if same := slices.DeleteFunc(slices.Clone(found), func(ip string) bool { return isIPv6(ip) != isIPv6(n.o.Self.Host) }); len(same) > 0 {
				found = same
			}
			for _, ip := range found {
				addresses = append(addresses, net.JoinHostPort(ip, port))
			}
		}
	}
	return addresses, err
}

func isIPv6(host string) bool { return strings.Contains(host, ":") }

// SeedTargets gives a seed its port. Without one it is the name of SRV records, or else has that of this node.
func SeedTargets(ctx context.Context, resolver Resolver, seed string, ownPort int) (targets []string) {
	if _, _, err := net.SplitHostPort(seed); err == nil {
		return []string{seed}
	}
	if strings.HasPrefix(seed, "_") { // a headless service has records for each of its ports under its own name
		_, records, _ := resolver.LookupSRV(ctx, "", "", seed)
		for _, r := range records {
			targets = append(targets, net.JoinHostPort(r.Target, strconv.Itoa(int(r.Port))))
		}
	}
	if targets == nil {
		targets = append(targets, net.JoinHostPort(seed, strconv.Itoa(ownPort)))
	}
	return targets
}

// greetAll says hello to whoever is at some addresses, and returns the answers of the other nodes. The error is
// about the first address that has given none.
func (n *Node) greetAll(addresses []string, mine hello) ([]hello, error) {
	slices.Sort(addresses)
	addresses = slices.Compact(addresses)
	answers, errs := make([]hello, len(addresses)), make([]error, len(addresses))
	var greeting sync.WaitGroup
	for i, address := range addresses {
		greeting.Go(func() {
			if answers[i], errs[i] = n.greet(address, mine); errs[i] != nil {
				errs[i] = fmt.Errorf("%s: %w", address, steady(errs[i]))
			}
		})
	}
	greeting.Wait()
	// A refusal says more than silence.
	refused := slices.IndexFunc(errs, func(err error) bool { return err != nil && !errors.Is(err, errSilent) })
	return slices.DeleteFunc(answers, func(h hello) bool { return h.Token == "" || h.Token == n.token }), cmp.Or(errs[max(refused, 0):]...)
}

var errSilent = errors.New("no answer")

// steady is an error without the port of one attempt, so that it is logged once.
func steady(err error) error {
	var op *net.OpError
	switch {
	case errors.Is(err, net.ErrClosed): // for want of patience
		return errSilent
	case !errors.As(err, &op):
		return err
	case op.Op == "dial":
		return fmt.Errorf("%w: %w", errSilent, op.Err)
	}
	return op.Err
}

func (n *Node) greet(address string, mine hello) (theirs hello, err error) {
	ctx, cancel := context.WithTimeout(n.ctx, greetPatience)
	defer cancel()
	dial := func() (net.Conn, error) { return n.o.Dial(ctx, address) }
	text, _ := json.Marshal(mine) // numbers and texts cannot fail
	if text, err = n.network.DialAndAsk(ctx, dial, encodePart("hello", 0, text, 0)); err == nil {
		err = json.Unmarshal(text, &theirs)
	}
	return theirs, err
}
