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

// An unprovedError says that the greetings were in order, but that one end has not accepted the other's proof.
type unprovedError struct{ error }

func (e unprovedError) Unwrap() error { return e.error }

func isUnproved(err error) bool { return errors.As(err, new(unprovedError)) }

// IsMisdirected reports whether the error of a Call says that another node has the address of the one that was called.
func IsMisdirected(err error, to string) bool {
	refusal, refused := errors.AsType[refusalError](err)
	return refused && !isUnproved(err) && (strings.Contains(string(refusal), misdirectedText) || !strings.Contains(string(refusal), strconv.Quote(to)))
}

// IsMismatch reports whether the error of a Call says that the called node runs, but that the two nodes do not accept each
// other's password, cluster name, version, certificate or use of TLS.
func IsMismatch(err error, to string) bool {
	if op, is := errors.AsType[*net.OpError](err); is && op.Op == "remote error" { // an alert of TLS
		return true
	}
	return isUnproved(err) || isOneSidedTLS(err) || errors.As(err, new(*tls.CertificateVerificationError)) ||
		errors.As(err, new(refusalError)) && !IsMisdirected(err, to)
}

// tlsHandshakeRecord is the first byte that a client of TLS sends.
const tlsHandshakeRecord = 0x16

// isOneSidedTLS reports whether an error of a handshake, that of TLS included, says that only one of two nodes uses TLS.
func isOneSidedTLS(err error) bool {
	record, isRecord := errors.AsType[tls.RecordHeaderError](err)
	return errors.Is(err, errOneSidedTLS) || isRecord && strings.HasPrefix(magic, string(record.RecordHeader[:]))
}

// withoutTLS returns the socket below a connection whose first note could not be read because only one end uses TLS, and otherwise nil.
func withoutTLS(conn net.Conn, err error) net.Conn {
	if !isOneSidedTLS(err) {
		return nil
	} else if record, isRecord := errors.AsType[tls.RecordHeaderError](err); isRecord {
		return record.Conn
	}
	return conn
}
