package tlsconfig

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// load reads a pair. The names are those of the settings.
func (p *Pair) load(certName, keyName string) (pair tls.Certificate, err error) {
	if p.CertFile == "" {
		return pair, fmt.Errorf("there is no %s", certName)
	}
	if pair.Certificate, pair.Leaf, err = readChain(p.CertFile); err != nil {
		return pair, fmt.Errorf("%s: %w", certName, err)
	}
	keyFile := p.KeyFile
	if keyFile == "" {
		keyFile = p.CertFile // both are often in one file
	}
	key, err := readKey(keyFile, p.Password)
	if err != nil && p.KeyFile == "" {
		return pair, fmt.Errorf("there is no %s, and no private key in %s", keyName, p.CertFile)
	}
	if err != nil {
		return pair, fmt.Errorf("%s: %w", keyName, err)
	}
	if public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool }); !ok || !public.Equal(pair.Leaf.PublicKey) {
		return pair, fmt.Errorf("%s: the key in %s is not that of the certificate in %s", keyName, keyFile, p.CertFile)
	}
	pair.PrivateKey = key
	return pair, nil
}

// readBlocks reads a PEM file.
func readBlocks(path string) (blocks []*pem.Block, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, unreadable(path, err)
	}
	for {
		var block *pem.Block
		if block, text = pem.Decode(text); block == nil {
			break
		}
		blocks = append(blocks, block)
	}
	if len(blocks) == 0 {
		return nil, fmt.Errorf("%s is not a PEM file: it has no line such as -----BEGIN CERTIFICATE-----", path)
	}
	return blocks, nil
}

// unreadable says why a file cannot be read, with its name once.
func unreadable(path string, err error) error {
	var at *fs.PathError
	if errors.As(err, &at) {
		err = at.Err
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("there is no file %s", path)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("user %d may not read %s", os.Getuid(), path)
	case errors.Is(err, syscall.EISDIR):
		return fmt.Errorf("%s is a folder, not a file", path)
	}
	return fmt.Errorf("%s: %w", path, err)
}

// readChain reads a certificate and those that follow it.
func readChain(path string) (chain [][]byte, leaf *x509.Certificate, err error) {
	blocks, err := readBlocks(path)
	if err != nil {
		return nil, nil, err
	}
	for _, b := range blocks {
		if b.Type != "CERTIFICATE" && b.Type != "TRUSTED CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(b.Bytes)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: certificate %d: %w", path, len(chain)+1, err)
		}
		if leaf == nil {
			leaf = c
		}
		chain = append(chain, b.Bytes)
	}
	if leaf == nil {
		return nil, nil, fmt.Errorf("%s has no certificate, but a %s", path, strings.ToLower(blocks[0].Type))
	}
	return chain, leaf, nil
}

// readKey reads a private key.
func readKey(path, password string) (crypto.Signer, error) {
	blocks, err := readBlocks(path)
	if err != nil {
		return nil, err
	}
	for _, b := range blocks {
		if !strings.HasSuffix(b.Type, "PRIVATE KEY") {
			continue
		}
		key, err := decryptKey(b, password)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		return key, nil
	}
	return nil, fmt.Errorf("%s has no private key, but a %s", path, strings.ToLower(blocks[0].Type))
}

func parseKey(der []byte) (crypto.Signer, error) {
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, err
	}
	return signerOf(key)
}

func signerOf(key any) (crypto.Signer, error) {
	if signer, ok := key.(crypto.Signer); ok {
		return signer, nil
	}
	return nil, fmt.Errorf("a key of type %T signs nothing", key)
}

// readAuthorities reads the certificates that sign others, in a file and in those of a folder. It
// returns the first of them, too. Without either there is no pool.
func readAuthorities(file, dir string) (pool *x509.CertPool, first *x509.Certificate, err error) {
	if file == "" && dir == "" {
		return nil, nil, nil
	}
	pool = x509.NewCertPool()
	if first, err = addCAFile(pool, file); err != nil {
		return nil, nil, fmt.Errorf("tls-ca-cert-file: %w", err)
	}
	firstInDir, err := addCADir(pool, dir)
	if err != nil {
		return nil, nil, fmt.Errorf("tls-ca-cert-dir: %w", err)
	}
	if first == nil {
		first = firstInDir
	}
	return pool, first, nil
}

// AddCAs adds the certificates of a PEM file and of a folder of such files to a pool. Either may be empty.
func AddCAs(pool *x509.CertPool, file, dir string) error {
	_, err := addCAFile(pool, file)
	if err == nil {
		_, err = addCADir(pool, dir)
	}
	return err
}

func addCAFile(pool *x509.CertPool, path string) (first *x509.Certificate, err error) {
	if path == "" {
		return nil, nil
	}
	chain, first, err := readChain(path)
	for _, der := range chain {
		if c, err := x509.ParseCertificate(der); err == nil {
			pool.AddCert(c)
		}
	}
	return first, err
}

func addCADir(pool *x509.CertPool, dir string) (first *x509.Certificate, err error) {
	if dir == "" {
		return nil, nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, unreadable(dir, err)
	}
	for _, e := range entries {
		if e.IsDir() {
			continue
		}
		if leaf, _ := addCAFile(pool, filepath.Join(dir, e.Name())); first == nil { // others may have files there
			first = leaf
		}
	}
	if first == nil {
		return nil, fmt.Errorf("no file in %s has a certificate", dir)
	}
	return first, nil
}

// Fingerprint changes when one of the files does. It does not read them.
func (s *Settings) Fingerprint() string {
	var b strings.Builder
	note := func(path string) {
		if info, err := os.Stat(path); err == nil {
			fmt.Fprintf(&b, "%s %d %d\n", path, info.Size(), info.ModTime().UnixNano())
		} else if path != "" {
			fmt.Fprintf(&b, "%s is not there\n", path)
		}
	}
	for _, path := range []string{s.Own.CertFile, s.Own.KeyFile, s.Outgoing.CertFile, s.Outgoing.KeyFile, s.CAFile} {
		note(path)
	}
	if entries, err := os.ReadDir(s.CADir); err == nil {
		for _, e := range entries {
			note(filepath.Join(s.CADir, e.Name()))
		}
	}
	return b.String()
}
