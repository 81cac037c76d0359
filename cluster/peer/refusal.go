package peer

import (
	"crypto/tls"
	"errors"
	"net"
	"strconv"
	"strings"
)

// misdirectedText is part of the protocol: a caller recognises that refusal by it. Each other refusal of a greeting quotes the
// callee's ID.
const misdirectedText = " is at the address of node "

// A refusalError is the other end's refusal of a greeting.
type refusalError string

func (e refusalError) Error() string { return string(e) }

// IsMisdirected reports whether the error of a Call says that another node has the address of the one that was called.
func IsMisdirected(err error, to string) bool {
	refusal, refused := errors.AsType[refusalError](err)
	return refused && (strings.Contains(string(refusal), misdirectedText) || !strings.Contains(string(refusal), strconv.Quote(to)))
}

// IsMismatch reports whether the error of a Call says that the called node runs, but that the two nodes do not accept each
// other's password, cluster name, version or certificate.
func IsMismatch(err error, to string) bool {
	if op, is := errors.AsType[*net.OpError](err); is && op.Op == "remote error" { // an alert of TLS
		return true
	}
	return errors.Is(err, errPassword) || errors.As(err, new(*tls.CertificateVerificationError)) ||
		errors.As(err, new(refusalError)) && !IsMisdirected(err, to)
}
