package importexport

import (
	"encoding/binary"
	"io"
	"math"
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

// HyperKV's own files mark the unmerged centroids of a t-digest, which Redis would take for merged ones.
func TestAnExportHasTDigestsAsDumpWritesThem(t *testing.T) {
	const items = `["double",100],["double",1],["double",3],["unsigned",610],["unsigned",2],["unsigned",0],["unsigned",0],["double",2],["double",0],` +
		`["double",1],["double",3],["double",1.5],["double",1.5]`
	source := writeRecords(t, `{"key":"k","type":"TDIS-TYPE","value":{"version":0,"items":[`+items+`]}}`)
	mark := binary.LittleEndian.AppendUint64(nil, math.Float64bits(1.5))
	for format := range formats {
		if out, err := exported(t, source, format); err != nil || strings.Contains(out, `"double",1.5`) || strings.Contains(out, string(mark)) {
			t.Errorf("%s: %q, %v", format, out, err)
		}
	}
}
