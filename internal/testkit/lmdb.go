package testkit

import (
	"runtime/debug"
	"strings"
)

// LMDBTag returns the build tag by which the test program has chosen its binding of LMDB, or "" if it has none.
// What a test builds needs the same tag, because the module of the default binding may not be served.
func LMDBTag() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	for _, setting := range info.Settings {
		if setting.Key != "-tags" {
			continue
		}
		for tag := range strings.SplitSeq(setting.Value, ",") {
			if strings.HasPrefix(tag, "lmdb_") {
				return tag
			}
		}
	}
	return ""
}
