package uring

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// Probe says why rings cannot be used here, nil if they can. It sends and receives by one: old kernels lack
// parts, and sandboxes forbid or imitate them.
func Probe() error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	r, err := Open()
	if err != nil {
		return explain(err)
	}
	defer r.Close()
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return os.NewSyscallError("socketpair", err)
	}
	defer unix.Close(ends[0])
	defer unix.Close(ends[1])

	const word = "probe"
	sends := []Send{{FD: ends[0], Bytes: []byte(word)}}
	if err := r.Send(sends); err != nil {
		return explain(err)
	}
	if sends[0].Taken != len(word) {
		return errors.New("io_uring does not send at once")
	}
	r.Receive(ends[1], 1)
	done, err := r.Wait(1, time.Second)
	if err != nil {
		return explain(err)
	}
	if len(done) == 1 && !done[0].Last() {
		if data, _ := r.Received(done, bufferBytes); string(data) == word {
			return nil
		}
	}
	return errors.New("io_uring does not go on receiving")
}

func explain(err error) error {
	switch {
	case errors.Is(err, unix.EINVAL):
		return fmt.Errorf("%w: Linux 6.1 or later is needed", err)
	case errors.Is(err, unix.EPERM), errors.Is(err, unix.EACCES):
		return fmt.Errorf("%w: a security profile or kernel.io_uring_disabled forbids it", err)
	case errors.Is(err, unix.ENOSYS):
		return fmt.Errorf("%w: the kernel lacks it, or a filter of system calls hides it", err)
	case errors.Is(err, unix.ENOMEM):
		return fmt.Errorf("%w: the limit of locked memory (ulimit -l) may be too low", err)
	}
	return err
}
