package engine

import "time"

// Certificates are those that TLS is spoken with, as INFO shows them.
type Certificates struct {
	Server Certificate // shown to clients
	Client Certificate // shown to other servers
	CA     Certificate // the first of those that sign the others'
	// RenewalRefused says why the files that are on disk now are not in force. It is empty if they are.
	RenewalRefused string
}

// A Certificate is known by its number. The zero value is none.
type Certificate struct {
	Serial  string // in hexadecimal digits
	Expires time.Time
}

// SetCertificates says where they are to be asked for. f is called by any goroutine.
func (e *Engine) SetCertificates(f func() Certificates) { e.certificates.Store(&f) }

// Certificates are those in force.
func (e *Engine) Certificates() (c Certificates) {
	if f := e.certificates.Load(); f != nil {
		c = (*f)()
	}
	return c
}
