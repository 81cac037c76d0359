package s3

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/minio/minio-go/v7"

	"hyperkv/internal/tlsconfig"
)

// silenceMax is how long a connection may move no byte before it counts as broken.
const silenceMax = time.Minute

// transport returns the connections to the endpoint. The CAs of the options and of AWS_CA_BUNDLE are
// trusted beside the system's, because a backup's --cacert may be meant for the server alone.
func (o Options) transport(secure bool, silence time.Duration) (*http.Transport, error) {
	t, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	dial := t.DialContext
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return watchedConn{conn, silence}, nil
	}
	if !secure {
		return t, nil
	}
	roots := t.TLSClientConfig.RootCAs
	if roots == nil {
		if roots, err = x509.SystemCertPool(); err != nil {
			roots = x509.NewCertPool()
		}
	}
	for _, ca := range []struct{ name, file, dir string }{
		{"--cacert", o.CAFile, ""}, {"--cacertdir", "", o.CADir}, {"AWS_CA_BUNDLE", os.Getenv("AWS_CA_BUNDLE"), ""},
	} {
		if err := tlsconfig.AddCAs(roots, ca.file, ca.dir); err != nil {
			return nil, fmt.Errorf("%s: %w", ca.name, err)
		}
	}
	t.TLSClientConfig.RootCAs = roots
	return t, nil
}

// A watchedConn fails when nothing was sent or received for a time. Without that, a transfer that
// stalls in its body would wait out all of requestPatience, and never be tried again.
type watchedConn struct {
	net.Conn
	silence time.Duration
}

func (c watchedConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.silence)) // if it is closed, Read says so
	return c.Conn.Read(p)
}

func (c watchedConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.silence)) // also for the Read that waits for the answer meanwhile
	return c.Conn.Write(p)
}

// explainCA adds the remedy to an error about a certificate of an unknown CA.
func explainCA(err error) error {
	if _, is := errors.AsType[*tls.CertificateVerificationError](err); is && errors.As(err, new(x509.UnknownAuthorityError)) {
		return fmt.Errorf("%w: name the CA of the endpoint with --cacert or AWS_CA_BUNDLE", err)
	}
	return err
}
