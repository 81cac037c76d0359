package replication

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/hex"
	"encoding/json"
)

// The stream of a cluster has notes, each the argument of a PING, which any other replica ignores:
//
//   - Each unit ends with a cursor. With that, any node of the cluster can go on where a HyperKV replica is.
//   - A mark says that the replica has a state which the cluster has had at a time. It names the cluster's users of that time.
//
// All replicas of a node read one stream, and may pass it on. So the users are encrypted, and the reply to PSYNC gives the key only
// to a replica that may list them:
//
//	+FULLRESYNC history offset cluster KEY        +CONTINUE history cluster KEY        KEY is hexadecimal, or -
type note struct {
	Cursor     string `json:"cursor,omitempty"`
	MarkMillis int64  `json:"mark,omitempty"`
	Cluster    string `json:"cluster,omitempty"` // the ID, in a mark
	UsersEpoch uint64 `json:"users_epoch,omitempty"`
	// Users is left out unless they have changed, or a replica has come.
	Users []byte `json:"users,omitempty"`
}

const (
	notePrefix   = "hyperkv "
	clusterWord  = "cluster"
	usersKeySize = 32
	// cursorBytesMax bounds what a replica keeps and sends back.
	cursorBytesMax = 3 << 10
)

func (n note) ping() [][]byte {
	text, _ := json.Marshal(n) // numbers and texts cannot fail
	return [][]byte{[]byte("PING"), append([]byte(notePrefix), text...)}
}

// noteOf reports false for an ordinary PING.
func noteOf(ping [][]byte) (n note, is bool) {
	if len(ping) != 2 {
		return n, false
	}
	text, is := bytes.CutPrefix(ping[1], []byte(notePrefix))
	return n, is && json.Unmarshal(text, &n) == nil && max(len(n.Cursor), len(n.Cluster)) <= cursorBytesMax
}

// usersCipher returns nil unless the text is a key.
func usersCipher(hexKey string) cipher.AEAD {
	key, err := hex.DecodeString(hexKey)
	if err != nil || len(key) != usersKeySize {
		return nil
	}
	block, _ := aes.NewCipher(key) // only the size could be wrong
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return aead
}

// A MarkHost is a Host that keeps the marks of a cluster.
type MarkHost interface {
	// NoteMark says that all that was applied is a state which the cluster has had at a Unix time. users is immutable, and nil
	// if the replica may not know them.
	NoteMark(cluster string, millis int64, users []byte)
}

// clusterUsers is what a link knows of the users of its cluster. Owned by the link's goroutine.
type clusterUsers struct {
	cipher cipher.AEAD // nil if the replica may not know them
	epoch  uint64
	block  []byte
}

// greeted takes the further words of the reply to PSYNC.
func (l *link) greeted(words []string) {
	l.users.cipher, l.ofCluster = nil, len(words) == 2 && words[0] == clusterWord
	if l.ofCluster {
		l.users.cipher = usersCipher(words[1])
	}
}

// passMark follows all that was before a mark. Without the mark's users, or behind a write that has failed, the state is not whole.
func (l *link) passMark(n note) {
	u := &l.users
	if u.cipher != nil && n.Users != nil {
		if block, err := u.cipher.Open([]byte{}, nil, n.Users, nil); err == nil {
			u.epoch, u.block = n.UsersEpoch, block
		}
	}
	host, keepsMarks := l.node.o.Host.(MarkHost)
	switch {
	case !keepsMarks, l.node.Divergence().Diverged():
	case u.cipher == nil:
		host.NoteMark(n.Cluster, n.MarkMillis, nil)
	case u.epoch == n.UsersEpoch:
		host.NoteMark(n.Cluster, n.MarkMillis, u.block)
	}
}

// clusterPlace is where in the stream of a cluster a replica's dataset is. It is zero for any other dataset.
type clusterPlace struct {
	ofCluster bool
	// cursor is empty inside a unit that has come without MULTI, and at the end of a stream that cannot go on.
	cursor string
}

func (f *Feed) clusterPlace() clusterPlace {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.place
}

func (f *Feed) setClusterPlace(p clusterPlace) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.place = p
}
