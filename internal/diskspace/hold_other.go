//go:build !linux

package diskspace

import (
	"errors"
	"os"
)

// Only Linux holds the reserve. Elsewhere the server leaves the reserve free, and other programs may take it.

func createHold(string) (*os.File, error) { return nil, errors.ErrUnsupported }

func allocate(*os.File, int64, int64) error { return errors.ErrUnsupported }
