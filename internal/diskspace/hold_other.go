//go:build !linux

package diskspace

import (
	"errors"
	"io"
)

// Hold takes so many bytes of a folder's file system until Close. Only Linux has it.
func Hold(string, int64) (io.Closer, error) { return nil, errors.ErrUnsupported }
