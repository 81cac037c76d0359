package archive

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// classicKey is an X25519 key, as the keygen of 0.6.0 and age-keygen make. It protects nothing.
const classicKey = "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX"

func TestBothKindsOfKeys(t *testing.T) {
	f := func(path, stanza string) {
		t.Helper()
		key, err := ReadKey(path)
		must(t, err)
		sealed, err := key.seal([]byte("text"))
		must(t, err)
		if plain, err := key.open(sealed, 4); string(plain) != "text" || !bytes.Contains(sealed, []byte("\n-> "+stanza+" ")) {
			t.Errorf("%.60q opens as %q: %v", sealed, plain, err)
		}
	}
	made, classic := filepath.Join(t.TempDir(), "made"), filepath.Join(t.TempDir(), "classic")
	must(t, CreateKey(made))
	must(t, os.WriteFile(classic, []byte(classicKey), 0o600))
	f(made, "mlkem768x25519")
	f(classic, "X25519")
}
