package importexport

import (
	"hyperkv/internal/rdb"
	"hyperkv/migrate"
)

// annexesLeftOut says that streams lose their idempotent IDs and released entries.
func (r reporter) annexesLeftOut() { r.leftOut(rdb.AnnexesLeftOut) }

// withoutAnnexes wraps a target that cannot take the annexes of streams, so that the user hears of the loss.
func (r reporter) withoutAnnexes(t migrate.Target) migrate.Target {
	return &annexlessTarget{Target: t, r: r}
}

type annexlessTarget struct {
	migrate.Target
	r    reporter
	told bool
}

// Key implements migrate.Target.
func (t *annexlessTarget) Key(k *rdb.Key, raw []byte) error {
	if !t.told && rdb.RawPayload(k.Type, raw).HasAnnex() {
		t.told = true
		t.r.annexesLeftOut()
	}
	return t.Target.Key(k, raw)
}
