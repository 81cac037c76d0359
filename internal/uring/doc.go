// Package uring is as much of Linux' io_uring as an event loop needs, by plain system calls: to
// receive from many sockets and to send to many with one call each.
//
//	Receive, Poll, Cancel ──► requests ──► Wait ──► completions, with bytes in the ring's buffers ──► Recycle
//	Send ──► the kernel takes what it can at once
//
// The kernel works for a ring only inside these calls, and only for the thread that has opened it.
// So nothing is taken from a socket that the caller is not told of, and a ring whose thread is gone
// can be closed without a loss.
//
// Start with Ring in ring.go. The kernel's structures are in abi.go.
package uring
