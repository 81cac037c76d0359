package process

import "hyperkv/internal/systemtest"

func init() { systemtest.ClearSettings() }
