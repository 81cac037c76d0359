package importexport

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/resp"
)

// An export says so if Valkey will refuse the file.
func TestExportNamesTheFormatForValkey(t *testing.T) {
	f := func(command, format string, noted bool) {
		t.Helper()
		path := filepath.Join(t.TempDir(), "appendonly.aof")
		if err := os.WriteFile(path, resp.AppendCommandString(nil, strings.Fields(command)...), 0o600); err != nil {
			t.Fatal(err)
		}
		var said strings.Builder
		if err := Export(t.Context(), ExportOptions{Path: path, Format: format, Stdout: io.Discard, Messages: &said}); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(said.String(), "--format valkey") != noted {
			t.Errorf("%s as %s: %s", command, format, &said)
		}
	}
	f("HSETEX h PXAT 4000000000000 FIELDS 1 f v", "rdb", true)
	f("HSETEX h PXAT 4000000000000 FIELDS 1 f v", "valkey", false)
	f("HSET h f v", "rdb", false)
}
