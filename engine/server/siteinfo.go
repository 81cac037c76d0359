package server

import (
	"fmt"
	"strconv"
	"strings"

	"hyperkv/engine"
	"hyperkv/internal/config"
	"hyperkv/resp"
)

// refuseAtSite returns the error for a command whose changes would bypass the CRDT metadata, nil outside a site.
func refuseAtSite(e *engine.Engine, what string) error {
	if e.Sites() == nil {
		return nil
	}
	return resp.Error("ERR " + what + " is not allowed on a site: its changes would not reach the others")
}

// site is the section of INFO.
func (r *report) site() {
	sites := r.e.Sites()
	if r.bool("crdt_enabled", sites != nil); sites == nil {
		return
	}
	s := sites.Status()
	r.int("crdt_site_id", int64(s.Site))
	r.bool("crdt_port_bypasses_users", r.e.Accounts.BypassedBy(config.SitePort))
	for _, f := range s.Facts {
		r.int("crdt_"+f.Name, f.Value)
	}
	for _, p := range s.Peers {
		parts := []string{"state=" + p.State}
		for _, f := range p.Facts {
			parts = append(parts, fmt.Sprintf("%s=%d", f.Name, f.Value))
		}
		r.text("crdt_peer"+strconv.Itoa(p.Site), strings.Join(parts, ","))
	}
}
