//go:build unix && !linux

package uring

import "golang.org/x/sys/unix"

const errTimeout = unix.ETIMEDOUT

func setup(int, *parameters) (int, error) { return -1, unix.ENOSYS }

func register(int, *bufferQueue) error { return unix.ENOSYS }

func enter(int, int, int, *waitArguments) unix.Errno { return unix.ENOSYS }
