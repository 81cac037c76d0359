package bulkdel_test

import (
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func TestTenantKeepsToItsRate(t *testing.T) {
	t.Parallel()
	s, c := serve(t, 1)
	fill(t, c, "old:", 100)
	tenant := login(t, s, "tenant", "~* +@all maxops=1")
	reportOf(do(t, tenant, "BULKDEL MATCH old:*")).has(t, "state=done deleted=100")
}

func TestTenantLosesItsDatabase(t *testing.T) {
	t.Parallel()
	s, c := serve(t, 2)
	id := startSlow(t, login(t, s, "tenant", "~* +@all"))
	do(t, c, "ACL SETUSER tenant db=1")
	r := await(t, c, id, ended).has(t, "state=failed")
	accountsFor(t, c, r)
	if reason := r["reason"].Text(); !strings.Contains(reason, "database") {
		t.Errorf("the job has failed with %q", reason)
	}
}

func TestJobIsNoConnectionOfItsTenant(t *testing.T) {
	t.Parallel()
	s, c := serve(t, 2)
	testkit.Must(t, c, "CONFIG", "SET", "database-limits", "db=1 maxclients=1")
	tenant := login(t, s, "tenant", "~* +@all maxclients=2")
	do(t, tenant, "SELECT 1")
	startSlow(t, tenant)
	says(t, s.Dial(t), "AUTH tenant any", "OK")
}

func TestJobsOfOtherDatabasesAreHidden(t *testing.T) {
	t.Parallel()
	s, c := serve(t, 2)
	id := startSlow(t, c)
	tenant := login(t, s, "tenant", "~* +@all db=1")
	do(t, tenant, "SELECT 1")
	says(t, tenant, "BULKDEL LIST", "empty")
	says(t, tenant, "BULKDEL STATUS "+id, "no such job")
	says(t, tenant, "BULKDEL STOP "+id, "no such job")
	do(t, c, "ACL SETUSER tenant db=0,1")
	reportOf(do(t, tenant, "BULKDEL STOP "+id)).has(t, "state=stopped")
}

func TestAnOperatorsJobLeavesTheRateToTheTenant(t *testing.T) {
	t.Parallel()
	s, c := serve(t, 2)
	fill(t, c, "old:", 100)
	testkit.Must(t, c, "CONFIG", "SET", "database-limits", "db=0 maxops=1000")
	reportOf(do(t, c, "BULKDEL MATCH old:*")).has(t, "state=done deleted=100")
	says(t, c, "INFO tenants", ",commands=0,")
	do(t, login(t, s, "tenant", "~* +@all db=0"), "BULKDEL MATCH old:*")
	if u := s.Tenants()[0]; u.Commands < 2 {
		t.Errorf("the tenant's own job does not count: %+v", u)
	}
}

func TestSwapEndsAJob(t *testing.T) {
	t.Parallel()
	for _, fresh := range []string{"old:", "other:"} {
		_, c := serve(t, 2)
		do(t, c, "SELECT 1")
		fill(t, c, fresh, 100)
		do(t, c, "SELECT 0")
		id := startSlow(t, c)
		do(t, c, "SWAPDB 1 0")
		await(t, c, id, ended).has(t, "state=failed")
		says(t, c, "DBSIZE", "(integer) 100")
		reportOf(do(t, c, "BULKDEL MATCH o*")).has(t, "state=done deleted=100")
	}
}
