//go:build !unix

package origin

import "time"

func linkMadeAt(string) time.Time { return time.Time{} }
