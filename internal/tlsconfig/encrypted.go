package tlsconfig

import (
	"crypto"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"hash"
	"strings"

	"github.com/youmark/pkcs8"
)

var (
	errNoPassword    = errors.New("the key is encrypted, and there is no password for it")
	errWrongPassword = errors.New("the password is not that of the key")
)

// decryptKey returns the key in a block, which may be encrypted in the way of PKCS #8 or in the one
// before that.
func decryptKey(b *pem.Block, password string) (crypto.Signer, error) {
	old := x509.IsEncryptedPEMBlock(b) //lint:ignore SA1019 there are keys from that time
	switch {
	case !old && b.Type != "ENCRYPTED PRIVATE KEY":
		return parseKey(b.Bytes)
	case password == "":
		return nil, errNoPassword
	case old:
		der, _ := x509.DecryptPEMBlock(b, []byte(password)) //lint:ignore SA1019 as above
		key, err := parseKey(der)                           // which also fails for the one wrong password in 256 that gives the right padding
		if err != nil {
			return nil, errWrongPassword
		}
		return key, nil
	}
	return decryptPKCS8(b.Bytes, password)
}

func decryptPKCS8(der []byte, password string) (_ crypto.Signer, err error) {
	defer func() {
		if recover() != nil { // the library passes an IV or a ciphertext of the wrong length on to crypto/cipher
			err = errors.New("the encrypted key is damaged")
		}
	}()
	key, err := pkcs8.ParsePKCS8PrivateKey(der, []byte(password))
	switch {
	case err == nil:
		return signerOf(key)
	case strings.Contains(err.Error(), "incorrect password"): // the library has no error values
		return nil, errWrongPassword
	}
	return nil, fmt.Errorf("the key is damaged, or encrypted in a way that is not known here (%w): openssl pkcs8 -topk8 -v2 aes256 -in OLD.key -out NEW.key writes one that is", err)
}

func init() {
	pkcs8.RegisterKDF(asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 12}, func() pkcs8.KDFParameters { return new(pbkdf2Params) })
}

// pbkdf2Params is PBKDF2-params of PKCS #5. It replaces the library's type, which refuses the keys of
// `openssl pkcs8 -v2prf hmacWithSHA384` and `hmacWithSHA512`, lacks the key length, and has no bound on iterations.
type pbkdf2Params struct {
	Salt       []byte
	Iterations int
	KeyLength  int                      `asn1:"optional"`
	PRF        pkix.AlgorithmIdentifier `asn1:"optional"`
}

// hashes are those of PBKDF2, by their OID.
var hashes = map[string]func() hash.Hash{
	"":                    sha1.New, // the default
	"1.2.840.113549.2.7":  sha1.New,
	"1.2.840.113549.2.9":  sha256.New,
	"1.2.840.113549.2.10": sha512.New384,
	"1.2.840.113549.2.11": sha512.New,
}

// iterationsMax bounds what a file can make a start compute: it is some ten times what is usual.
const iterationsMax = 10_000_000

// DeriveKey implements pkcs8.KDFParameters.
func (p pbkdf2Params) DeriveKey(password []byte, size int) ([]byte, error) {
	prf, known := hashes[p.PRF.Algorithm.String()]
	if !known || p.Iterations < 1 || p.Iterations > iterationsMax {
		return nil, fmt.Errorf("PBKDF2 with the hash %s and %d iterations", p.PRF.Algorithm, p.Iterations)
	}
	return pbkdf2.Key(prf, string(password), p.Salt, p.Iterations, size)
}
