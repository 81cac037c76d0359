package archive

import (
	"bytes"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"filippo.io/age"
	"github.com/klauspost/compress/gzip"

	"hyperkv/persist/disk"
)

// A Key encrypts an archive: it is an identity of age. A nil one stands for none. Immutable.
type Key struct {
	identity  age.Identity
	recipient age.Recipient
	// mac authenticates the catalog: age lets everybody who knows the public key encrypt.
	mac []byte
}

// CreateKey writes a new post-quantum key to a file that is not there, as "age-keygen -pq" does.
func CreateKey(path string) error {
	identity, err := age.GenerateHybridIdentity()
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "# The key of HyperKV backups. Without it nobody can restore them.\n%s\n", identity)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return disk.OS{}.SyncDir(filepath.Dir(path))
}

const keyFileBytesMax = 64 << 10

// ReadKey reads a file with one key, which may be a pipe. No error shows what is in it.
func ReadKey(path string) (*Key, error) {
	if strings.HasPrefix(strings.ToUpper(path), "AGE-SECRET-KEY-") {
		return nil, errors.New("a key was given in the place of the name of its file")
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, keyFileBytesMax))
	if err != nil {
		return nil, err
	}
	if all, err := age.ParseIdentities(bytes.NewReader(text)); err == nil && len(all) == 1 {
		switch identity := all[0].(type) {
		case *age.HybridIdentity:
			return keyOf(identity, identity.Recipient(), identity.String())
		case *age.X25519Identity:
			return keyOf(identity, identity.Recipient(), identity.String())
		}
	}
	return nil, fmt.Errorf(`%s does not have one key that begins with AGE-SECRET-KEY-: "hyperkv backup keygen FILE" and age-keygen make such a file`, path)
}

func keyOf(identity age.Identity, recipient age.Recipient, secret string) (*Key, error) {
	mac, err := hkdf.Key(sha256.New, []byte(secret), nil, "hyperkv backup catalog", sha256.Size)
	return &Key{identity, recipient, mac}, err
}

// sum is what authenticates a catalog; without a key it only shows damage.
func (k *Key) sum(text []byte) []byte {
	h := sha256.New()
	if k != nil {
		h = hmac.New(sha256.New, k.mac)
	}
	h.Write(text)
	return fmt.Appendf(nil, "%x\n", h.Sum(nil))
}

func isEncrypted(stored []byte) bool { return bytes.HasPrefix(stored, []byte("age-encryption.org/")) }

// seal makes what is stored of an object: gzip, inside of age if there is a key.
func (k *Key) seal(plain []byte) (_ []byte, err error) {
	var stored bytes.Buffer
	var outer io.WriteCloser = noCloser{&stored}
	if k != nil {
		if outer, err = age.Encrypt(&stored, k.recipient); err != nil {
			return nil, err
		}
	}
	inner, err := gzip.NewWriterLevel(outer, gzip.BestSpeed)
	if err != nil {
		return nil, err
	}
	_, err = inner.Write(plain)
	err = errors.Join(err, inner.Close(), outer.Close())
	return stored.Bytes(), err
}

type noCloser struct{ io.Writer }

func (noCloser) Close() error { return nil }

var errOtherKey = errors.New("it is encrypted with another key")

// open undoes seal.
func (k *Key) open(stored []byte, bytesMax int64) (_ []byte, err error) {
	var outer io.Reader = bytes.NewReader(stored)
	if k != nil {
		outer, err = age.Decrypt(outer, k.identity)
		if other := new(age.NoIdentityMatchError); errors.As(err, &other) {
			return nil, errOtherKey
		} else if err != nil {
			return nil, errors.New("it cannot be decrypted")
		}
	}
	inner, err := gzip.NewReader(outer)
	if err != nil {
		return nil, err
	}
	plain, err := io.ReadAll(io.LimitReader(inner, bytesMax+1))
	if int64(len(plain)) > bytesMax {
		return nil, fmt.Errorf("it has more than %d bytes", bytesMax)
	}
	return plain, err
}
