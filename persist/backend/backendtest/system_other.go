//go:build !linux

package backendtest

import (
	"errors"
	"os"
	"testing"
)

func mountSmallDisk(testing.TB, string, int) error { return errors.ErrUnsupported }

func uncache(*os.File) error { return errors.ErrUnsupported }

func writtenBytes() (int64, error) { return 0, errors.ErrUnsupported }

func readsWithoutWaiting([]string) bool { return false }
