//go:build !linux

package doctor

import "errors"

func volumeOf(string) (Volume, error) { return Volume{}, errors.ErrUnsupported }

func clockKept() (bool, error) { return false, errors.ErrUnsupported }
