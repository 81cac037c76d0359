package importexport

import (
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/migrate"
	"hyperkv/resp"
)

func TestImportIntoATenantIsWholeOrNothing(t *testing.T) {
	const keys = 600
	var log []byte
	for i := range keys {
		log = resp.AppendCommandString(log, "SET", "key:"+strconv.Itoa(i), "value")
	}
	path := filepath.Join(t.TempDir(), "appendonly.aof")
	if err := os.WriteFile(path, log, 0o600); err != nil {
		t.Fatal(err)
	}
	f := func(ofDatabase, ofUser string, replace bool, want int64) {
		t.Helper()
		s := familykit.Serve(t, map[string]string{"database_limits": ofDatabase}, embedded.Families()...)
		c := s.Dial(t)
		testkit.Must(t, c, strings.Fields("ACL SETUSER shop on nopass ~* +@all db=0,1 "+ofUser)...)
		to := migrate.Address{Host: s.Addr, User: "shop", Password: "x"}
		err := Import(t.Context(), ImportOptions{Paths: []string{path}, To: to, Replace: replace, Messages: io.Discard})
		testkit.Must(t, c, "CONFIG", "SET", "database-limits", "")
		if got := testkit.Must(t, c, "DBSIZE").Int; got != want || (err == nil) != (want == keys) {
			t.Errorf("%s%s: %d keys have arrived: %v", ofDatabase, ofUser, got, err)
		}
	}
	f("db=0 maxops=400", "", false, keys)
	f("", "maxops=400 -info", true, keys)
	f("db=0 maxclients=1", "", false, keys)
	f("db=0 maxmemory=4kb", "", false, 0)
	f("", "maxmemory=4kb", false, 0)
	f("db=1 maxmemory=4kb", "maxmemory=10mb", false, keys)
}
