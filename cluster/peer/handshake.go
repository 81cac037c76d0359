package peer

import (
	"cmp"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"
)

// A connection begins with four notes, each as magic │ length 2 │ JSON:
//
//	caller   versions, cluster, its ID, the ID that it wants if any, a nonce
//	callee   the same of its own                                         or a refusal
//	caller   its proof of the password, and its signature
//	callee   the same of its own                                         or a refusal
//
// The password is never sent, and a stranger who calls gets nothing to guess it from.
//
// While a password is being changed, a node has two. The callee answers with the one that the caller has proved. A caller
// that is refused dials again and proves its previous password, which is all that a node with only that password needs.
type note struct {
	Oldest  int    `json:"oldest,omitempty"`
	Newest  int    `json:"newest,omitempty"`
	Cluster string `json:"cluster,omitempty"`
	From    string `json:"from,omitempty"`
	To      string `json:"to,omitempty"`
	Nonce   string `json:"nonce,omitempty"`
	// Instance is that of Options. The first release neither sends nor reads it, so the proofs do not cover it.
	// The last notes repeat it, since a locked port leaves it out of its greeting.
	Instance string `json:"instance,omitempty"`
	Proof    []byte `json:"proof,omitempty"`
	// Signature is by the Key of Options, of what the Proof covers.
	Signature []byte `json:"signature,omitempty"`
	Refusal   string `json:"refusal,omitempty"`
}

const (
	// magic is a line, so that a port for clients answers it at once.
	magic             = "HKVNODE\r\n"
	version           = 1 // of frames
	noteBytesMax      = 4 << 10
	handshakePatience = 5 * time.Second
)

var (
	errStranger = errors.New("the other end is no node of a HyperKV cluster: check the port, and that both or neither use TLS")
	// The text of errPassword is part of the protocol: callers recognise the refusal by it.
	errPassword = errors.New("the nodes have different passwords")
	// The text of errOneSidedTLS is part of the protocol too. It names no node, because it is sent without TLS.
	errOneSidedTLS = errors.New("only one of the two uses TLS: check that both or neither use TLS")
)

func (n *Network) greeting(to string) note {
	return note{Oldest: version, Newest: version, Cluster: n.o.Cluster, From: n.o.ID, To: to, Nonce: rand.Text(), Instance: n.o.Instance}
}

// check says what is wrong with another node's greeting; anybody says that the caller takes whoever answers.
func (n *Network) check(g note, anybody bool) error {
	switch {
	case g.Oldest > version || g.Newest < version:
		return fmt.Errorf("node %q speaks versions %d to %d of the protocol, and node %q version %d", g.From, g.Oldest, g.Newest, n.o.ID, version)
	case g.Cluster != n.o.Cluster:
		return fmt.Errorf("node %q belongs to cluster %q, and node %q to %q", g.From, g.Cluster, n.o.ID, n.o.Cluster)
	case g.From == "":
		return errors.New("a node has no ID")
	case anybody:
	case g.To != n.o.ID:
		return fmt.Errorf("node %q"+misdirectedText+"%q", n.o.ID, g.To)
	case g.From == n.o.ID:
		return fmt.Errorf("two nodes have the ID %q", n.o.ID)
	}
	return nil
}

// transcript is what one end of one connection proves and signs.
func transcript(end string, caller, callee note) []byte {
	return fmt.Appendf(nil, "%x", []string{end, caller.Cluster, caller.From, caller.To, caller.Nonce, callee.Nonce})
}

func proof(password string, transcript []byte) []byte {
	mac := hmac.New(sha256.New, []byte(password))
	mac.Write(transcript)
	return mac.Sum(nil)
}

// credentials are the last note of either end.
func (n *Network) credentials(password string, transcript []byte) note {
	last := note{Proof: proof(password, transcript), Instance: n.o.Instance}
	if n.o.Key != nil {
		last.Signature = ed25519.Sign(n.o.Key, transcript)
	}
	return last
}

// passwords are those that the node accepts and tries, the current one first. The lock may be nil.
func (n *Network) passwords(lock *Lock) []string {
	all := []string{n.o.Password}
	if n.o.PreviousPassword != "" && n.o.PreviousPassword != n.o.Password {
		all = append(all, n.o.PreviousPassword)
	}
	if n.o.PasswordOptional && n.o.Password != "" {
		all = append(all, "")
	}
	if lock != nil && lock.Password != "" && !slices.Contains(all, lock.Password) {
		all = append(all, lock.Password)
	}
	return all
}

// dialCallee returns a connection on which the caller's part is done. It dials once for each password that it tries.
func (n *Network) dialCallee(dial func() (net.Conn, error), to string) (conn net.Conn, callee Identity, err error) {
	var first error
	for _, password := range n.passwords(n.lock()) {
		if conn, err = dial(); isOneSidedTLS(err) {
			return nil, Identity{}, errOneSidedTLS
		} else if err != nil {
			break
		}
		if callee, err = n.introduce(conn, to, password); err == nil {
			return conn, callee, nil
		}
		if _ = conn.Close(); !isUnproved(err) {
			break
		}
		first = cmp.Or(first, err)
	}
	return nil, Identity{}, cmp.Or(first, err)
}

// introduce is the caller's part.
func (n *Network) introduce(conn net.Conn, to, password string) (Identity, error) {
	_ = conn.SetDeadline(time.Now().Add(handshakePatience))
	caller := n.greeting(to)
	callee, err := exchange(conn, caller)
	if err == nil {
		err = n.check(callee, to == "")
	}
	if err != nil {
		return Identity{}, err
	}
	last, err := exchange(conn, n.credentials(password, transcript("caller", caller, callee)))
	if err != nil && last.Refusal != "" {
		return Identity{}, unprovedError{err}
	} else if err != nil {
		return Identity{}, err
	}
	callee.Instance = cmp.Or(callee.Instance, last.Instance)
	t, theirs := n.termsFor(callee), transcript("callee", caller, callee)
	if proved := slices.Contains(t.passwords, password) && hmac.Equal(last.Proof, proof(password, theirs)); !proved && !t.signedBy(last, theirs) {
		return Identity{}, unprovedError{t.refusal}
	}
	return Identity{callee.From, callee.Instance}, conn.SetDeadline(time.Time{})
}

// admit is the callee's part, and returns who calls.
func (n *Network) admit(conn net.Conn) (Identity, error) {
	_ = conn.SetDeadline(time.Now().Add(handshakePatience))
	caller, err := readNote(conn)
	if socket := withoutTLS(conn, err); socket != nil {
		_ = writeNote(socket, note{Refusal: errOneSidedTLS.Error()}) // it is closed anyway
		return Identity{}, errOneSidedTLS
	} else if err != nil {
		return Identity{}, err
	}
	if caller.Cluster == n.o.Cluster && caller.To != "" && caller.To != n.o.ID && n.o.Misdirected != nil {
		n.o.Misdirected()
	}
	if err := n.check(caller, caller.To == ""); err != nil {
		return Identity{}, n.refuse(conn, caller, err)
	}
	t, callee := n.termsFor(caller), n.greeting(caller.From)
	if t.locked {
		callee.Instance = ""
	}
	last, err := exchange(conn, callee)
	if err != nil {
		return Identity{}, err
	}
	theirs, password := transcript("caller", caller, callee), ""
	i := slices.IndexFunc(t.all, func(p string) bool { return hmac.Equal(last.Proof, proof(p, theirs)) })
	if i >= 0 {
		password = t.all[i]
	}
	if proved := i >= 0 && slices.Contains(t.passwords, password); !proved && !t.signedBy(last, theirs) {
		return Identity{}, n.refuse(conn, caller, t.refusal)
	}
	err = writeNote(conn, n.credentials(password, transcript("callee", caller, callee)))
	return Identity{caller.From, caller.Instance}, errors.Join(err, conn.SetDeadline(time.Time{}))
}

func (n *Network) refuse(conn net.Conn, caller note, why error) error {
	if n.o.Refused != nil {
		n.o.Refused(caller.From, conn.RemoteAddr(), why)
	}
	_ = writeNote(conn, note{Refusal: why.Error()}) // it is closed anyway
	return why
}

func exchange(conn net.Conn, mine note) (note, error) {
	if err := writeNote(conn, mine); err != nil {
		return note{}, err
	}
	return readNote(conn)
}

func writeNote(w io.Writer, mine note) error {
	text, _ := json.Marshal(mine) // numbers and texts cannot fail
	if len(text) > noteBytesMax {
		return fmt.Errorf("the names of cluster and nodes take more than %d bytes", noteBytesMax)
	}
	_, err := w.Write(append(binary.LittleEndian.AppendUint16([]byte(magic), uint16(len(text))), text...))
	return err
}

func readNote(r io.Reader) (theirs note, err error) {
	var header [len(magic) + 2]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return theirs, fmt.Errorf("no greeting from the other end: %w", err)
	}
	if header[0] == '-' {
		return theirs, readClientPortError(r)
	} else if header[0] == tlsHandshakeRecord {
		return theirs, errOneSidedTLS
	}
	length := binary.LittleEndian.Uint16(header[len(magic):])
	if string(header[:len(magic)]) != magic || length > noteBytesMax {
		return theirs, errStranger
	}
	text := make([]byte, length)
	if _, err := io.ReadFull(r, text); err != nil {
		return theirs, err
	}
	if json.Unmarshal(text, &theirs) != nil {
		return theirs, errStranger
	}
	switch theirs.Refusal {
	case "":
		return theirs, nil
	case errPassword.Error():
		return theirs, errPassword
	case errOneSidedTLS.Error():
		return theirs, errOneSidedTLS
	}
	return theirs, refusalError(theirs.Refusal)
}

// An Identity is the ID and the Instance of the other end of a connection, as in its Options.
type Identity struct{ ID, Instance string }

// Introduce is the caller's part of the handshake, for a connection that is to carry something else than calls.
func Introduce(conn net.Conn, o Options, to string) error {
	_, err := IdentifyCallee(conn, o, to)
	return err
}

// IdentifyCallee is Introduce, and returns who answers.
func IdentifyCallee(conn net.Conn, o Options, to string) (Identity, error) {
	return (&Network{o: o}).introduce(conn, to, o.Password)
}

// DialCallee is IdentifyCallee on a connection that dial makes. If the callee refuses the Password, DialCallee dials again
// and tries the PreviousPassword. After an error no connection is left open.
func DialCallee(dial func() (net.Conn, error), o Options, to string) (net.Conn, Identity, error) {
	return (&Network{o: o}).dialCallee(dial, to)
}

// IdentifyCaller is the callee's part of Introduce, and returns who calls.
func IdentifyCaller(conn net.Conn, o Options) (Identity, error) { return (&Network{o: o}).admit(conn) }
