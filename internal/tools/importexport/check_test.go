package importexport

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/progress"
	"hyperkv/internal/rdb"
)

// Check names the function libraries that an import would leave out, and no others.
func TestCheckNamesLibrariesThatDoNotLoad(t *testing.T) {
	var file, out bytes.Buffer
	w := rdb.NewFileWriter(&file, 10)
	w.Function([]byte("#!lua name=loads\nserver.register_function('f', function() return 1 end)"))
	w.Function([]byte("#!wasm name=foreign\n"))
	w.Function([]byte("#!lua name=endless\nwhile true do end"))
	if err := w.End(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "dump.rdb")
	if err := os.WriteFile(path, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	meter := progress.Start(io.Discard)
	defer meter.Stop()
	if err := Check(t.Context(), &out, meter, path, ReadOptions{}); err == nil {
		t.Error("the check passes")
	}
	if err := Check(t.Context(), &out, meter, path, ReadOptions{SkipUnsupported: true}); err != nil {
		t.Fatal(err)
	}
	if said := out.String(); strings.Contains(said, `"loads"`) || !strings.Contains(said, `library "foreign"`) || !strings.Contains(said, `library "endless"`) {
		t.Error(said)
	}
}
