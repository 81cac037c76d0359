package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"hyperkv/internal/backoff"
	"hyperkv/internal/slot"
	"hyperkv/resp"
)

// routes are the connections to a cluster. Where the addresses that nodes announce are out of reach, as behind a
// forwarded port, all keys go to one node unless that answers MOVED. They belong to one goroutine.
type routes struct {
	replace bool // as in ServerOptions
	ctx     context.Context
	first   Address
	survey  *Survey            // the last
	hosts   []string           // by slot; "" for the node of the survey
	direct  bool               // keys go to their leaders
	servers map[string]*Server // by host
}

// The time between two attempts doubles from retryMin to retryMax.
const retryMin, retryMax = 50 * time.Millisecond, time.Second

// A lostError says that a connection has failed.
type lostError struct{ error }

func (e lostError) Unwrap() error { return e.error }

// replyCode is the first word of a server's error, "" for any other.
func replyCode(err error) string {
	var reply resp.Error
	errors.As(err, &reply)
	code, _, _ := strings.Cut(string(reply), " ")
	return code
}

// passing says that another attempt may succeed.
func passing(err error) bool {
	if code := replyCode(err); code != "" {
		return slices.Contains([]string{"MOVED", "ASK", "TRYAGAIN", "CLUSTERDOWN", "LOADING"}, code)
	}
	return errors.As(err, new(lostError))
}

// probePatience is how long a node may be silent and count as in reach.
const probePatience = 2 * time.Second

// reachesAll says that all primaries of a cluster answer at their addresses.
func (r *routes) reachesAll(s *Survey) bool {
	return !slices.ContainsFunc(s.primaries(), func(m member) bool {
		a := r.first.at(m.host)
		a.Patience = probePatience
		other, err := Look(r.ctx, a)
		return err != nil || !other.Same(s)
	})
}

func (r *routes) adopt(s *Survey) {
	r.survey, r.hosts = s, make([]string, slot.Count)
	for _, m := range s.members {
		for _, slots := range m.slots {
			for at := slots.First; at <= slots.Last && r.direct; at++ {
				r.hosts[at] = m.host
			}
		}
	}
}

func (r *routes) hostOf(key []byte) string {
	return cmp.Or(r.hosts[slot.Of(key)], r.survey.address.Host)
}

func (r *routes) server(host string) (*Server, error) {
	if r.servers[host] == nil {
		s, err := NewServer(r.ctx, r.first.at(host), ServerOptions{Replace: r.replace})
		if err != nil {
			return nil, lostError{err}
		}
		r.servers[host] = s
	}
	return r.servers[host], nil
}

// insist repeats an attempt over new connections, for as long as a server may be silent.
func (r *routes) insist(attempt func() error) error {
	pauses := backoff.Backoff{Min: retryMin, Max: retryMax}
	for end := time.Now().Add(cmp.Or(max(r.first.Patience, 0), patienceDefault)); ; r.lookAgain() {
		err := attempt()
		if err == nil || !passing(err) || r.ctx.Err() != nil {
			return err
		}
		if time.Now().After(end) {
			return fmt.Errorf("the cluster of %s takes nothing more: %w", r.first.Host, err)
		}
		for _, s := range r.servers {
			if s.piecemeal { // a piece that is still on its way would be there twice
				return fmt.Errorf("%w; a key may have arrived in part: import again with --replace", err)
			}
		}
		r.Close()
		r.direct = r.direct || replyCode(err) == "MOVED"
		time.Sleep(pauses.Next(0))
	}
}

// lookAgain asks the first node that answers.
func (r *routes) lookAgain() {
	for _, m := range append([]member{{host: r.first.Host}}, r.survey.members...) {
		if s, err := Look(r.ctx, r.first.at(m.host)); err == nil && s.Clustered() && s.Same(r.survey) {
			r.adopt(s)
			return
		}
	}
}

// Close ends the connections.
func (r *routes) Close() {
	for _, s := range r.servers {
		s.Close()
	}
	clear(r.servers)
}
