package tlsconfig

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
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
)

var (
	errNoPassword    = errors.New("the key is encrypted, and there is no password for it")
	errWrongPassword = errors.New("the password is not that of the key")
)

// decrypt returns the key in a block, which may be encrypted in the way of PKCS #8 or in the one
// before that.
func decrypt(b *pem.Block, password string) ([]byte, error) {
	old := x509.IsEncryptedPEMBlock(b) //lint:ignore SA1019 there are keys from that time
	switch {
	case !old && b.Type != "ENCRYPTED PRIVATE KEY":
		return b.Bytes, nil
	case password == "":
		return nil, errNoPassword
	case old:
		der, err := x509.DecryptPEMBlock(b, []byte(password)) //lint:ignore SA1019 as above
		if err == nil {
			_, err = parseKey(der) // one wrong password in 256 gives the right padding
		}
		if err != nil {
			return nil, errWrongPassword
		}
		return der, nil
	}
	return decryptPKCS8(b.Bytes, password)
}

// What PKCS #8 and PKCS #5 call EncryptedPrivateKeyInfo, PBES2-params and PBKDF2-params.
type (
	encryptedKey struct {
		Algorithm pkix.AlgorithmIdentifier
		Data      []byte
	}
	pbes2 struct{ KeyDerivation, Encryption pkix.AlgorithmIdentifier }
	kdf2  struct {
		Salt       []byte
		Iterations int
		KeyLength  int                      `asn1:"optional"`
		PRF        pkix.AlgorithmIdentifier `asn1:"optional"`
	}
)

var (
	oidPBES2  = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 13}
	oidPBKDF2 = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 12}
)

// hashes are those of PBKDF2, by their OID.
var hashes = map[string]func() hash.Hash{
	"":                    sha1.New, // the default
	"1.2.840.113549.2.7":  sha1.New,
	"1.2.840.113549.2.9":  sha256.New,
	"1.2.840.113549.2.10": sha512.New384,
	"1.2.840.113549.2.11": sha512.New,
}

// blockCiphers are those of keys, all of them in CBC mode, with the length of their own key.
var blockCiphers = map[string]struct {
	open      func([]byte) (cipher.Block, error)
	keyLength int
}{
	"2.16.840.1.101.3.4.1.2":  {aes.NewCipher, 16},
	"2.16.840.1.101.3.4.1.22": {aes.NewCipher, 24},
	"2.16.840.1.101.3.4.1.42": {aes.NewCipher, 32},
	"1.2.840.113549.3.7":      {des.NewTripleDESCipher, 24},
}

// iterationsMax bounds what a file can make a start compute: it is some ten times what is usual.
const iterationsMax = 10_000_000

func decryptPKCS8(der []byte, password string) ([]byte, error) {
	var key encryptedKey
	var scheme pbes2
	var derive kdf2
	var iv []byte
	if _, err := asn1.Unmarshal(der, &key); err != nil {
		return nil, fmt.Errorf("the encrypted key is damaged: %w", err)
	}
	if !key.Algorithm.Algorithm.Equal(oidPBES2) {
		return nil, fmt.Errorf("the key is encrypted in a way that is not known here (%s): openssl pkcs8 -topk8 -v2 aes256 -in OLD.key -out NEW.key writes one that is", key.Algorithm.Algorithm)
	}
	if _, err := asn1.Unmarshal(key.Algorithm.Parameters.FullBytes, &scheme); err != nil {
		return nil, fmt.Errorf("the encrypted key is damaged: %w", err)
	}
	block, known := blockCiphers[scheme.Encryption.Algorithm.String()]
	if !known || !scheme.KeyDerivation.Algorithm.Equal(oidPBKDF2) {
		return nil, errors.New("the key is encrypted in a way that is not known here: openssl pkcs8 -topk8 -v2 aes256 -in OLD.key -out NEW.key writes one that is")
	}
	if _, err := asn1.Unmarshal(scheme.KeyDerivation.Parameters.FullBytes, &derive); err != nil {
		return nil, fmt.Errorf("the encrypted key is damaged: %w", err)
	}
	if _, err := asn1.Unmarshal(scheme.Encryption.Parameters.FullBytes, &iv); err != nil {
		return nil, fmt.Errorf("the encrypted key is damaged: %w", err)
	}
	prf, known := hashes[derive.PRF.Algorithm.String()]
	if !known || derive.Iterations < 1 || derive.Iterations > iterationsMax {
		return nil, errors.New("the password of the key is used in a way that is not known here")
	}
	secret, err := pbkdf2.Key(prf, password, derive.Salt, derive.Iterations, block.keyLength)
	if err != nil {
		return nil, err
	}
	c, err := block.open(secret)
	if err != nil {
		return nil, err
	}
	if len(iv) != c.BlockSize() || len(key.Data) == 0 || len(key.Data)%c.BlockSize() != 0 {
		return nil, errors.New("the encrypted key is damaged")
	}
	plain := make([]byte, len(key.Data))
	cipher.NewCBCDecrypter(c, iv).CryptBlocks(plain, key.Data)
	padding := int(plain[len(plain)-1])
	if padding < 1 || padding > c.BlockSize() || !bytes.Equal(plain[len(plain)-padding:], bytes.Repeat([]byte{byte(padding)}, padding)) {
		return nil, errWrongPassword
	}
	plain = plain[:len(plain)-padding]
	if _, err := x509.ParsePKCS8PrivateKey(plain); err != nil {
		return nil, errWrongPassword // the padding was right by chance
	}
	return plain, nil
}
