package external

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"hyperkv/persist/disk"
)

// LinkName is the one file that the backend keeps in its folder.
const LinkName = "external.json"

// A stamp names one state of a store. Each batch writes a new stamp under stampKey. An empty store has the zero stamp.
type stamp struct {
	Dataset string `json:"dataset"`
	Batch   uint64 `json:"batch"`
	// Token is random, so that two copies of a data directory never write the same stamp.
	Token string `json:"token"`
}

// tokenLength characters of base 32 are 80 bits.
const tokenLength = 16

func newToken() string { return rand.Text()[:tokenLength] }

// A link ties a data directory to one state of a store. The AOF is trimmed behind each checkpoint, so any other state
// would silently lose or mix writes. A batch goes through these steps:
//
//  1. The link is durable, with the stamp of the store in Current, and the stamp of the batch in Next.
//  2. The backend process commits the batch, and Next with it. After a timeout or a crash the store has either stamp.
//  3. The link advances, and is made durable again. Only then does the batch count as flushed, and may the AOF be trimmed.
//
// A link with nothing but a Socket is written by an operator, and accepts the dataset that the store has.
type link struct {
	// Socket is where tools find the backend process.
	Socket  string `json:"socket"`
	Current stamp  `json:"current"`
	Next    stamp  `json:"next"`
}

// linkBytes is one sector. A file of that size is overwritten in place, which is atomic and needs no room on the disk.
const linkBytes = 512

// readLink returns the link of a folder, or that of a new dataset if the folder has none.
func readLink(dir string) (l link, err error) {
	path := filepath.Join(dir, LinkName)
	text, err := disk.ReadStart(disk.Reading{}, path, 8*linkBytes)
	if errors.Is(err, fs.ErrNotExist) {
		l.advanceTo(stamp{})
		return l, nil
	} else if err != nil {
		return l, err
	}
	if err := json.Unmarshal(text, &l); err != nil || l.Socket == "" {
		return l, fmt.Errorf(`%s is damaged: it should be like {"socket":"/run/store.sock"}`, path)
	}
	return l, nil
}

func (l *link) save(dir string) error {
	path := filepath.Join(dir, LinkName)
	text, _ := json.Marshal(l) // texts and numbers cannot fail
	text = append(append(text, bytes.Repeat([]byte(" "), max(linkBytes-1-len(text), 0))...), '\n')
	if info, err := os.Stat(path); err != nil || info.Size() != linkBytes || len(text) != linkBytes {
		return disk.Replace(disk.OS{}, path, text)
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if _, err = f.Write(text); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// advanceTo notes the stamp that the store has, and chooses that of the next batch.
func (l *link) advanceTo(current stamp) {
	l.Current, l.Next = current, stamp{current.Dataset, current.Batch + 1, newToken()}
	if current == (stamp{}) {
		l.Next.Dataset = newToken()
	}
}

// mismatch says why a store with some stamp is not the linked one, or nil if it is.
func (l *link) mismatch(found stamp) error {
	switch {
	case found == l.Current, found == l.Next, l.Next == stamp{}:
		return nil
	case l.Current == stamp{}:
		return errors.New("its store has the dataset of another data directory: start with that data_dir, or serve an empty store")
	case found == stamp{}:
		return fmt.Errorf("its store is empty, and this data directory has written %d batches to one: serve that store", l.Current.Batch)
	case found.Dataset != l.Current.Dataset:
		return errors.New("its store has the dataset of another data directory: serve the store of this one")
	case found.Batch < l.Current.Batch:
		return fmt.Errorf("its store is older than this data directory (batch %d, not %d), and has lost writes: serve the current store", found.Batch, l.Current.Batch)
	}
	return fmt.Errorf("its store was written from a copy of this data directory (batch %d, not %d): start with that copy", found.Batch, l.Current.Batch)
}

// readStamp asks the backend process for the stamp of its store. Any error ends the connection.
func readStamp(c *conn) (found stamp, err error) {
	text, has, err := c.get([]byte(stampKey))
	if err != nil {
		return found, c.end(err)
	}
	if has {
		if json.Unmarshal(text, &found) != nil || len(found.Dataset) != tokenLength || len(found.Token) != tokenLength {
			return found, c.end(fmt.Errorf("the key %s of its store is damaged", stampKey))
		}
		return found, nil
	}
	some, err := c.scan([]byte(keyPrefix), []byte(probePrefix), 1) // a failed probe may have left its keys
	if err == nil && len(some) == 0 {
		some, err = c.scan([]byte(probeEnd), []byte(keysEnd), 1)
	}
	if err == nil && len(some) > 0 {
		err = fmt.Errorf("its store has keys of HyperKV, and has lost the key %s", stampKey)
	}
	if err != nil {
		return found, c.end(err)
	}
	return found, nil
}
