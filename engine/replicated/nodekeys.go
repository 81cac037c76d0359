package replicated

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"hyperkv/cluster/node"
	"hyperkv/persist/disk"
)

// keysFile has the nodeKeys.
const keysFile = "node-keys.json"

// nodeKeys are the node's private key, and the public keys of the others.
type nodeKeys struct {
	Seed   [ed25519.SeedSize]byte    `json:"seed"`
	Others map[string]node.PublicKey `json:"others,omitempty"`
}

// openKeys reads the keysFile, or gives the node its key. Other nodes hear of a key only once it is durable.
func (f *files) openKeys() error {
	text, err := os.ReadFile(f.path(keysFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		rand.Read(f.keys.Seed[:])
		return f.keepKeys(nil)
	case err == nil && json.Unmarshal(text, &f.keys) != nil:
		return fmt.Errorf("%s is damaged: delete it", f.path(keysFile))
	}
	return err
}

// keepKeys is node.Options.KeepKeys.
func (f *files) keepKeys(others map[string]node.PublicKey) error {
	text, _ := json.Marshal(nodeKeys{f.keys.Seed, others}) // numbers and texts cannot fail
	return disk.Replace(f.disk, f.path(keysFile), text)
}
