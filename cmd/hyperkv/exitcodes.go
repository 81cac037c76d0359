package main

import (
	"errors"
	"syscall"

	"github.com/spf13/cobra"

	"hyperkv/internal/config"
)

// The exit codes of a server that must not be started again as it is. The units in deploy/ name them. A server that waited
// for its port would take the port, with no data, when the Redis that has it is next restarted.
const (
	exitPortTaken = 69 // EX_UNAVAILABLE of sysexits.h
	exitConfig    = 78 // EX_CONFIG
)

// A servingError is one of a server whose command line has been read.
type servingError struct{ error }

func (e servingError) Unwrap() error { return e.error }

// failureCode is the exit code of a command that has failed.
func failureCode(cmd *cobra.Command, err error) int {
	switch {
	case cmd.HasParent() && cmd.Name() != "serve":
		return 1
	case !errors.As(err, new(servingError)), config.IsInvalid(err):
		return exitConfig
	case errors.Is(err, syscall.EADDRINUSE):
		return exitPortTaken
	}
	return 1
}
