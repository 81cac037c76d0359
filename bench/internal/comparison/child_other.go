//go:build !linux

package comparison

import "os/exec"

func dieWithParent(*exec.Cmd) {}
