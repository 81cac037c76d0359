package datatools

import (
	"errors"
	"fmt"
	"os"

	"hyperkv/engine"
	"hyperkv/persist/datadir"
)

// lock takes a data directory for a command.
func lock(dir, command string) (*datadir.Lock, error) {
	return datadir.Take(dir, holder(command))
}

func holder(command string) datadir.Holder {
	return datadir.Holder{PID: os.Getpid(), Version: engine.Version, Command: command}
}

// LockUnused takes a data directory that no server uses for a command. One that only reads needs
// no right to write there.
func LockUnused(dir, command string, reads bool) (*datadir.Lock, error) {
	l, err := lock(dir, command)
	var used *datadir.InUseError
	if err != nil && !errors.As(err, &used) && reads {
		l, err = datadir.TakeToRead(dir)
	}
	if errors.As(err, &used) {
		return nil, fmt.Errorf("%w: stop it first, or %s a backup of it", err, command)
	}
	return l, err
}
