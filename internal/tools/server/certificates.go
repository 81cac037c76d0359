package server

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/config"
	"hyperkv/internal/tlsconfig"
)

// certificates are what the server speaks TLS with, to clients and to other servers. They are read
// at the start, by CONFIG SET, and when the files have changed; what cannot be used leaves those in
// force that are. So does what cannot do their job. Safe for concurrent use.
type certificates struct {
	log     *slog.Logger
	loaded  atomic.Pointer[tlsconfig.Loaded] // nil while nothing speaks TLS
	refusal atomic.Pointer[string]           // why the files are not in force; nil if they are

	mu       sync.Mutex // guards what follows
	settings tlsconfig.Settings
	duties   tlsconfig.Duties
	files    string        // how they were when they were read
	changed  string        // how they were at the last look, if that is not the same
	stop     chan struct{} // of the watch; nil while there is none
}

// filesEvery is how often the files are looked at. They are read when two looks have found the
// same, so that somebody who writes them has time to finish.
const filesEvery = 2 * time.Second

// errNotUpdated is how Redis begins.
const errNotUpdated = "Unable to update TLS configuration"

// readCertificates reads what the settings name, if TLS is to be spoken at all.
func readCertificates(cfg *config.Config, p *config.Params, log *slog.Logger) (*certificates, error) {
	c := &certificates{log: log}
	_, secure := cfg.Ports()
	serve := len(secure) > 0 || cfg.EnableMetrics && cfg.MetricsPort > 0 && cfg.MetricsTLS || p.Bool("site_tls")
	change := func(value func(name string) string) error {
		peers := cfg.EnableClustering && value("tls-cluster") == "yes" || p.Bool("site_tls")
		duties := tlsconfig.Duties{Calls: peers || value("tls-replication") == "yes", Peers: peers}
		return c.change(tlsconfig.Named(value, serve), duties, serve || duties.Calls || value("tls-cluster") == "yes")
	}
	if err := change(p.String); err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	p.OnChanges(append([]string{"tls-replication", "tls-cluster"}, tlsconfig.Names...), func(value func(name string) string) error {
		if err := change(value); err != nil {
			return fmt.Errorf("%s: %w", errNotUpdated, err)
		}
		return nil
	})
	return c, nil
}

// change takes new settings if they can be used.
func (c *certificates) change(s tlsconfig.Settings, duties tlsconfig.Duties, speak bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !speak {
		c.loaded.Store(nil)
		c.refusal.Store(nil)
		c.end()
		return nil
	}
	files := s.Fingerprint() // before: what changes while they are read is read again
	loaded, err := s.Load()
	if old := c.loaded.Load(); err == nil && old != nil && duties.Peers { // on a single server the operator knows best
		err = loaded.Replaces(old, duties, time.Now())
	}
	if err != nil {
		return err
	}
	if duties.Peers {
		if err := loaded.CheckPeers(time.Now()); err != nil {
			c.log.Warn("other nodes or sites may refuse this server's TLS certificate", "err", err)
		}
	}
	c.settings, c.duties, c.files, c.changed = s, duties, files, ""
	c.take(loaded)
	if c.stop == nil {
		c.stop = make(chan struct{})
		go c.watch(c.stop)
	}
	return nil
}

// take puts certificates into force, for connections that begin from now on.
func (c *certificates) take(loaded *tlsconfig.Loaded) {
	c.loaded.Store(loaded)
	c.refusal.Store(nil)
	if own := loaded.Own; own != nil && time.Until(own.NotAfter) < 0 {
		c.log.Warn("the certificate has expired: clients will not take it", "certificate", own.Subject.String(), "expired", own.NotAfter)
	}
}

func (c *certificates) watch(stop <-chan struct{}) {
	t := time.NewTicker(filesEvery)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			c.look(stop)
		case <-stop:
			return
		}
	}
}

// look reads the files again if they have changed, and are no longer changing.
func (c *certificates) look(stop <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-stop:
		return // the settings are others by now
	default:
	}
	files := c.settings.Fingerprint()
	if files == c.files || files != c.changed {
		c.changed = files
		return
	}
	loaded, err := c.settings.Load()
	if err == nil {
		err = loaded.Replaces(c.loaded.Load(), c.duties, time.Now())
	}
	early := errors.Is(err, tlsconfig.ErrNotYetValid) // such files are read again at each look
	if !early {
		c.files = files
	}
	if err != nil {
		if last := c.refusal.Swap(new(err.Error())); !early || last == nil || *last != err.Error() {
			c.log.Error("the new TLS files cannot be used: the old certificates stay in force", "err", err)
		}
		return
	}
	c.take(loaded)
	attrs := []any{}
	if loaded.Own != nil {
		attrs = append(attrs, "certificate", loaded.Own.Subject.String(), "expires", loaded.Own.NotAfter)
	}
	c.log.Info("the TLS files have changed, and are in force", attrs...)
}

// close ends the watch.
func (c *certificates) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.end()
}

func (c *certificates) end() {
	if c.stop != nil {
		close(c.stop)
		c.stop = nil
	}
}

// shown is what INFO says of them.
func (c *certificates) shown() engine.Certificates {
	l := c.loaded.Load()
	if l == nil {
		return engine.Certificates{}
	}
	describe := func(c *x509.Certificate) engine.Certificate {
		if c == nil {
			return engine.Certificate{}
		}
		return engine.Certificate{Serial: strings.ToUpper(hex.EncodeToString(c.SerialNumber.Bytes())), Expires: c.NotAfter}
	}
	shown := engine.Certificates{Server: describe(l.Own), Client: describe(l.Outgoing), CA: describe(l.CA)}
	if why := c.refusal.Load(); why != nil {
		shown.RenewalRefused = *why
	}
	return shown
}

// server is how TLS is spoken with clients.
func (c *certificates) server() *tls.Config { return c.loaded.Load().Server }

// web is how TLS is spoken on the HTTP port.
func (c *certificates) web() *tls.Config { return c.loaded.Load().Web }

// client is how TLS is spoken with other servers, nil if it no longer is.
func (c *certificates) client() *tls.Config {
	if l := c.loaded.Load(); l != nil {
		return l.Client
	}
	return nil
}
