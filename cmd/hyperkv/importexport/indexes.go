package importexport

import (
	"hyperkv/internal/rdb"
	"hyperkv/migrate"
)

// Each target that wraps another passes search indexes on: embedding a migrate.Target does not.

func (t *lossyTarget) Index(x rdb.Index) error      { return migrate.IndexTaker(t.Target)(x) }
func (t *countedTarget) Index(x rdb.Index) error    { return migrate.IndexTaker(t.Target)(x) }
func (t *databaseCheck) Index(x rdb.Index) error    { return migrate.IndexTaker(t.Target)(x) }
func (t *modulelessTarget) Index(x rdb.Index) error { return migrate.IndexTaker(t.Target)(x) }
func (t measuredTarget) Index(x rdb.Index) error    { return migrate.IndexTaker(t.Target)(x) }
