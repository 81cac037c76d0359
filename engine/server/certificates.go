package server

import (
	"strings"
	"time"

	"hyperkv/engine"
)

// certificates is Valkey's section about those of TLS.
func (r *report) certificates() {
	c := r.e.Certificates()
	for _, known := range []struct {
		name string
		engine.Certificate
	}{{"server", c.Server}, {"client", c.Client}, {"ca", c.CA}} {
		serial, left := "none", int64(0)
		if known.Serial != "" {
			serial, left = known.Serial, int64(time.Until(known.Expires)/time.Second)
		}
		r.text("tls_"+known.name+"_cert_serial", serial)
		r.int("tls_"+known.name+"_cert_expires_in_seconds", left)
	}
	if c.RenewalRefused != "" {
		r.text("tls_renewal_refused", strings.Join(strings.Fields(c.RenewalRefused), " "))
	}
}
