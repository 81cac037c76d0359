package durability

import "hyperkv/internal/systemtest"

func init() { systemtest.ClearSettings() }
